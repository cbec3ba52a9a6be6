//! The fix of a finding follows from its cause, and names a value only if that works.

use rollproof::{AdviseOptions, Finding, FixStatus, ProveOptions, Scenario, Verdict};

use crate::common::{assert_contains, client_pool_toml, flow_style_manifest, import_yaml_text, parse, trusting};

const SAFE: &str = "readiness = {}\npre_stop = \"10s\"\npdb = { max_unavailable = 1 }";

fn scenario(strategy: &str, web: &str, overrides: &[&str]) -> Scenario {
    let text = format!(
        "schema = 1\ncluster.version = {{ from = \"1.34\", to = \"1.35\" }}\nstrategy.name = \"{strategy}\"\n\
         [app.web]\n{web}\ntraffic.users = {{ from = \"pool:clients\", rps = 10 }}\n\
         [[node_pool]]\nname = \"workers\"\ncount = 3\n{}",
        client_pool_toml(1)
    );
    parse("fixes.toml", &text, overrides)
}

fn findings(scenario: &Scenario) -> Vec<Finding> {
    scenario.search_runs(3).expect("the search ends").findings
}

fn only_finding(scenario: &Scenario) -> Finding {
    let [finding] = findings(scenario).try_into().unwrap_or_else(|all| panic!("not one finding: {all:#?}"));
    finding
}

/// A workload named `app` with one container, and its Service.
fn manifests(kind: &str, replicas: u32, container: &str) -> String {
    let spec = format!(
        "spec: {{replicas: {replicas}, selector: {{matchLabels: {{app: app}}}}, \
         template: {{metadata: {{labels: {{app: app}}}}, spec: {{containers: [{{name: main, {container}}}]}}}}}}"
    );
    flow_style_manifest("apps/v1", kind, "name: app", &spec)
        + &flow_style_manifest("v1", "Service", "name: app", "spec: {selector: {app: app}, ports: [{port: 5672}]}")
}

fn pdb(name: &str, rule: &str) -> String {
    let spec = format!("spec: {{{rule}, selector: {{matchLabels: {{app: app}}}}}}");
    flow_style_manifest("policy/v1", "PodDisruptionBudget", &format!("name: {name}"), &spec)
}

fn imported(yaml: &str) -> Scenario {
    trusting(parse("imported.toml", &import_yaml_text(yaml).scenario, &[]))
}

#[test]
fn without_a_test_only_a_value_that_follows_from_the_cause_is_named() {
    let untested = |web: &str| scenario("gke-surge", web, &[]).run(1).expect("a run").findings.remove(0);
    let blocked = untested("replicas = 2\nreadiness = {}\npdb = { min_available = 2 }");
    assert_eq!(blocked.fix_overrides, ["app.web.pdb={ max_unavailable = 1 }"]);
    let abrupt = untested("replicas = 2\nreadiness = {}\npdb = { max_unavailable = 1 }");
    assert_eq!(abrupt.fix, "a 10 s preStop sleep");
    for web in ["replicas = 1\nreadiness = {}", "replicas = 1\nreadiness = {}\npdb = { min_available = 1 }"] {
        let single = untested(web);
        assert!(single.fix.starts_with("run two replicas") && single.fix_overrides.is_empty(), "{single:#?}");
    }
}

#[test]
fn the_fix_for_a_resource_quota_is_more_quota() {
    let quota = flow_style_manifest("v1", "ResourceQuota", "name: small", "spec: {hard: {pods: '2'}}");
    let yaml = manifests("Deployment", 3, "image: shop") + &pdb("app", "maxUnavailable: 1") + &quota;
    let blocker = &findings(&imported(&yaml))[0];
    assert_eq!((blocker.cause, blocker.fix_overrides.len()), ("pdb-awaits-quota", 0));
    assert_contains(&blocker.fix, "raise that quota");
}

#[test]
fn replicas_on_one_volume_get_no_pdb() {
    for keys in ["readiness = {}", SAFE] {
        let found = findings(&scenario("eks-managed", &format!("replicas = 2\nvolume = {{}}\n{keys}"), &[]));
        assert_eq!((found[0].cause, found[0].fix_overrides.len()), ("shared-volume", 0), "{found:#?}");
    }
}

#[test]
fn more_nodes_are_no_fix_for_a_pod_with_a_local_volume() {
    let web = format!("kind = \"StatefulSet\"\nreplicas = 4\nvolume = {{ binds = \"node\" }}\n{SAFE}");
    let blocker = &findings(&scenario("kubeadm", &web, &[]))[0];
    assert_eq!((blocker.cause, blocker.fix_overrides.len()), ("pdb-awaits-local-volume", 0));
}

#[test]
fn more_surge_nodes_on_gke_drain_nodes_of_one_zone_together() {
    let settings = ["node_pool.workers.count=6", "node_pool.workers.zones=3", "strategy.max_surge=2"];
    let scenario = scenario("gke-surge", &format!("replicas = 2\n{SAFE}"), &settings);
    for seed in 1..=4 {
        let steps = scenario.run(seed).expect("a run").upgrade.steps;
        let drained = steps.iter().filter(|step| step.phase == "cordoned").take(2);
        let zones: Vec<_> = drained.filter_map(|it| it.unit.strip_prefix("workers-")?.parse::<u32>().ok()).collect();
        assert_eq!(zones[0] % 3, zones[1] % 3, "seed {seed}: {zones:?}");
    }
}

#[test]
fn an_injected_fault_is_the_cause_of_its_own_harm() {
    let fault = r#"fault=[{kind="node-power-off",target="workers-1",at="10s"}]"#;
    let found = findings(&scenario("gke-surge", &format!("replicas = 3\nspread = \"hosts\"\n{SAFE}"), &[fault]));
    let finding = found.iter().find(|it| it.id == "errors:web").expect("the fault loses requests");
    assert_eq!(finding.cause, "injected-fault");
    assert_contains(&finding.description(), "node-power-off");
}

#[test]
fn a_fix_leaves_out_what_the_input_already_has() {
    for (spread, is_advised) in [("", true), ("spread = \"hosts\"\nnode_taints_policy = \"Honor\"", false)] {
        let web = format!("replicas = 6\nstart_up = \"60s\"\n{spread}\n{SAFE}");
        let found = scenario("kubeadm", &web, &["strategy.drain_timeout=30s"]).run(1).expect("a run").findings;
        assert_eq!((found[0].cause, found[0].fix.contains("spread")), ("drain-timeout", is_advised), "{found:#?}");
    }
}

#[test]
fn a_worker_that_also_schedules_or_serves_keeps_its_clients_and_its_role_is_named_as_assumed() {
    for command in ["[celery, worker, --beat]", "[celery, -A, worker, flower]", "[sh, -c, 'sidekiq & puma']"] {
        let found = findings(&imported(&manifests("StatefulSet", 1, &format!("image: shop, command: {command}"))));
        assert_contains(&found[0].description(), "It is assumed to be a data store");
    }
}

#[test]
fn a_service_that_selects_a_queue_worker_beside_a_server_is_a_gap() {
    let worker = manifests("StatefulSet", 2, "image: shop, command: [sidekiq]");
    let template = "template: {metadata: {labels: {app: app}}, spec: {containers: [{name: main, image: shop}]}}";
    let spec = format!("spec: {{selector: {{matchLabels: {{app: app}}}}, {template}}}");
    let server = flow_style_manifest("apps/v1", "Deployment", "name: web", &spec);
    assert!(!import_yaml_text(&worker).scenario.contains("[[gap]]"));
    let scenario = import_yaml_text(&(worker + &server)).scenario;
    assert_contains(&scenario, "[[gap]]");
    assert_contains(&scenario, "requests that it refuses");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_fix_that_passes_a_rare_finding_by_chance_is_not_called_tested() {
        let app = |name: &str, replicas: u32, start_up: &str| {
            format!(
                "[app.{name}]\nreplicas = {replicas}\nstart_up = '{start_up}'\npdb.max_unavailable = 1\n\
                 pre_stop = '15s'\nreadiness.period = '5s'\non_sigterm = 'drain'\n\
                 traffic.users = {{ from = 'pool:clients', rps = 15 }}\n"
            )
        };
        let text = format!(
            "schema = 1\ncluster.version = {{ from = '1.35.3', to = '1.36.1' }}\nstrategy.name = 'eks-managed-minimal'\n\
             node_pool = [{{ name = 'workers', count = 8, zones = 3 }}, \
             {{ name = 'clients', count = 1, upgrade = false, runs_apps = false }}]\n{}{}",
            app("booking", 8, "25s"),
            app("pricing", 4, "10s")
        );
        let found = parse("booking.toml", &text, &[]).search().expect("the search ends").findings;
        assert_eq!((found[0].id.as_str(), found[0].fix_status), ("blocks:booking", FixStatus::Failed));
    }

    #[test]
    fn one_run_tests_no_fix() {
        let scenario = scenario("gke-surge", "replicas = 2\nreadiness = {}", &[]);
        let statuses = |findings: Vec<Finding>| findings.into_iter().map(|it| it.fix_status).max();
        assert_eq!(statuses(findings(&scenario)), Some(FixStatus::Tested));
        assert_eq!(statuses(scenario.run(1).expect("a run").findings), Some(FixStatus::Untested));
    }

    #[test]
    fn the_tested_fix_of_a_blocker_names_the_harm_that_only_its_test_shows() {
        let web = "replicas = 2\nreadiness = {}\nvolume = {}\noperator.pdb = \"leader\"\n\
                   replication = { leader = true, failover_time = \"20m\" }";
        let finding = only_finding(&scenario("kubeadm", web, &[]));
        assert_eq!((finding.cause, finding.fix_status), ("operator-pdb-leader", FixStatus::Tested));
        assert_contains(&finding.fix, "of downtime then remains");
    }

    #[test]
    fn more_nodes_are_no_fix_for_a_drain_that_deletes_pods() {
        let found = findings(&scenario("delete-drain", &format!("replicas = 3\n{SAFE}"), &[]));
        let finding = found.iter().find(|it| it.cause == "pdb-bypassed").expect("the PDB is bypassed");
        assert_contains(&finding.fix, "Eviction API");
        assert_eq!((finding.fix_status, finding.fix_overrides.len()), (FixStatus::Failed, 0));
    }

    #[test]
    fn a_surge_above_the_cloud_quota_is_lowered() {
        let versions = r#"cluster.version={ from = "1.32", to = "1.33" }"#;
        let settings = [versions, "node_pool.workers.count=8", "strategy.max_surge=8", "cluster.cloud.quota=10"];
        let finding = only_finding(&scenario("aks-rolling", &format!("replicas = 2\n{SAFE}"), &settings));
        assert_eq!((finding.cause, finding.fix_status), ("cloud-quota", FixStatus::Tested));
        assert_eq!(finding.fix_overrides, ["strategy.max_surge=2"]);
    }

    #[test]
    fn a_job_is_never_advised_max_unavailable() {
        let template = "template: {metadata: {labels: {app: app}}, spec: {containers: [{name: main, image: shop}]}}";
        let spec = format!("spec: {{parallelism: 2, backoffLimit: 0, {template}}}");
        let job = flow_style_manifest("batch/v1", "Job", "name: app", &spec);
        let found = findings(&imported(&(job + &pdb("app", "maxUnavailable: 0"))));
        assert!(found.len() > 1 && found.iter().all(|it| !it.fix.contains("maxUnavailable: 1")), "{found:#?}");
    }

    #[test]
    fn the_fix_for_etcd_in_two_zones_is_a_third_zone() {
        let zones = "cluster.control_plane={ replicas = 3, zones = 2 }";
        let outage = r#"fault=[{kind="zone-outage",target="zone-1",at="95%"}]"#;
        let found = findings(&scenario("kubeadm", &format!("replicas = 2\n{SAFE}"), &[zones, outage]));
        let finding = found.iter().find(|it| it.invariant == "etcd-quorum").expect("etcd loses quorum");
        assert_eq!(finding.cause, "etcd-zones");
        assert!(finding.fix.contains("zones") && !finding.fix.contains("at a time"), "{}", finding.fix);
    }

    #[test]
    fn a_flaw_names_values_only_if_a_test_confirmed_them() {
        let zones = "cluster.control_plane={ replicas = 3, zones = 2 }";
        let options = ProveOptions::default().kinds(&["zone-outage"]).expect("the kind exists").seeds(2).bound(0.8);
        let proof = scenario("kubeadm", &format!("replicas = 3\n{SAFE}"), &[zones]).prove(&options).expect("a proof");
        let fixes = proof.risks.flaws.iter().filter_map(|flaw| flaw.fix.as_ref());
        let untested: Vec<_> = fixes.filter(|fix| !fix.tested).map(|fix| &fix.description).collect();
        assert!(untested.iter().any(|fix| fix.contains("five zones")), "{untested:?}");
        assert!(untested.iter().all(|fix| !fix.contains(|c: char| c.is_ascii_digit())), "{untested:?}");
    }

    #[test]
    fn a_workload_gets_no_replica_or_pdb_that_a_gap_could_make_harmful() {
        let single = manifests("Deployment", 1, "image: shop");
        let with_field = |field: &str| single.replace("containers:", &format!("{field}, containers:"));
        let owner = "ownerReferences: [{apiVersion: example.com/v1, kind: Shop, name: shop, uid: a}]";
        let selector = "name: default, annotations: {openshift.io/node-selector: 'disk=ssd'}";
        for (yaml, reason) in [
            (with_field("nodeSelector: {kubernetes.io/hostname: n1}"), "pinned"),
            (with_field("nodeName: n1"), "pinned"),
            (with_field("schedulerName: other"), "another scheduler"),
            (single.clone() + &flow_style_manifest("v1", "Namespace", selector, "spec: {}"), "node selector"),
            (single.clone() + &pdb(&format!("guard, {owner}"), "minAvailable: 1"), "allows no eviction"),
        ] {
            let scenario = imported(&yaml);
            // A pod with a `nodeName` also returns to its drained node, which is a finding of its own.
            let (returning, found): (Vec<_>, Vec<_>) =
                findings(&scenario).into_iter().partition(|it| it.cause == "tolerates-cordon");
            assert_eq!(returning.len(), usize::from(yaml.contains("nodeName")), "{returning:#?}");
            assert!(returning.iter().all(|it| it.fix.contains("nodeName") && it.fix_overrides.is_empty()));
            let [finding] = found.as_slice() else { panic!("not one finding: {found:#?}") };
            assert_contains(&finding.fix, reason);
            assert!(finding.fix_overrides.is_empty() && finding.fix_status != FixStatus::Tested, "{finding:#?}");
            let options = AdviseOptions::default().seeds(1);
            assert_eq!(scenario.advise(&options).expect("advice").changes, []);
        }
    }

    #[test]
    fn a_gap_withholds_only_the_changes_that_it_could_make_harmful() {
        let pinned = manifests("Deployment", 2, "image: shop").replace("containers:", "nodeName: n1, containers:");
        let found = findings(&imported(&(pinned.clone() + &pdb("app", "maxUnavailable: 0"))));
        assert_contains(&found[0].fix, "maxUnavailable: 1");
        let overrides = findings(&imported(&pinned)).into_iter().flat_map(|it| it.fix_overrides).collect::<Vec<_>>();
        assert!(overrides.iter().all(|it| !it.contains(".pdb=")), "{overrides:?}");
    }

    #[test]
    fn a_fix_that_would_block_the_drain_is_withdrawn() {
        // Both pods must run on the node of their one local volume, so a PDB would keep it from being drained.
        let web = "replicas = 2\nreadiness = {}\nvolume = { binds = \"node\" }";
        let finding = only_finding(&scenario("kubeadm", web, &[]));
        assert_eq!((finding.fix_status, finding.fix_overrides.len()), (FixStatus::Failed, 0), "{finding:#?}");
        assert_contains(&finding.fix, "would block the drain");
    }

    #[test]
    fn advice_does_not_turn_a_lasting_outage_into_a_blocked_drain() {
        let nodes = "node_pool.workers.nodes=[{ name = 'a' }, { name = 'b' }, { name = 'c' }]";
        let pinned = scenario("eks-managed", "node_selector = ['kubernetes.io/hostname=a']", &[nodes]);
        let options = AdviseOptions::default().seeds(2);
        let advice = pinned.advise(&options).expect("advice");
        assert_eq!(advice.changes, []);
        assert_eq!(advice.findings[0].id, "outage:web");
    }

    #[test]
    fn a_tool_that_retries_a_refused_drain_gets_the_setting_that_cures_it() {
        let settings = ["strategy.drain=true", "strategy.delete_emptydir_data=false"];
        let finding =
            only_finding(&scenario("rancher", &format!("replicas = 2\nlocal_data = true\n{SAFE}"), &settings));
        assert_eq!((finding.id.as_str(), finding.fix_status), ("blocks:web", FixStatus::Tested));
        assert_eq!(finding.fix_overrides, ["strategy.delete_emptydir_data=true"]);
    }

    #[test]
    fn a_late_upgrade_gets_more_surge_nodes() {
        let window = ["node_pool.workers.count=12", "objective.max_duration=30m"];
        let finding = only_finding(&scenario("gke-surge", &format!("replicas = 2\n{SAFE}"), &window));
        assert_eq!((finding.cause, finding.fix_status), ("too-slow", FixStatus::Tested));
        assert_contains(&finding.fix, "strategy.max_surge");
    }

    #[test]
    fn a_quorum_of_two_is_advised_a_third_member() {
        let broker = "image: 'rabbitmq:4.1', ports: [{containerPort: 5672}], readinessProbe: {tcpSocket: {port: 5672}}";
        let options = AdviseOptions::default().seeds(3);
        let scenario = imported(&(manifests("StatefulSet", 2, broker) + &pdb("app", "maxUnavailable: 1")));
        let advice = scenario.advise(&options).expect("advice");
        assert!(advice.changes.iter().any(|it| (it.path.as_str(), it.value.as_str()) == ("app.app.replicas", "3")));
        assert_eq!(advice.verdict, Verdict::Holds);
    }

    #[test]
    fn a_queue_worker_may_get_a_second_replica_and_has_no_clients() {
        for command in ["[celery, -A, shop, worker]", "[sh, -c, 'bundle exec sidekiq']"] {
            let yaml = manifests("StatefulSet", 1, &format!("image: shop, command: {command}"));
            assert_eq!(findings(&imported(&yaml)), []);
            assert_contains(&only_finding(&imported(&(yaml + &pdb("app", "minAvailable: 1")))).fix, "2 replicas");
        }
    }

    #[test]
    fn overlapping_pdbs_keep_their_names() {
        let pdbs = pdb("team", "maxUnavailable: 1") + &pdb("platform", "minAvailable: 1");
        let found = findings(&imported(&(manifests("Deployment", 3, "image: shop") + &pdbs)));
        assert_contains(&found[0].description(), "platform and team");
    }
}
