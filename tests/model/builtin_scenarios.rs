//! Tests of the built-in scenarios and the scenario JSON Schema.

use rollproof::extend::Dist;
use rollproof::internals::scenario::{parse, resolved, schema};
use rollproof::internals::{AppSpec, Connections, HealthCheck, OnDown, OnSigterm, PdbRule, PdbSpec, Spread, shipped};
use rollproof::{Span, Version};
use serde_json::Value as Json;

use crate::common::{self, scenario_names_on_disk, try_load};
use crate::schema_checker::mismatch;

fn scenario_names() -> impl Iterator<Item = &'static str> {
    shipped::ALL.iter().map(|one| one.name)
}

fn toml_text_to_json(text: &str) -> Json {
    toml::from_str::<toml::Value>(text)
        .ok()
        .and_then(|value| serde_json::to_value(value).ok())
        .expect("the text is TOML")
}

#[test]
fn builtin_scenario_is_found_by_path_or_unique_short_name() {
    let found = |name: &str| shipped::find(name).map(|one| one.name);
    for name in scenario_names() {
        assert_eq!(found(name), Some(name));
        assert_eq!(found(&format!("scenarios/{name}.toml")), Some(name));
    }
    assert_eq!(found("kops-best"), Some("strategies/kops-best"));
    assert_eq!(found("recreate"), Some("recreate"), "flaws/recreate has the longer name");
    assert_eq!((found("flaws"), found("")), (None, None));
    assert_eq!(shipped::closest_name("bok-ch18.toml"), Some("book-ch18"));
    assert_eq!(shipped::closest_name("flaws/no-prestop"), Some("flaws/no-pre-stop"));
    assert_eq!(shipped::closest_name("kops-bst"), Some("kops-best"));
    assert_eq!(shipped::closest_name("my-own-plan-of-the-year"), None);
}

#[test]
fn builtin_scenarios_start_with_a_comment_giving_question_expectation_and_sources() {
    for name in scenario_names() {
        let text = std::fs::read_to_string(common::path(name)).expect("the scenario is readable");
        let comment: Vec<&str> = text.lines().take_while(|line| line.starts_with('#')).collect();
        for part in ["# Question: ", "# Expected: ", "# Sources:"] {
            assert!(comment.iter().any(|line| line.starts_with(part)), "{name} lacks {part}");
        }
    }
}

#[test]
fn scenarios_that_model_the_measured_cluster_share_its_settings_and_node_pools() {
    let cluster = |name: &str| {
        let file = toml_text_to_json(&std::fs::read_to_string(common::path(name)).expect("the scenario is readable"));
        (file["cluster"].clone(), file["node_pool"].clone())
    };
    let own = cluster("measured-cluster");
    assert!(own.0.is_object() && own.1.is_array());
    for name in scenario_names().filter(|name| name.starts_with("measured/")) {
        assert_eq!(cluster(name).0, own.0, "{name}");
        // All scenarios have the same node pools, except `measured/etcdset`, whose real client ran on a worker that was
        // not drained.
        assert!(name == "measured/etcdset" || cluster(name).1 == own.1, "{name}");
    }
}

#[test]
fn every_parameter_of_the_measured_scenarios_can_be_overridden() {
    use rollproof::extend::IntOrPercent::Int;
    let app = |name: &str, argument: &str| {
        let scenario = common::load(name, &[argument]);
        let spec = scenario.spec().clone();
        (spec.apps.iter().next().cloned().expect("the app"), spec.groups.iter().next().cloned().expect("a group"), spec)
    };
    for name in ["rollout", "drainone", "nodekill", "masters", "upgradeworkers"].map(|name| format!("measured/{name}"))
    {
        assert_eq!(app(&name, "app.web.replicas=3").0.replicas, 3);
        assert_eq!(app(&name, "app.web.on_sigterm=\"close-idle\"").0.on_sigterm, OnSigterm::CloseIdle);
        assert_eq!(app(&name, "app.web.pre_stop=\"5s\"").0.pre_stop, Span::secs(5));
        assert_eq!(app(&name, "app.web.traffic.load.connections=\"new\"").1.connections, Connections::New);
        assert_eq!(app(&name, "app.web.traffic.load.rps=7").1.rate, rollproof::extend::Rate::per_sec(7));
        let budgets = app(&name, "app.web.pdb.min_available=2").2.budgets;
        assert_eq!(budgets.iter().map(|budget| budget.rule).collect::<Vec<_>>(), [PdbRule::MinAvailable(Int(2))]);
        assert_eq!(app(&name, "app.web.pdb=\"none\"").2.budgets.len(), 0);
    }
    for name in ["measured/etcdkill", "measured/leasekill"] {
        let scenario = common::load(name, &["fault[0].signal=\"term\""]);
        assert_eq!(scenario.faults()[0].values.choice("signal"), "term");
    }
    for (name, key) in [("masters", "master_down"), ("masters", "master_pause"), ("upgradeworkers", "worker_down")] {
        let scenario = common::load(&format!("measured/{name}"), &[&format!("strategy.{key}=\"33s\"")]);
        assert_eq!(scenario.strategy().values.span(key), Span::secs(33));
    }
    assert_eq!(
        common::load("measured/masters", &["strategy.signal=\"kill\""]).strategy().values.choice("signal"),
        "kill"
    );
}

#[test]
fn each_default_in_the_resolved_toml_has_a_comment_naming_its_source() {
    let scenario = common::load("book-ch18", &[]);
    let text = resolved(&scenario);
    for line in [
        "election = \"1s\"  # default: etcd embed/config.go",
        "version.from = \"3.3.10\"  # default: kubernetes cmd/kubeadm/app/constants/constants.go: kubeadm's \
         etcd version for this Kubernetes version",
        "node_monitor_grace = \"by-version\"  # default: kubernetes PR 126287: the node monitor grace period is 40 s \
         before 1.32, and 50 s since",
        "replicas = 4",
        "preset = \"elb-classic\"",
        "liveness = \"none\"  # default: kubernetes: a workload has this feature only if its manifests define it",
    ] {
        assert!(text.lines().any(|found| found == line), "{line} in:\n{text}");
    }
}

#[test]
fn book_ch18_scenario_has_the_cluster_described_in_the_book() {
    let spec = common::load("book-ch18", &[]).spec().clone();
    let plane = &spec.control_plane;
    assert_eq!((plane.from, plane.to), (Version::new(1, 14, 10), Version::new(1, 15, 7)));
    assert_eq!(
        (plane.etcd.from, plane.etcd.to, plane.etcd.pre_vote),
        (Version::new(3, 3, 10), Version::new(3, 3, 10), None)
    );
    assert_eq!((plane.replicas, plane.zones, plane.load_balancer.check), (3, 3, HealthCheck::Tcp));
    assert_eq!(spec.pools.iter().map(|pool| (pool.count, pool.upgrade)).collect::<Vec<_>>(), [(3, true), (2, false)]);
    let web = &spec.apps.iter().next().expect("the app");
    assert_eq!((web.replicas, web.pre_stop, web.grace), (4, Span::secs(10), Span::secs(60)));
    assert_eq!((web.on_sigterm, web.spread), (OnSigterm::Drain, Spread::Default));
    assert_eq!(web.readiness.map(|probe| (probe.period, probe.timeout)), Some((Span::secs(2), Span::secs(1))));
    assert_eq!(spec.budgets.len(), 2);
    assert!(spec.groups.iter().all(|group| group.idempotent && group.retries == 0));
    assert_eq!(plane.machine.boot, Dist::LogNormal { median: Span::secs(110), p99: Span::secs(200) });
    assert_eq!((spec.horizon, spec.tail), (Span::mins(24 * 60), Span::mins(1)));
}

/// Loads the built-in scenario `book-ch18` with overrides, and returns its first workload and its PodDisruptionBudgets.
fn web_app_and_pdbs(overrides: &[&str]) -> (AppSpec, Vec<PdbSpec>) {
    let spec = common::load("book-ch18", overrides).spec().clone();
    (spec.apps.iter().next().cloned().expect("the app"), spec.budgets.clone())
}

#[test]
fn overrides_apply_to_replicas_pdbs_probes_and_presets() {
    use rollproof::extend::IntOrPercent::Int;
    for replicas in [1, 2, 5] {
        let argument = format!("cluster.control_plane.replicas={replicas}");
        assert_eq!(common::load("book-ch18", &[&argument]).spec().control_plane.replicas, replicas);
    }
    let (app, _) = web_app_and_pdbs(&["app.web.pre_stop=\"0s\"", "app.web.on_sigterm=\"exit\""]);
    assert_eq!((app.pre_stop, app.on_sigterm), (Span::ZERO, OnSigterm::Exit));
    let (app, budgets) = web_app_and_pdbs(&["app.web.replicas=1", "app.web.pdb=\"none\""]);
    assert_eq!((app.replicas, budgets.iter().any(|budget| budget.name == "web")), (1, false));
    let (_, budgets) = web_app_and_pdbs(&["app.web.replicas=1", "app.web.pdb.min_available=1"]);
    assert_eq!(budgets[0].rule, PdbRule::MinAvailable(Int(1)), "min_available replaces max_unavailable");
    let (_, budgets) = web_app_and_pdbs(&["app.web.pdb=\"none\"", "app.web.pdb.min_available=1"]);
    assert_eq!(budgets[0].rule, PdbRule::MinAvailable(Int(1)), "a table replaces the string value");
    let balancer =
        |overrides: &[&str]| common::load("measured-cluster", overrides).spec().control_plane.load_balancer.clone();
    let changed = balancer(&["cluster.control_plane.load_balancer.interval=\"7s\""]);
    assert_eq!((changed.interval, changed.check), (Span::secs(7), HealthCheck::Readyz), "the preset is kept");
    assert_eq!(balancer(&["cluster.control_plane.load_balancer=\"nlb\""]).on_down, OnDown::Cut);
    let (app, _) = web_app_and_pdbs(&["app.web.readiness=\"none\"", "app.web.traffic.new.rps=1000000"]);
    assert_eq!(app.readiness, None);
}

#[test]
fn skipped_minor_version_or_downgrade_is_rejected_at_the_override() {
    let refused = try_load("book-ch18", &["cluster.version.to=\"1.16.0\""], None)
        .expect_err("the upgrade skips 1.15")
        .to_string();
    assert!(
        refused.starts_with("--set #1:1:20: error[E0202]: cannot upgrade the control plane from 1.14.10 to 1.16.0"),
        "{refused}"
    );
    assert!(refused.contains("version skew policy") && refused.contains("help: upgrade to 1.15 first"), "{refused}");
    let refused = try_load("book-ch18", &["cluster.version.to=\"1.14.2\""], None)
        .expect_err("downgrades are rejected")
        .to_string();
    assert!(refused.contains("cannot downgrade the control plane from 1.14.10 to 1.14.2"), "{refused}");
}

#[test]
fn replacing_the_strategy_keeps_the_settings_that_both_have() {
    let given = &["strategy.post_drain_delay=\"2m\""][..];
    let scenario = try_load("book-ch18", given, Some("kops")).expect("a strategy");
    assert_eq!(scenario.strategy().name(), "kops");
    assert_eq!(scenario.strategy().values.span("post_drain_delay"), Span::mins(2));
    assert_eq!(scenario.strategy().values.count("validate_count"), 2, "the default of kops, not of kops-1.15");
    assert_ne!(scenario.hash, common::load("book-ch18", given).hash);
    let refused = try_load("book-ch18", &[], Some("kosp")).expect_err("no such strategy").to_string();
    assert!(refused.starts_with("--strategy:1:15: error[E0205]: unknown strategy `kosp`"), "{refused}");
    assert!(refused.contains("did you mean `kops`?"), "{refused}");
}

#[test]
fn schema_rejects_misspelled_keys_and_invalid_values_at_any_depth() {
    let schema = schema();
    let text = std::fs::read_to_string(common::path("book-ch18")).expect("the scenario is readable");
    for (good, bad) in [
        ("[cluster.control_plane]\nreplicas", "[cluster.control_plane]\nreplica"),
        ("count = 3", "cuont = 3"),
        ("grace = \"60s\"", "grase = \"60s\""),
        ("period = \"2s\"", "perod = \"2s\""),
        ("connections = \"new\"", "conections = \"new\""),
        ("pdb = { max_unavailable = 1 }", "pdb = { max_unavailable = 1, min_available = 1 }"),
        ("pdb = { max_unavailable = 1 }", "pdb = \"non\""),
        ("name = \"kops-1.15\"", "name = \"kops-1.15\"\nnode_intervall = \"1s\""),
        ("replicas = 3", "replicas = 0"),
        ("from = \"pool:clients\"", "from = \"pool clients\""),
        ("load_balancer = \"elb-classic\"", "load_balancer = \"elb\""),
    ] {
        assert!(text.contains(good), "{good}");
        assert_ne!(mismatch(&schema, &schema, &toml_text_to_json(&text.replacen(good, bad, 1))), None, "{bad}");
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn every_builtin_scenario_is_listed_and_loads_without_warnings() {
        let found = scenario_names_on_disk();
        let mut listed: Vec<&str> = scenario_names().collect();
        listed.sort_unstable();
        assert_eq!(found, listed, "the list in src/scenario/loading/shipped.rs lacks a file of scenarios/");
        for name in scenario_names() {
            let scenario = common::load(name, &[]);
            // The scenarios in `flaws/` are misconfigured on purpose, so loading them may give a warning.
            let is_misconfigured = name.starts_with("flaws/") && !name.ends_with("-repaired");
            assert!(is_misconfigured || scenario.warnings.is_empty(), "{name}: {}", scenario.warnings);
            assert_eq!(scenario.name, name.rsplit('/').next().unwrap_or(name));
            assert!(scenario.about.ends_with('?'), "{name}: `about` must be a question");
            assert_eq!(shipped::find(name).and_then(|one| shipped::about(one.text)), Some(scenario.about));
        }
    }

    #[test]
    fn resolved_scenario_round_trips_and_resolving_is_idempotent() {
        for name in scenario_names() {
            let scenario = common::load(name, &[]);
            let text = resolved(&scenario);
            let again = parse("resolved.toml", text, &[], None).unwrap_or_else(|refused| panic!("{name}: {refused}"));
            // The resolved form gives every copy of a counted workload a table of its own.
            let mut spec = again.spec().clone();
            spec.counted.clone_from(&scenario.spec().counted);
            assert_eq!(&spec, scenario.spec(), "{name}");
            assert_eq!(again.objective(), scenario.objective(), "{name}");
            assert_eq!(again.limits(), scenario.limits(), "{name}");
            assert_eq!(again.strategy().name(), scenario.strategy().name());
            assert_eq!(
                rollproof::internals::config::resolved(&again.strategy().values).len(),
                again.strategy().entry.entry.settings.len()
            );
            assert!(!resolved(&again).contains("  # default"), "{name}: a resolved scenario has no defaults");
            let third =
                parse("resolved.toml", resolved(&again), &[], None).expect("the resolved scenario parses again");
            assert_eq!((resolved(&third), &third.hash), (resolved(&again), &again.hash));
        }
    }

    #[test]
    fn schema_accepts_every_builtin_scenario_and_its_resolved_form() {
        let schema = schema();
        for name in scenario_names() {
            let text = std::fs::read_to_string(common::path(name)).expect("the scenario is readable");
            assert_eq!(mismatch(&schema, &schema, &toml_text_to_json(&text)), None, "{name}");
            assert_eq!(
                mismatch(&schema, &schema, &toml_text_to_json(resolved(&common::load(name, &[])))),
                None,
                "{name}, resolved"
            );
        }
    }
}
