//! With a few seeds, the simulation of each publicly documented incident or measurement matches its source.

use rollproof::fidelity::public::{Judged, PUBLIC, PublicCase};

fn case(name: &str) -> &'static PublicCase {
    PUBLIC.iter().find(|case| case.name == name).unwrap_or_else(|| panic!("no case is called {name}"))
}

fn judged(name: &str, seeds: u64) -> Judged {
    match case(name).run(seeds) {
        Ok(judged) => judged,
        Err(error) => panic!("{name}: {error}"),
    }
}

#[track_caller]
fn assert_fits(name: &str, seeds: u64) {
    let Judged { simulated, fits, why } = judged(name, seeds);
    assert!(fits, "{name}: {simulated}; asked: {why}");
}

#[test]
fn a_lost_node_with_the_old_eviction_is_out_for_five_minutes_from_its_last_heartbeat() {
    assert_fits("node-loss-timeout", 6);
}

#[test]
fn a_lost_node_with_taints_is_out_for_grace_and_toleration() {
    assert_fits("node-loss-taint", 6);
    assert_fits("node-loss-taint-1.32", 6);
}

#[test]
fn a_process_that_ignores_sigterm_keeps_its_pod_out_for_the_whole_grace() {
    assert_fits("sigterm-ignored", 6);
}

#[test]
fn an_abrupt_exit_resets_about_the_connections_that_the_pod_had() {
    assert_fits("keep-alive-exit", 4);
}

#[test]
fn endpoint_lag_costs_a_quarter_of_a_percent_and_a_longer_hook_saves_all() {
    assert_fits("endpoint-lag", 4);
}

#[test]
fn a_grace_shorter_than_the_hook_costs_requests_and_a_longer_one_none() {
    assert_fits("prestop-grace", 8);
}

#[test]
fn a_third_of_the_workers_hang_on_a_dead_master_for_a_quarter_of_an_hour() {
    assert_fits("pinned-master", 6);
}

#[test]
fn cordons_of_all_ingress_nodes_end_service_up_to_1_18_and_do_nothing_from_1_19() {
    assert_fits("cordon-ingress", 3);
}

#[test]
fn each_clouds_load_balancer_sends_to_what_has_gone_for_as_long_as_was_seen() {
    for name in ["alb-restart", "nlb-restart", "google-http-restart", "google-local", "azure-local"] {
        assert_fits(name, 4);
    }
}

#[test]
fn drains_of_all_nodes_at_once_stall_and_the_budget_is_named() {
    assert_fits("drain-deadlock", 3);
}

#[test]
fn drains_cost_what_the_table_says() {
    assert_fits("drain-one-replica", 8);
    assert_fits("drain-prestop", 8);
}

#[test]
fn nodes_flap_in_a_cut_only_if_the_controller_manager_outlives_it_and_the_grace_is_short() {
    assert_fits("etcd-cut-long-lease", 4);
    assert_fits("etcd-cut-default-lease", 4);
    assert_fits("client-cut", 4);
}

/// A known difference: kube-proxy updates faster in the model than in the source, for an unknown reason.
#[test]
fn a_drain_without_a_hook_loses_requests_while_endpoints_propagate() {
    let judged = judged("drain-no-prestop", 8);
    assert!(judged.fits, "{}", judged.simulated);
}
