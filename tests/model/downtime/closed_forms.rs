//! Downtime in cases whose value is known.

use rollproof::Outcome;
use rollproof::internals::Fact;

use super::{CART, WEB, cluster, downtime, open_ids, search};
use crate::common::{event_times, fault_toml, run, run_traced};

/// No upgrade, so that only the deleted pod does harm.
const AT_REST: [&str; 2] = ["strategy={name='none'}", "limits.horizon='10m'"];

fn assert_close(seconds: f64, expected: f64) {
    assert!((seconds / expected - 1.0).abs() < 0.02, "{seconds} s of downtime, but {expected} s expected");
}

fn of_users(outcome: &Outcome, workload: &str) -> f64 {
    outcome.requests.downtime_s[&format!("{workload}/users")]
}

fn deletion(workload: &str) -> String {
    fault_toml("pod-delete", &format!("at = '1m'\ntarget = '{workload}-0'"))
}

#[test]
fn a_client_whose_only_pod_is_away_has_that_time_as_its_downtime() {
    let variants: [&[&str]; 5] = [
        &[],
        &["app.cart.traffic.users.rps=0.05"],
        &["app.cart.traffic.users.steps=[{at='80s',rps=1000}]"],
        &["app.cart.traffic.users.connections='kept-alive'"],
        &["app.cart.concurrency=4", "app.cart.traffic.users.rps=2"],
    ];
    for overrides in variants {
        let overrides = [&AT_REST[..], &["app.cart.start_up='90s'"], overrides].concat();
        let (outcome, trace) = run_traced(&cluster(&[CART, &deletion("cart")].concat(), &overrides), 1);
        let left = event_times(&trace, |fact| matches!(fact, Fact::PodDeleting { .. }))[0];
        let back = event_times(&trace, |fact| matches!(fact, Fact::PodReady { ready: true, .. }))[0];
        assert_close(of_users(&outcome, "cart"), back - left);
    }
}

#[test]
fn failing_a_twentieth_of_the_requests_for_100_s_is_5_s() {
    // Without a probe, the new pod gets its share of the requests while it starts.
    let web = "[app.web]\nreplicas = 20\ncpu = '10m'\npre_stop = '5s'\nstart_up = '100s'\nimage_pull = '0s'\n\
               readiness = 'none'\ntraffic.users = { from = 'pool:clients', rps = 10 }\n";
    let outcome = run(&cluster(&[web, &deletion("web")].concat(), &AT_REST), 1);
    assert!(outcome.requests.exposed_s > 98.0);
    assert_close(of_users(&outcome, "web"), 5.0);
}

#[test]
fn time_in_which_a_client_sends_nothing_adds_no_downtime() {
    let pause = "app.cart.traffic.users.steps=[{at='70s',rps=0},{at='120s',rps=10}]";
    let tables = [CART, &deletion("cart")].concat();
    let slow = [&AT_REST[..], &["app.cart.start_up='90s'"]].concat();
    let whole = of_users(&run(&cluster(&tables, &slow), 1), "cart");
    let paused = of_users(&run(&cluster(&tables, &[&slow[..], &[pause]].concat()), 1), "cart");
    assert_close(paused, whole - 50.0);
}

#[test]
fn a_node_that_reuses_the_ports_of_black_holed_connections_has_more_downtime() {
    let at = |rate: u32| of_users(&run(&cluster(WEB, &[&format!("app.web.traffic.users.rps={rate}")]), 1), "web");
    assert_close(at(20), at(2));
    assert!(at(1000) > 2.0 * at(20));
}

#[test]
fn downtime_times_the_rate_is_the_expected_loss() {
    let retrying = ["app.cart.traffic.users.retries=2", "app.web.traffic.users.connections='kept-alive'"];
    for overrides in [&[][..], &retrying] {
        let outcome = run(&cluster(&[WEB, CART].concat(), overrides), 3);
        for (workload, rate) in [("web", 100.0), ("cart", 10.0)] {
            assert_close(of_users(&outcome, workload) * rate, outcome.requests.by_app[workload].expected_lost);
        }
    }
}

#[test]
fn a_workload_has_the_downtime_of_its_worst_clients_and_none_without_clients() {
    let retrying = "traffic.patient = { from = 'pool:clients', rps = 10, retries = 3, retry_backoff = '4s' }\n";
    let outcome = cluster(&[CART, retrying, "[app.idle]\nreplicas = 2\n"].concat(), &[]).run(1).expect("the run ends");
    let by_client = &outcome.requests.downtime_s;
    assert!(by_client["cart/patient"] < by_client["cart/users"]);
    assert_close(downtime(&outcome, "cart").worst, by_client["cart/users"]);
    assert_eq!(outcome.workload("idle").expect("it is listed").downtime_s, None);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn ten_times_the_load_leaves_the_downtime_of_new_connections() {
        let tables = [WEB, CART].concat();
        let usual = search(&tables, &["app.*.traffic.users.rps=2"]);
        let loaded = search(&tables, &["app.*.traffic.users.rps=20"]);
        for workload in ["web", "cart"] {
            assert_close(downtime(&loaded, workload).usual, downtime(&usual, workload).usual);
            assert_close(downtime(&loaded, workload).worst, downtime(&usual, workload).worst);
        }
    }

    #[test]
    fn behind_a_blocker_the_figures_are_those_of_the_whole_upgrade() {
        let blocker = "[app.stuck]\nreplicas = 3\nspread = 'hosts'\npdb.min_available = 3\n";
        let blocked = search(&[CART, blocker].concat(), &[]);
        assert_eq!(open_ids(&blocked), ["blocks:stuck", "outage:cart"]);
        assert!(downtime(&blocked, "cart").usual > 20.0);
        assert_eq!(blocked.findings[0].downtime_s, None);
        assert_eq!(blocked.findings[1].downtime_s, Some(downtime(&blocked, "cart").worst));
    }
}
