//! Tests of scenario parsing: error messages and locations, overrides, faults and validation.

use super::platform::{balancer_records, control_plane_records, pool_records};
use super::upgrade::{objective, probe};
use super::workload::pdb::PDB_TABLE;
use super::workload::{app_records, network_records, rollout_records, service_balancer_records, traffic_records};
use crate::base::{Span, Time};
use crate::fault::target::FaultTarget;
use crate::fault::trigger::{Trigger, UpgradeUnitRef};
use crate::observe::invariants::Completion;
use crate::scenario::loading::load::{Scenario, document, parse, resolved};
use crate::scenario::loading::problems::ScenarioError;
use crate::world::ids::{AppId, MasterId, PoolId};
use crate::world::messages::fact::StepPhase;
use crate::world::spec::app::{PdbRule, Spread};
use crate::world::spec::traffic::{ClientPlacement, Connections};

/// A minimal valid scenario. It ends inside `[app.web]`, so that tests can append keys and tables.
const MINIMAL_SCENARIO: &str = "\
schema = 1
[cluster]
version = { from = \"1.27.1\", to = \"1.28.2\" }
[strategy]
name = \"kops\"
[[node_pool]]
name = \"workers\"
count = 3
[app.web]
replicas = 2
";

fn parse_minimal_scenario_with(extra_toml: &str) -> Result<Scenario, ScenarioError> {
    parse("plan.toml", &format!("{MINIMAL_SCENARIO}{extra_toml}"), &[], None)
}

fn parse_or_panic(extra_toml: &str) -> Scenario {
    parse_minimal_scenario_with(extra_toml).unwrap_or_else(|refused| panic!("{refused}"))
}

fn parse_error_text(extra_toml: &str) -> String {
    parse_minimal_scenario_with(extra_toml).map(|_| ()).expect_err(extra_toml).to_string()
}

fn parse_with_overrides(arguments: &[&str]) -> Result<Scenario, ScenarioError> {
    let arguments: Vec<String> = arguments.iter().map(|text| (*text).to_owned()).collect();
    parse("plan.toml", MINIMAL_SCENARIO, &arguments, None)
}

#[test]
fn every_setting_definition_is_valid() {
    use super::settings::section::TomlTableDefinition;
    let sections: Vec<&TomlTableDefinition> = [
        &control_plane_records::CONTROL_PLANE_TABLE,
        &control_plane_records::API_SERVER_TABLE,
        &control_plane_records::CONTROLLER_MANAGER_TABLE,
        &control_plane_records::ETCD_TABLE,
        &control_plane_records::CLUSTER_TIMINGS_TABLE,
        &pool_records::NODE_POOL_TABLE,
        &app_records::WORKLOAD_TABLE,
        &app_records::CONTAINER_PROBE_TABLE,
        &rollout_records::DEPLOYMENT_ROLLOUT_TABLE,
        &rollout_records::STATEFUL_SET_ROLLOUT_TABLE,
        &rollout_records::DAEMON_SET_ROLLOUT_TABLE,
        &PDB_TABLE,
        &app_records::VOLUME_TABLE,
        &traffic_records::CLIENT_GROUP_TABLE,
        &traffic_records::REQUEST_RATE_CYCLE_TABLE,
        &network_records::SERVE_AFTER_SIGTERM_TABLE,
        &network_records::DNS_QUERIES_TABLE,
        &network_records::CLIENT_ADDRESS_CACHE_TABLE,
        &objective::PASS_CRITERIA_TABLE,
        &objective::SIMULATION_LIMITS_TABLE,
        &probe::SYNTHETIC_PROBE_TABLE,
    ]
    .into_iter()
    .chain(balancer_records::API_LOAD_BALANCER_PRESETS.presets.iter().copied())
    .chain(service_balancer_records::SERVICE_LOAD_BALANCER_PRESETS.presets.iter().copied())
    .chain(network_records::L2_ANNOUNCEMENT_PRESETS.presets.iter().copied())
    .chain(pool_records::INSTANCE_PRESETS.presets.iter().copied())
    .collect();
    for section in sections {
        assert_eq!(section.entry.mistakes(), Vec::<String>::new());
        for optional in section.optionals {
            assert_eq!(optional.entry.mistakes(), Vec::<String>::new());
            assert_eq!(optional.entry.settings.len(), 1, "{}", optional.key());
        }
    }
}

#[test]
fn all_errors_in_a_file_are_reported_with_their_locations() {
    let text = "\
schema = 1
[cluster]
version = { from = \"1.14.10\", to = \"1.16.0\" }
[cluster.control_plane]
replicas = 0
load_balancer = \"haproxi\"
[[node_pool]]
name = \"workers\"
cuont = 3
[app.web]
replicas = \"four\"
readiness = { period = \"0s\" }
pdb = { min_available = 1, max_unavailable = 1 }
pool = \"worker\"
grase = \"30s\"
[app.web.traffic.new]
from = \"pool:client\"
rps = -5
[strategy]
name = \"kosp\"
[objective]
max_losses = 3
laws = [\"no-los\"]
";
    let message = parse("plan.toml", text, &[], None).expect_err("mistakes").to_string();
    for (line, column, what) in [
        (3, 36, "cannot upgrade the control plane from 1.14.10 to 1.16.0"),
        (5, 12, "`cluster.control_plane.replicas` must be a whole number from 1 to 9, found the integer 0"),
        (6, 17, "did you mean \"haproxy\"?"),
        (9, 1, "did you mean `count`?"),
        (11, 12, "`app.web.replicas` must be a whole number"),
        (12, 24, "`app.web.readiness.period` must be a duration of at least 1s"),
        (13, 46, "`min_available` and `max_unavailable` are mutually exclusive in `app.web.pdb`"),
        (14, 8, "`app.web.pool`: there is no node pool `worker`"),
        (15, 1, "did you mean `grace`?"),
        (17, 8, "`app.web.traffic.new.from`: there is no node pool `client`"),
        (18, 7, "`app.web.traffic.new.rps`"),
        (20, 8, "unknown strategy `kosp`"),
        (22, 1, "unknown key `max_losses` in `objective`"),
        (23, 9, "`objective.laws[0]`: there is no invariant `no-los`"),
    ] {
        let place = format!("plan.toml:{line}:{column}: error[");
        let block = message.split("\n\n").find(|block| block.starts_with(&place));
        assert!(
            block.is_some_and(|block| block.contains(what) && block.contains('^')),
            "{place} {what} in:\n{message}"
        );
    }
    assert_eq!(message.matches(": error[").count(), 14, "{message}");
}

#[test]
fn invalid_value_causes_no_follow_on_errors() {
    let outside = "[app.web.traffic.new]\nfrom = \"outside\"\n";
    for (more, text) in [
        (format!("service = \"LoadBalanser\"\n{outside}"), "`app.web.service` cannot be \"LoadBalanser\""),
        (format!("servise = \"LoadBalancer\"\n{outside}"), "unknown key `servise`"),
        (
            "[[node_pool]]\nname = 7\n[app.db]\npool = \"db\"\n".to_owned(),
            "`node_pool[1].name` must be a quoted string",
        ),
        (
            "[[budget]]\nname = \"b\"\napps = \"web\"\nmax_unavailable = 1\n".to_owned(),
            "`budget[0].apps` must be an array",
        ),
    ] {
        let message = parse_error_text(&more);
        assert!(message.contains(text) && message.matches("error[").count() == 1, "{message}");
    }
}

#[test]
fn same_error_in_many_workloads_is_reported_once_with_its_locations() {
    let apps: String = (0..40).map(|app| format!("[app.a{app}]\ngrace = \"{}\"\n", app + 10)).collect();
    let text = format!("{:#}", parse_minimal_scenario_with(&apps).map(|_| ()).expect_err("the durations have no unit"));
    assert_eq!(text.matches("error[").count(), 1, "{text}");
    assert!(text.contains("also on lines 14, 16, 18, 20, 22, 24, 26, 28 and 31 more"), "{text}");
}

#[test]
fn cpu_and_memory_accept_quantities_and_warn_about_tiny_unitless_numbers() {
    let asked = |cpu: &str, memory: &str| {
        let plan = parse_or_panic(&format!("cpu = {cpu}\nmemory = {memory}\n"));
        let app = &plan.spec.apps[AppId(0)];
        (app.cpu, app.memory, plan.warnings.count())
    };
    assert_eq!(asked("\"500m\"", "\"1Gi\""), (500, 1024, 0));
    assert_eq!(asked("\"0.5\"", "\"128974848\""), (500, 123, 0));
    assert_eq!(asked("0.5", "256"), (500, 256, 0));
    assert_eq!(asked("1", "1"), (1, 1, 2));
    let text = parse_or_panic("cpu = 1\n").warnings.to_string();
    assert!(
        text.contains("is 1 without a unit, so it is read as millicores")
            && text.contains("write \"1\" for whole cores"),
        "{text}"
    );
    assert!(parse_error_text("cpu = \"much\"\n").contains("or a quantity such as \"500m\" or \"0.5\""));
}

#[test]
fn default_scenario_name_is_a_valid_label_from_the_file_name() {
    for (file, name) in
        [("my_plan.toml", "my-plan"), ("Upgrade_1.31.toml", "upgrade-1-31"), ("\u{8a08}.toml", "scenario")]
    {
        let plan = parse(file, MINIMAL_SCENARIO, &[], None).expect("sound");
        assert_eq!(plan.name, name);
        let again = parse("scenario.toml", &document(&plan), &[], None).expect("the written scenario parses");
        assert_eq!(again.name, name);
    }
}

#[test]
fn scenario_hash_ignores_formatting_and_key_order() {
    let plain = parse_or_panic("").hash;
    assert_eq!(plain.len(), 32);
    let windows = parse("plan.toml", &MINIMAL_SCENARIO.replace('\n', "\r\n"), &[], None).expect("sound");
    let comments = parse("plan.toml", &MINIMAL_SCENARIO.replace("[strategy]", "# why\n[strategy] # what"), &[], None)
        .expect("sound");
    let order =
        MINIMAL_SCENARIO.replace("replicas = 2\n", "").replace("schema = 1\n", "schema = 1\napp.web.replicas = 2\n");
    let order = parse("other.toml", &order.replace("[app.web]\n", ""), &[], None).expect("sound");
    assert_eq!((&windows.hash, &comments.hash, &order.hash), (&plain, &plain, &plain));
    assert_eq!(
        parse_with_overrides(&["app.web.replicas=2"]).expect("sound").hash,
        plain,
        "a no-op override keeps the hash"
    );
    assert_ne!(parse_with_overrides(&["app.web.replicas=3"]).expect("sound").hash, plain);
    let word = parse_or_panic("[cluster.control_plane]\nload_balancer = \"nlb\"\n").hash;
    assert_eq!(parse_or_panic("[cluster.control_plane.load_balancer]\npreset = \"nlb\"\n").hash, word);
}

#[test]
fn size_limit_errors_name_the_exceeded_limit() {
    let text = parse_with_overrides(&["node_pool.workers.count=1000000"]).expect_err("too many nodes").to_string();
    assert!(text.contains("the scenario has 1000003 nodes, but the limit is 100000 (`MAX_NODES`)"), "{text}");
    assert!(text.starts_with("--set #1:1:25: error"), "{text}");
    let text = parse_with_overrides(&["app.web.replicas=4000000000"]).expect_err("too many nodes").to_string();
    assert!(text.contains("the scenario has 4000000000 pods, but the limit is 3000000 (`MAX_PODS`)"), "{text}");
    assert_eq!(
        parse_with_overrides(&["node_pool.workers.count=99997"]).map(|_| ()).map_err(|refused| refused.to_string()),
        Ok(())
    );
}

#[test]
fn inconsistent_settings_are_rejected() {
    for (more, text) in [
        (
            "cpu = 5000\n",
            "pods of `web` cannot be scheduled: each requests 5000 millicores, but the largest eligible node has 2000",
        ),
        ("memory = 5000\n", "requests 5000 MiB"),
        (
            "[cluster.etcd]\nelection = \"400ms\"\n",
            "election timeout (400ms) must be at least 5 times its heartbeat interval (100ms)",
        ),
        ("[cluster.control_plane.controllers]\nlease_duration = \"10s\"\n", "must be longer than `renew_deadline`"),
        (
            "[cluster.control_plane.controllers]\nretry_period = \"9s\"\n",
            "must be longer than 1.2 times `retry_period`",
        ),
        ("rollout = { max_surge = 0, max_unavailable = \"0%\" }\n", "cannot both be 0"),
        ("pdb = \"nope\"\n", "`app.web.pdb` must be a table or \"none\", found the string \"nope\""),
        ("readiness = true\n", "`app.web.readiness` must be a table or \"none\""),
        ("load_balancer = \"nlb\"\n", "has no effect: the Service is of type ClusterIP"),
        ("pdb = {}\n", "`app.web.pdb` needs one of `min_available`, `max_unavailable`"),
        (
            "[app.web.traffic.x]\nfrom = \"outside\"\n",
            "clients outside the cluster need a Service of type LoadBalancer",
        ),
        ("[app.web.traffic.x]\nfrom = \"app:wib\"\n", "did you mean `web`?"),
        ("[app.web.traffic.x]\nfrom = \"moon\"\n", "cannot be \"moon\""),
        ("[app.Web]\n", "invalid workload name \"Web\""),
        ("[[node_pool]]\nname = \"workers\"\n", "duplicate node pool name `workers`"),
        ("[[node_pool]]\nname = \"master\"\n", "a node pool cannot be named `master`"),
        ("[[budget]]\nname = \"b\"\napps = [\"wab\"]\nmin_available = 1\n", "did you mean `web`?"),
        ("[limits]\nhorizon = \"0s\"\n", "`limits.horizon` must be a duration of at least 1ms"),
        (
            "[app.web.traffic.x]\nfrom = \"app:web\"\nsteps = [{ at = \"2s\", rps = 1 }, { at = \"1s\", rps = 2 }]\n",
            "is not later than the previous one",
        ),
    ] {
        let found = parse_error_text(more);
        assert!(found.contains(text), "{more}: {found}");
        assert_eq!(found.matches(": error[").count(), 1, "{more}: {found}");
    }
}

#[test]
fn suspicious_settings_produce_warnings() {
    for (more, text) in [
        ("max_skew = 2\n", "`max_skew` has no effect"),
        (
            "[cluster.control_plane]\nreplicas = 4\n",
            "with 4 control-plane nodes, etcd tolerates the loss of 1, the same as with 3",
        ),
        (
            "[app.web.traffic.x]\nfrom = \"pool:workers\"\n",
            "the clients run in node pool `workers`, which is being upgraded",
        ),
    ] {
        let warnings = parse_or_panic(more).warnings.to_string();
        assert!(warnings.contains(text) && warnings.contains("plan.toml:"), "{more}: {warnings}");
    }
    let same = parse_with_overrides(&["cluster.version.to=\"1.27.1\""]).expect("allowed").warnings.to_string();
    assert!(same.starts_with("--set #1:1:20: warning[E0202]: the cluster is already at 1.27.1"), "{same}");
    assert!(parse_or_panic("").warnings.is_empty());
}

#[test]
fn workload_that_clients_can_never_reach_is_reported() {
    let nowhere = ["app.web.service=\"LoadBalancer\"", "node_pool.workers.in_load_balancer=false"];
    let text = parse_with_overrides(&nowhere).expect_err("the load balancer has no target").to_string();
    assert!(text.contains("the load balancer of workload `web` has no target nodes"), "{text}");
    assert!(
        parse_with_overrides(&[nowhere[0], nowhere[1], "app.web.load_balancer=\"nlb-ip\""]).is_ok(),
        "an nlb-ip load balancer targets pods directly"
    );
    let empty = ["app.web.replicas=0", "app.web.traffic.x={ from = \"pool:workers\" }"];
    let warnings = parse_with_overrides(&empty).expect("the scenario only gets a warning").warnings.to_string();
    assert!(warnings.contains("`web` has 0 replicas: every request to it fails"), "{warnings}");
}

#[test]
fn empty_file_reports_the_missing_required_keys() {
    let text = parse("plan.toml", "", &[], None).expect_err("empty").to_string();
    for key in ["`schema` is missing", "`cluster` is missing", "`strategy` is missing"] {
        assert!(text.contains(key), "{text}");
    }
    let text = parse("plan.toml", &MINIMAL_SCENARIO.replace("schema = 1", "schema = 2"), &[], None)
        .expect_err("newer")
        .to_string();
    assert!(text.starts_with("plan.toml:1:10: error[E0202]: `schema` must be"), "{text}");
}

#[test]
fn etcd_version_and_pre_vote_default_from_the_kubernetes_version() {
    let spec = parse_or_panic("").spec;
    assert_eq!(spec.control_plane.etcd.from.to_string(), "3.5.7");
    assert_eq!(spec.control_plane.etcd.to.to_string(), "3.5.9");
    assert_eq!(spec.control_plane.etcd.pre_vote, None);
    let given = parse_or_panic("[cluster.etcd]\nversion = { from = \"3.4.13\" }\npre_vote = false\n").spec;
    assert_eq!((given.control_plane.etcd.from.minor, given.control_plane.etcd.to.minor), (4, 5));
    assert_eq!(given.control_plane.etcd.pre_vote, Some(false));
    let odd = parse_with_overrides(&["cluster.version.from=\"1.99.0\"", "cluster.version.to=\"1.99.0\""])
        .expect("allowed")
        .spec;
    assert_eq!(odd.control_plane.etcd.from.to_string(), "3.7.3", "an unknown Kubernetes version gets the newest etcd");
}

#[test]
fn client_groups_pdbs_and_workload_options_are_parsed() {
    let spec = parse_or_panic(
        "spread = \"zones\"\nmax_skew = 2\nservice = \"LoadBalancer\"\nload_balancer = \"nlb-ip\"\npool = \"workers\"\n\
         concurrency = 8\nrestart_at = \"2m\"\n\
         [app.api]\n[app.api.traffic.streams]\nfrom = \"app:web\"\nconnections = \"stream\"\nstreams = 7\n\
         steps = [{ at = \"1m\", rps = 0 }]\nwave = { period = \"1h\", amplitude = \"30%\" }\nretry_budget = \"10%\"\n\
         [app.api.traffic.out]\nfrom = \"app:api\"\nconnections = \"kept-alive\"\npool_size = 3\n\
         [app.api.traffic.go]\nfrom = \"app:api\"\nconnections = \"kept-alive\"\npool = \"last-used\"\n\
         [[budget]]\nname = \"both\"\napps = [\"web\", \"api\"]\nmax_unavailable = \"25%\"\n",
    );
    let (spec, text) = (spec.spec.clone(), resolved(&spec).to_owned());
    let web = &spec.apps[AppId(0)];
    assert_eq!((web.spread, web.pool, web.concurrency), (Spread::Zones(2), Some(PoolId(0)), Some(8)));
    assert!(web.balancer.as_ref().is_some_and(|balancer| balancer.to_pods) && web.restart_at == Some(Span::mins(2)));
    let groups: Vec<_> = spec.groups.iter().collect();
    assert_eq!(
        (groups[0].connections, groups[0].place),
        (Connections::Stream { count: 7 }, ClientPlacement::App(AppId(0)))
    );
    assert_eq!((groups[0].steps.len(), groups[0].wave.map(|wave| wave.period)), (1, Some(Span::mins(60))));
    assert_eq!(groups[1].connections, Connections::KeptAlive { pool: 3 });
    assert_eq!(groups[2].connections, Connections::LastUsed);
    assert_eq!(spec.budgets[0].apps, [AppId(0), AppId(1)]);
    assert!(matches!(spec.budgets[0].rule, PdbRule::MaxUnavailable(_)));
    let again = parse("again.toml", &text, &[], None).unwrap_or_else(|refused| panic!("{refused}\n{text}"));
    assert_eq!(again.spec, spec);
}

#[test]
fn setting_only_max_lost_or_only_max_exposed_removes_the_other_limit() {
    let zero = parse_or_panic("").criteria.objective;
    assert_eq!((zero.max_lost, zero.max_exposed, zero.quorum_breaks), (Some(0), Some(Span::ZERO), Some(0)));
    assert!(
        zero.invariants.contains(&"version-skew")
            && zero.invariants.contains(&"budget")
            && zero.completion == Completion::MustComplete
    );
    let lost = parse_or_panic("[objective]\nmax_lost = 5\n").criteria.objective;
    assert_eq!((lost.max_lost, lost.max_exposed), (Some(5), None));
    let exposed = parse_or_panic(
        "[objective]\nmax_exposed = \"3s\"\ncompletion = \"may-stop-safely\"\nlaws = [\"no-exposure\"]\n",
    );
    assert_eq!(
        (exposed.criteria.objective.max_lost, exposed.criteria.objective.max_exposed),
        (None, Some(Span::secs(3)))
    );
    assert!(
        exposed.criteria.objective.invariants.contains(&"no-exposure")
            && !exposed.criteria.objective.invariants.contains(&"budget")
    );
    let again = parse("again.toml", resolved(&exposed), &[], None).expect("sound");
    assert_eq!(again.criteria.objective, exposed.criteria.objective);
}

fn fault_table_toml(lines: &str) -> String {
    format!("[[fault]]\n{lines}")
}

#[test]
fn fault_targets_and_triggers_are_parsed() {
    let scenario = parse_or_panic(
        &[
            fault_table_toml("kind = \"node-power-off\"\ntarget = \"workers-3\"\nat = \"5m\"\nlasting = \"never\"\n"),
            fault_table_toml(
                "kind = \"etcd-member-stop\"\ntarget = \"etcd-leader\"\nat = \"master-2:transition\"\n\
                offset = \"3s\"\nsignal = \"term\"\n",
            ),
            fault_table_toml("kind = \"pod-delete\"\ntarget = \"web-1\"\nat = \"workers:gate\"\n"),
            fault_table_toml("kind = \"api-cut\"\nfrom_etcd = true\nat = \"90s\"\noffset = \"1s\"\n"),
            fault_table_toml("kind = \"kubelet-restart\"\ntarget = \"master-1\"\nat = \"0s\"\n"),
        ]
        .concat(),
    );
    let faults = &scenario.faults;
    assert_eq!((faults[0].target, faults[0].lasting), (FaultTarget::Machine { pool: PoolId(0), slot: 2 }, None));
    assert_eq!(faults[0].trigger, Trigger::At(Time::ZERO + Span::mins(5)));
    let phase = Trigger::Phase {
        unit: UpgradeUnitRef::Master(MasterId(1)),
        phase: StepPhase::Transition,
        offset: Span::secs(3),
    };
    assert_eq!((faults[1].target, faults[1].trigger), (FaultTarget::EtcdLeader, phase));
    assert_eq!((faults[1].values.choice("signal"), faults[1].lasting), ("term", Some(Span::secs(30))));
    assert_eq!(faults[2].target, FaultTarget::Pod { app: AppId(0), ordinal: 1 });
    assert_eq!(faults[3].trigger, Trigger::At(Time::ZERO + Span::secs(91)));
    assert_eq!(faults[4].target, FaultTarget::Master(MasterId(0)));
    let again = parse("again.toml", resolved(&scenario), &[], None).unwrap_or_else(|refused| panic!("{refused}"));
    let shape = |scenario: &Scenario| {
        let all = scenario.faults.iter();
        all.map(|fault| (fault.kind.entry.name, fault.target, fault.trigger, fault.lasting)).collect::<Vec<_>>()
    };
    assert_eq!(shape(&again), shape(&scenario));
}

#[test]
fn invalid_fault_is_rejected_with_a_suggestion() {
    for (lines, text) in [
        ("kind = \"node-poweroff\"\ntarget = \"workers-1\"\nat = \"1m\"\n", "did you mean `node-power-off`?"),
        ("kind = \"node-power-off\"\ntarget = \"worker-1\"\nat = \"1m\"\n", "did you mean `workers-1`?"),
        ("kind = \"node-power-off\"\ntarget = \"workers-4\"\nat = \"1m\"\n", "from `workers-1` to `workers-3`"),
        ("kind = \"node-power-off\"\ntarget = \"workers-0\"\nat = \"1m\"\n", "from `workers-1` to `workers-3`"),
        ("kind = \"pod-crash\"\ntarget = \"web-2\"\nat = \"1m\"\n", "from `web-0` to `web-1`"),
        ("kind = \"pod-crash\"\ntarget = \"wep-0\"\nat = \"1m\"\n", "did you mean `web-0`?"),
        ("kind = \"api-server-crash\"\ntarget = \"workers-1\"\nat = \"1m\"\n", "takes a control-plane node"),
        ("kind = \"api-server-crash\"\ntarget = \"ectd-leader\"\nat = \"1m\"\n", "did you mean `etcd-leader`?"),
        ("kind = \"pod-crash\"\ntarget = \"web-0\"\nat = \"master-2:transitoin\"\n", "did you mean `transition`?"),
        (
            "kind = \"pod-crash\"\ntarget = \"web-0\"\nat = \"mastr-2:gate\"\n",
            "the scenario has no node or node group named `mastr-2`",
        ),
        ("kind = \"pod-crash\"\ntarget = \"web-0\"\nat = \"soon\"\n", "neither a time nor an upgrade phase"),
        ("kind = \"pod-crash\"\ntarget = \"web-0\"\nat = \"-5s\"\n", "negative"),
        ("kind = \"pod-crash\"\ntarget = \"web-0\"\nat = \"1m\"\nlasting = \"5s\"\n", "unknown key `lasting`"),
        ("kind = \"api-cut\"\nat = \"1m\"\ntarget = \"web-0\"\n", "unknown key `target`"),
        ("kind = \"pod-crash\"\ntarget = \"web-0\"\n", "`fault[0].at` is missing"),
    ] {
        let found = parse_error_text(&fault_table_toml(lines));
        assert!(found.contains(text), "{lines}: {found}");
        assert_eq!(found.matches(": error[").count(), 1, "{lines}: {found}");
    }
}

#[test]
fn overrides_apply_to_faults_node_pools_and_presets() {
    let scenario = parse_with_overrides(&[
        "cluster.control_plane.machine.closes_sockets=false",
        "node_pool.workers.machine.boot={ fixed = \"1m\" }",
        "node_pool.workers.machine.boot.uniform=[\"1s\", \"2s\"]",
        "fault=[{ kind = \"pod-delete\", target = \"web-0\", at = \"1m\" }]",
        "app.web.liveness.period=\"20s\"",
        "limits.events=5",
    ])
    .unwrap_or_else(|refused| panic!("{refused}"));
    assert!(!scenario.spec.control_plane.machine.closes_sockets);
    assert_eq!(scenario.spec.pools[PoolId(0)].machine.boot.to_string(), "{ uniform = [\"1s\", \"2s\"] }");
    assert_eq!((scenario.faults.len(), scenario.limits.events), (1, 5));
    assert_eq!(scenario.spec.apps[AppId(0)].liveness.map(|probe| probe.period), Some(Span::secs(20)));
}
