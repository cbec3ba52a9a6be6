//! A run goes on after its upgrade for as long as a fault does harm.

use rollproof::{Outcome, Verdict};

use crate::common::{assert_contains, load, parse, run};

/// The first of two sites has etcd's majority. kubeadm gives up when it fails.
fn site_outage(lasting: &str, more: &[&str]) -> Outcome {
    let text = format!(
        "schema = 1\nstrategy.name = 'kubeadm'\nnode_pool = [{{ name = 'workers', count = 4, zones = 2 }}]\n\
         cluster = {{ version = {{ from = '1.35.4', to = '1.36.2' }}, control_plane.zones = 2 }}\n\
         objective = {{ max_api_gap = '20m', quorum_breaks = 1, completion = 'may-stop-safely' }}\n\
         fault = [{{ kind = 'zone-outage', target = 'zone-1', at = '50%', lasting = '{lasting}' }}]\n"
    );
    run(&parse("sites.toml", &text, more), 1)
}

#[test]
fn an_outage_counts_until_its_fault_has_ended() {
    assert_eq!(site_outage("2m", &[]).verdict, Verdict::Holds);
    let long = site_outage("30m", &[]);
    assert!(long.verdict == Verdict::Refuted && long.api.longest_gap_s >= 1800.0, "{:?}", long.api);
}

#[test]
fn an_api_outage_that_never_ends_exceeds_its_limit() {
    assert_eq!(site_outage("never", &[]).verdict, Verdict::Refuted);
}

#[test]
fn harm_at_the_time_limit_leaves_the_run_undecided() {
    let outcome = site_outage("3h", &["limits.horizon=2h", "objective.max_api_gap=any"]);
    assert_eq!(outcome.verdict, Verdict::Undecided);
    assert_contains(&outcome.reasons[0].message, "at least");
}

#[test]
fn a_harmless_fault_neither_leaves_a_run_undecided_nor_dilutes_its_losses() {
    let plain = run(&load("no-prestop", &[]), 2);
    let with = |lasting: &str, factor: f64| {
        let at = plain.sim_seconds as u64 - 10;
        let fault = format!("fault=[{{ kind = 'registry-down', at = '{at}s', lasting = '{lasting}' }}]");
        let percent = factor * 100.0 * plain.requests.lost as f64 / plain.requests.sent as f64;
        run(&load("no-prestop", &[&fault, &format!("objective.max_lost={percent:.4}%")]), 2).verdict
    };
    assert_eq!(with("100h", 2.0), Verdict::Holds);
    assert_eq!(with("10h", 0.5), Verdict::Refuted);
}

#[test]
fn clients_at_risk_beyond_the_time_limit_leave_the_run_undecided() {
    let fault = "fault=[{ kind = 'node-flapping', target = 'host-of:web-0', at = '100%', lasting = '100h' }]";
    let overrides = [fault, "objective.max_lost=any", "objective.max_exposed=1h"];
    assert_eq!(run(&load("no-prestop", &overrides), 1).verdict, Verdict::Undecided);
}

#[test]
fn waiting_for_an_invariant_at_the_end_does_not_dilute_losses() {
    let slow = "app.slow={ replicas = 8, cpu = 10, memory = 10, start_up = '8m', readiness.period = '5s' }";
    let base = ["strategy={ name = 'kubeadm' }", slow, "app.slow.pdb.max_unavailable=1"];
    let plain = run(&load("no-prestop", &base), 2);
    let percent = 100.0 * plain.requests.lost as f64 / plain.requests.sent as f64;
    let just_below = format!("objective.max_lost={:.4}%", 0.97 * percent);
    let at_end = "invariant.end={ measure = 'unready-nodes', max = 0, when = 'at-end' }";
    let waited = run(&load("no-prestop", &[&base[..], &[&just_below, at_end]].concat()), 2);
    assert!(waited.requests.sent * 100 > plain.requests.sent * 105);
    assert_eq!(waited.verdict, Verdict::Refuted);
}

#[test]
fn a_permanent_fault_that_keeps_using_up_a_limit_does_not_hold() {
    let verdict = |kind: &str, limit: &str, more: &[&str]| {
        let fault = format!("fault=[{{ kind = '{kind}', target = 'host-of:web-0', at = '100%', lasting = 'never' }}]");
        let limit = format!("objective.max_exposed={limit}");
        let overrides = [&[fault.as_str(), "objective.max_lost=any", limit.as_str()][..], more].concat();
        run(&load("no-prestop", &overrides), 1).verdict
    };
    assert_eq!(verdict("node-flapping", "1h", &[]), Verdict::Undecided);
    assert_eq!(verdict("node-flapping", "any", &[]), Verdict::Holds);
    // A node that stays cut off fails the last validation of kOps, but its harm to clients ends.
    assert_eq!(verdict("node-link-cut", "1h", &[]), Verdict::Refuted);
    assert_eq!(verdict("node-link-cut", "1h", &["objective.completion=may-stop-safely"]), Verdict::Holds);
}

#[test]
fn an_api_that_rejects_writes_is_degraded() {
    let verdict = |lasting: &str| {
        let fault = format!("fault=[{{ kind = 'etcd-no-space', at = '100%', lasting = '{lasting}' }}]");
        let objective = "objective={ max_lost = 'any', max_api_degraded = '1h', completion = 'may-stop-safely' }";
        run(&load("no-prestop", &[&fault, objective]), 1).verdict
    };
    assert_eq!(verdict("1m"), Verdict::Holds);
    assert_eq!(verdict("2h"), Verdict::Refuted);
    assert_ne!(verdict("never"), Verdict::Holds);
}

/// One pod fits on each node, so the last ones return minutes after the tool has ended.
fn tight_database(overrides: &[&str]) -> Outcome {
    let text = "schema = 1\ncluster.version = { from = '1.34.4', to = '1.35.2' }\n\
        strategy = { name = 'gke-surge', max_surge = 2 }\nnode_pool = [{ name = 'workers', count = 6, cpu = '3900m', stop_delay = '0s' }]\n\
        [app.db]\nkind = 'StatefulSet'\nreplicas = 6\ncpu = '2500m'\nspread = 'zones'\nvolume = {}\nstart_up = '30s'\n\
        readiness.period = '5s'\npre_stop = '10s'\non_sigterm = 'drain'\n";
    run(&parse("tight.toml", text, overrides), 1)
}

const ZONE_QUORUM: &str = "app.db.replication={ quorum = 'majority', failure_domain = 'zone' }";

#[test]
fn pods_that_return_after_the_tail_count_against_the_maximum_duration() {
    let early = tight_database(&[]).upgrade.seconds;
    let whole = tight_database(&["limits.tail=2h"]).upgrade.seconds;
    assert!(whole > early + 120.0, "{early} and {whole} s");
    let limited = tight_database(&[&format!("objective.max_duration={}s", early as u64 + 60)]);
    assert_eq!((limited.verdict, limited.upgrade.seconds), (Verdict::Refuted, whole));
}

#[test]
fn a_tolerated_loss_of_quorum_is_followed_to_its_end() {
    let lost_for = |tail: &str| {
        let outcome = tight_database(&[ZONE_QUORUM, "objective.quorum_breaks=1", tail]);
        assert_eq!(outcome.verdict, Verdict::Holds);
        outcome.applications["db"].quorum_lost_s
    };
    assert_eq!(lost_for("limits.tail=1m"), lost_for("limits.tail=2h"));
}

#[test]
fn a_quorum_that_never_returns_is_not_tolerated() {
    let zones = ["zone-1", "zone-2"]
        .map(|zone| format!("{{ kind = 'zone-outage', target = '{zone}', at = '100%', lasting = 'never' }}"));
    let faults = format!("fault=[{}]", zones.join(", "));
    let objective = "objective={ quorum_breaks = 3, laws = ['app-quorum'] }";
    let outcome = tight_database(&[ZONE_QUORUM, "app.db.cpu=100m", objective, &faults]);
    assert_eq!(outcome.verdict, Verdict::Refuted);
    assert_contains(&outcome.reasons[0].message, "did not regain it");
}

/// The leader is on the last node that is drained, in some seeds.
fn slow_failover(overrides: &[&str], seed: u64) -> Outcome {
    let text = "schema = 1\ncluster.version = { from = '1.34.4', to = '1.35.2' }\nstrategy.name = 'gke-surge'\n\
        node_pool = [{ name = 'workers', count = 3 }, { name = 'clients', count = 1, upgrade = false, runs_apps = false }]\n\
        [app.db]\nkind = 'StatefulSet'\nreplicas = 3\nspread = 'hosts'\npre_stop = '10s'\n\
        replication = { leader = true, failover_time = '3m' }\ntraffic.users = { from = 'pool:clients' }\n";
    run(&parse("failover.toml", text, overrides), seed)
}

#[test]
fn a_failover_that_outlasts_the_tail_counts_in_full() {
    let budget = "objective.max_lost=100000";
    let mut cut_short = 0;
    for seed in 1..=8 {
        let whole = slow_failover(&[budget, "limits.tail=1h"], seed).requests.exposed_s;
        assert_eq!(slow_failover(&[budget], seed).requests.exposed_s, whole, "seed {seed}");
        cut_short += u32::from(slow_failover(&[], seed).requests.exposed_s < whole);
    }
    assert!(cut_short > 0, "no seed tests anything");
}

#[test]
fn pods_that_start_one_after_another_are_all_awaited() {
    let slow = ["app.db.cpu=100m", "app.db.volume=none", "app.db.start_up=25m", "objective.max_duration=20h"];
    let duration = |tail: &str| tight_database(&[&slow[..], &[tail]].concat()).upgrade.seconds;
    assert_eq!(duration("limits.tail=1m"), duration("limits.tail=8h"));
}

#[test]
fn an_election_that_outlasts_the_tail_counts_against_an_invariant() {
    let limit = "invariant.calm={ measure = 'leader-changes', of = 'db', max = 100 }";
    for seed in 1..=8 {
        let changes = |tail: &str| slow_failover(&[limit, tail], seed).invariants[0].worst;
        assert_eq!(changes("limits.tail=1m"), changes("limits.tail=1h"), "seed {seed}");
    }
}
