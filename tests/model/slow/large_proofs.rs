//! Proofs of clusters with many workloads: their shortcuts, the merging of flaws, and the risk budget.

use std::fmt::Write;

use rollproof::internals::SearchOptions;
use rollproof::internals::prove::{FaultScreening, prove_screened};
use rollproof::{CertificateFile, Proof, ProveOptions, Scenario, Verdict, to_json};

use crate::common::{exec_options, parse, prove, run, scaled};

const POOLS: [&str; 3] = ["a", "b", "c"];

/// Even the smaller number makes runs so long that the search for faults is a large one.
fn workload_count() -> u32 {
    scaled(14, 20)
}

fn sound_cluster(overrides: &[&str]) -> Scenario {
    cluster(workload_count(), &POOLS, overrides)
}

/// A sound cluster for a test that needs no shortcut. It has at least the workload `w0`.
fn any_cluster(overrides: &[&str]) -> Scenario {
    cluster(scaled(1, 20), scaled(&["a"], &POOLS), overrides)
}

/// An EKS cluster whose workloads all follow good practice. Each odd one is called by the one before it.
fn cluster(workloads: u32, pools: &[&str], overrides: &[&str]) -> Scenario {
    let mut text = "schema = 1\nname = 'sound'\n[strategy]\nname = 'eks-managed'\n[cluster]\n\
                    version = { from = '1.33.4', to = '1.34.2' }\ncontrol_plane.hidden = true\n\
                    [[node_pool]]\nname = 'clients'\ncount = 1\nupgrade = false\nruns_apps = false\n"
        .to_owned();
    for pool in pools {
        let _ = write!(text, "[[node_pool]]\nname = '{pool}'\ncount = 3\nzones = 3\ncpu = 8000\n");
    }
    for app in 0..workloads {
        let from = if app % 2 == 1 { format!("app:w{}", app - 1) } else { "pool:clients".to_owned() };
        let _ = write!(
            text,
            "[app.w{app}]\nreplicas = 4\ncpu = 100\nmemory = 100\nreadiness = {{ period = '5s' }}\npre_stop = '60s'\n\
             grace = '90s'\nspread = 'hosts'\npdb = {{ max_unavailable = 1 }}\n\
             traffic.users = {{ from = '{from}', rps = 10 }}\n"
        );
    }
    parse("sound.toml", &text, overrides)
}

fn options(kind: &str) -> ProveOptions {
    ProveOptions::default()
        .kinds(&[kind])
        .expect("the kind exists")
        .bound(scaled(0.3, 0.05))
        .seeds(200)
        .static_checks(false)
}

fn proof(scenario: &Scenario, kind: &str, jobs: usize) -> Proof {
    prove(scenario, &options(kind), &mut exec_options(jobs)).unwrap_or_else(|failed| panic!("{failed}"))
}

/// Stops at the first flaw, and so does not minimize it or test its fix.
fn quick_verdict(scenario: &Scenario, kind: &str) -> Verdict {
    let search = SearchOptions { fail_fast: true, ..SearchOptions::default() };
    prove_screened(scenario, &options(kind), search, FaultScreening::Disabled, None, &mut exec_options(2))
        .expect("the proof runs")
        .verdict
}

/// Measured with kube-proxy 1.34.3: after a cut of 120 s, it had the missed endpoints within 0.1 to 6.3 s.
#[test]
fn kube_proxy_catches_up_within_seconds_after_its_link_is_restored() {
    let cut = "fault=[{kind='node-link-cut',target='clients-1',at='a-1:draining'}]";
    for seed in 1..=4 {
        let at_risk = run(&sound_cluster(&[cut]), seed).requests.exposed_s;
        assert!((120.0..132.0).contains(&at_risk), "seed {seed}: {at_risk} s");
    }
}

#[test]
fn a_cut_link_is_no_flaw_of_a_sound_cluster() {
    let proof = proof(&sound_cluster(&[]), "node-link-cut", 2);
    assert_eq!(proof.verdict, Verdict::Holds, "{:#?}", proof.risks.flaws);
    assert!(proof.levels[1].reduced && proof.stages[2].tally.stopped_early > 0, "the search is a large one");
}

#[test]
fn weak_workloads_among_sound_ones_are_named_and_share_one_tested_fix() {
    let scenario = sound_cluster(&["app.w7.replicas=2", "app.w12.replicas=2"]);
    let found = proof(&scenario, "pod-crash", 2);
    let flaws = &found.risks.flaws;
    let mut ids = flaws.iter().map(|flaw| &*flaw.id).filter(|id| id.starts_with("total-outage")).collect::<Vec<_>>();
    ids.sort_unstable();
    assert_eq!((found.verdict, ids), (Verdict::Refuted, vec!["total-outage/w12", "total-outage/w7"]));
    assert_eq!((&flaws[0].group, &flaws[1].group), (&Some(flaws[0].id.clone()), &Some(flaws[0].id.clone())));
    assert_eq!(flaws[0].worst.faults.len(), 1, "a shared run reports nothing");
    let fix = flaws[0].fix.as_ref().unwrap();
    let has = |change: &str| fix.set.iter().any(|it| it == change);
    assert!(fix.tested && has("app.w7.replicas=3") && has("app.w12.replicas=3"), "{fix:?}");
    let text = rollproof::internals::prove_text::render(&found, &rollproof::internals::Style::default());
    assert_eq!(text.matches("a total outage after one fault").count(), 1, "{text}");
    assert!(text.contains("2 workloads have") && text.contains("w12 and w7"), "{text}");
    assert_eq!(to_json(&found), to_json(&proof(&scenario, "pod-crash", 1)));
}

#[test]
fn a_risk_budget_accepts_flaws_only_if_their_upper_limit_is_below_it() {
    let with = |budget: &[&str]| {
        let scenario = any_cluster(&[&["app.w0.replicas=2"], budget].concat());
        (proof(&scenario, "pod-crash", 2), scenario)
    };
    let (loose, scenario) = with(&["objective.max_chance=0.05"]);
    let budget = loose.risks.budget.unwrap();
    assert_eq!((loose.verdict, loose.levels[1].verdict), (Verdict::Holds, Some(Verdict::Holds)));
    assert!(budget.accepted && budget.spent.unwrap().chance_interval[1] < 0.05, "{budget:?}");
    assert!(!loose.risks.flaws.is_empty() && loose.counterexample.is_none());
    let stored = CertificateFile::new(&scenario, &options("pod-crash"), &loose);
    assert_eq!(Scenario::from_toml(&stored.scenario).unwrap().hash, scenario.hash, "the certificate has the budget");

    for tight in [&["objective.max_chance=0.000001"][..], &["objective.max_chance=0.05", "objective.mtbf='1m'"]] {
        let (proof, _) = with(tight);
        assert_eq!((proof.verdict, proof.risks.budget.unwrap().accepted), (Verdict::Refuted, false), "{tight:?}");
    }
}

#[test]
fn a_risk_budget_never_accepts_a_failure_without_faults() {
    let scenario = sound_cluster(&["app.w7.pre_stop='0s'", "objective.max_chance=0.9"]);
    let proof = proof(&scenario, "pod-crash", 2);
    assert_eq!((proof.verdict, proof.risks.budget), (Verdict::Refuted, None));
}

#[test]
fn a_flaw_that_depends_on_the_placement_is_found_although_the_enumerated_seed_lacks_it() {
    let with = |app: u32| {
        let keys = ["replicas=3", "pdb.max_unavailable=2", "spread='none'", "readiness.initial_delay='200s'"];
        sound_cluster(&keys.map(|key| format!("app.w{app}.{key}")).each_ref().map(String::as_str))
    };
    let is_lucky = |app: &u32| run(&with(*app), 1).pods.min_ready[&format!("w{app}")] > 1;
    let app = (0..workload_count()).find(is_lucky).expect("some workload keeps two pods with seed 1");
    let found = proof(&with(app), "pod-crash", 2);
    let flaw = found.risks.flaws.iter().find(|flaw| flaw.id == format!("total-outage/w{app}"));
    assert!(flaw.is_some_and(|flaw| flaw.worst.seed > 1), "{:#?}", found.risks.flaws);
    assert!(found.batches.iter().any(|(name, tally)| name == "low-points" && tally.refuted > 0));
}

#[test]
fn a_flaw_that_depends_on_the_drain_order_is_found_whichever_node_the_enumerated_seed_drains_first() {
    for pods in ["['a', 'a', 'b']", "['b', 'b', 'a']"] {
        let text = format!(
            "schema = 1\nstrategy.name = 'eks-managed'\n[cluster]\nversion = {{ from = '1.33.4', to = '1.34.2' }}\n\
             control_plane.hidden = true\n[[node_pool]]\nname = 'workers'\ncount = 2\n\
             nodes = [{{ name = 'a' }}, {{ name = 'b' }}]\n\
             [[node_pool]]\nname = 'spare'\ncount = 3\nupgrade = false\n\
             [[node_pool]]\nname = 'clients'\ncount = 1\nupgrade = false\nruns_apps = false\n\
             [app.web]\nreplicas = 3\npods = {pods}\nreadiness = {{ period = '5s', initial_delay = '120s' }}\n\
             pre_stop = '60s'\ngrace = '90s'\npdb = {{ max_unavailable = 1 }}\n\
             traffic.users = {{ from = 'pool:clients', rps = 10 }}\n"
        );
        let question = options("node-power-off").bound(0.5);
        let found = prove(&parse("order.toml", &text, &[]), &question, &mut exec_options(2)).unwrap();
        assert!(found.risks.flaws.iter().any(|flaw| flaw.id == "total-outage/web"), "{pods}: {:#?}", found.risks.flaws);
    }
}

#[test]
fn a_flaw_that_depends_on_the_order_of_the_pools_is_found_and_names_that_condition() {
    let text = "schema = 1\nstrategy.name = 'eks-managed'\n\
        cluster = { version = { from = '1.33.4', to = '1.34.2' }, control_plane.hidden = true }\n\
        node_pool = [{ name = 'first', count = 1, nodes = [{ name = 'a' }] }, \
            { name = 'second', count = 1, nodes = [{ name = 'b' }] }, { name = 'spare', count = 3, upgrade = false }, \
            { name = 'clients', count = 1, upgrade = false, runs_apps = false }]\n\
        [app.web]\nreplicas = 3\npods = ['a', 'a', 'b']\nreadiness = { period = '5s', initial_delay = '120s' }\n\
        pre_stop = '60s'\ngrace = '90s'\npdb = { max_unavailable = 1 }\n\
        traffic.users = { from = 'pool:clients', rps = 10 }\n";
    let outages = |overrides: &[&str]| {
        let question = options("node-power-off").bound(0.5);
        let found = prove(&parse("order.toml", text, overrides), &question, &mut exec_options(2)).unwrap();
        let outages = found.risks.flaws.into_iter().filter(|flaw| flaw.id == "total-outage/web");
        outages.map(|flaw| flaw.worst.overrides).collect::<Vec<_>>()
    };
    assert_eq!(outages(&[]), [["cluster.reverse_order=true"]]);
    assert!(outages(&["cluster.reverse_order=false"]).is_empty());
}

#[test]
fn a_flaw_that_needs_packed_replicas_says_so_and_has_a_counterexample_and_a_tested_fix() {
    let keys = ["app.w4.pdb.max_unavailable=3", "app.w4.spread='none'"];
    // With fewer workloads, the flaw also shows without packing.
    let found = proof(&cluster(20, &POOLS, &keys), "pod-crash", 2);
    let [flaw] = &found.risks.flaws[..] else { panic!("{:#?}", found.risks.flaws) };
    assert_eq!(flaw.title, "workload w4 has a total outage after one fault, if replicas share a node");
    assert_eq!(flaw.worst.overrides, ["cluster.placement=packed"]);
    assert!(flaw.window_s.is_some_and(|window| window > 1.0), "{flaw:#?}");
    let fix = flaw.fix.as_ref().unwrap();
    assert!(fix.tested && fix.description.starts_with("maxUnavailable: 1"), "{fix:?}");
    let example = found.counterexample.unwrap();
    assert_eq!(run(&parse("example.toml", &example.scenario, &[]), example.seed).verdict, Verdict::Refuted);

    let stated = [&keys[..], &["cluster.placement='scheduler'"]].concat();
    let verdict = |order: &[&str]| quick_verdict(&cluster(20, &POOLS, &[&stated, order].concat()), "pod-crash");
    assert_eq!(verdict(&["cluster.shuffle_order=false"]), Verdict::Holds);
    assert_eq!(verdict(&[]), Verdict::Refuted, "some orders of the drains gather the replicas too");
}

#[test]
fn a_proof_says_so_if_a_limit_on_lost_requests_leaves_those_under_faults_unjudged() {
    let text = |overrides: &[&str]| {
        let found = proof(&any_cluster(overrides), "orchestrator-crash", 2);
        rollproof::internals::prove_text::render(&found, &rollproof::internals::Style::default())
    };
    assert!(text(&["objective.max_lost=10"]).contains("requests are not judged under faults"));
    assert!(!text(&[]).contains("requests are not judged under faults"));
}

#[test]
fn a_fix_names_the_ingress_controller_if_that_is_what_must_change() {
    let ingress = "app.edge={replicas=2,router='nginx',pdb={max_unavailable=1},readiness={period='5s'},\
                   pre_stop='60s',grace='90s',spread='hosts'}";
    let found = proof(&any_cluster(&[ingress, "app.w0.traffic.users.via='edge'"]), "pod-crash", 2);
    let flaw = found.risks.flaws.iter().find(|flaw| flaw.id == "total-outage/w0");
    let fix = flaw.and_then(|flaw| flaw.fix.as_ref());
    assert!(fix.is_some_and(|fix| fix.description.ends_with(" for workload edge")), "{:#?}", found.risks.flaws);
}

#[test]
fn the_counterexample_of_many_workloads_takes_few_runs_and_still_replays() {
    let scenario = cluster(120, &POOLS, &["app.*.cpu=10", "app.*.memory=10", "app.w7.pdb={ min_available = 4 }"]);
    let found = proof(&scenario, "pod-crash", 2).counterexample.expect("the PDB blocks the upgrade");
    assert!(found.tries < 120, "{} runs", found.tries);
    let smaller = parse("counterexample.toml", &found.scenario, &[]);
    assert!(smaller.run(found.seed).is_ok_and(|outcome| outcome.digest == found.digest));
    assert!(found.scenario.matches("\nreplicas").count() < 30, "{}", found.scenario);
}
