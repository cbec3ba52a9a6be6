//! Checks that counting requests per time interval gives the same losses as simulating each request.

use super::harness::{Harness, spec_with_sigterm_behavior, use_keep_alive};
use crate::base::Span;
use crate::base::effort::scaled;
use crate::engine::dist::Dist;
use crate::world::ids::AppId;
use crate::world::messages::fact::LossCause;
use crate::world::spec::Spec;
use crate::world::spec::app::OnSigterm;
use crate::world::spec::traffic::{Arrivals, ClientGroupSpec, Connections, RequestModel};
use crate::world::testkit::at_ms;

/// When the pod is deleted. The requests before that only open connections, and each of them costs an event.
const DELETION_MS: u64 = 500;

/// Returns the mean and variance, over `seeds`, of refused, reset, black-holed and sent requests.
fn request_count_means_and_variances(spec: &Spec, seeds: std::ops::Range<u32>) -> [(f64, f64); 4] {
    let mut sums = [(0.0, 0.0); 4];
    let count = f64::from(seeds.end - seeds.start);
    for seed in seeds {
        let mut harness = Harness::new(spec.clone(), u64::from(seed), 4);
        harness.call_traffic_at(DELETION_MS - 40, |traffic, ctx| {
            traffic.processors_work(at_ms(DELETION_MS + 300), ctx);
        });
        harness.delete_first_pod_at(DELETION_MS, 400);
        let ledger = harness.finish_run_at(DELETION_MS + 2_000);
        let lost = [LossCause::Refused, LossCause::Reset, LossCause::BlackHole].map(|loss| ledger.lost_by(loss));
        for (sum, value) in sums.iter_mut().zip([lost[0], lost[1], lost[2], ledger.sent]) {
            let value = value as f64;
            *sum = (sum.0 + value, sum.1 + value * value);
        }
    }
    sums.map(|(sum, squares)| (sum / count, (squares - sum * sum / count) / (count - 1.0)))
}

fn assert_request_modes_match_mean_and_var(customize: impl Fn(&mut Spec, &mut ClientGroupSpec)) {
    assert_simulation_modes_agree(true, customize);
}

/// Asserts that counting requests per interval and simulating each one give the same mean request counts. Variances are
/// not compared, because per-interval counting overstates them in these cases. It treats evenly spaced send times as
/// independent, and it ignores that a busy pooled connection carries one request at a time.
fn assert_request_modes_match_in_mean(change: impl Fn(&mut Spec, &mut ClientGroupSpec)) {
    assert_simulation_modes_agree(false, change);
}

fn assert_simulation_modes_agree(compare_variances: bool, change: impl Fn(&mut Spec, &mut ClientGroupSpec)) {
    let spec = |settling| {
        spec_with_sigterm_behavior(OnSigterm::Exit, 400, |spec, group| {
            group.settling = settling;
            change(spec, group);
        })
    };
    let seeds = scaled(80, 300);
    let counts = request_count_means_and_variances(&spec(RequestModel::Interval), 0..seeds);
    let calls = request_count_means_and_variances(&spec(RequestModel::PerRequest), seeds..2 * seeds);
    for (index, (counted, simulated)) in counts.into_iter().zip(calls).enumerate() {
        let error = libm::sqrt((counted.1 + simulated.1) / f64::from(seeds));
        let z_score = (counted.0 - simulated.0) / error.max(1e-9);
        // Counting requests per time interval and simulating each one may give means that differ by 3.5 standard
        // errors. With 24 such comparisons, one test run in 90 fails by chance.
        assert!(z_score.abs() < 3.5, "means of {index}: {counted:?} against {simulated:?}, z = {z_score}");
        if !compare_variances {
            continue;
        }
        // Compare the variances from counting requests per time interval and from simulating each one, by their ratio.
        // For n Poisson counts, a sample variance has a relative variance of (1/mean + 2)/(n-1). The tolerance doubles
        // that for heavier tails.
        let variance_ratio = counted.1.max(0.05) / simulated.1.max(0.05);
        let of_one = |mean: f64| 1.0 / mean.max(0.05) + 2.0;
        let tolerance = 3.5 * libm::sqrt(2.0 * (of_one(counted.0) + of_one(simulated.0)) / f64::from(seeds));
        assert!(
            (libm::log(variance_ratio)).abs() < tolerance,
            "variances of {index}: {counted:?} against {simulated:?}"
        );
    }
}

#[test]
fn interval_and_per_request_modes_agree_for_new_connections() {
    assert_request_modes_match_mean_and_var(|spec, _| {
        spec.apps[AppId(0)].latency = Dist::Exponential { base: Span::ZERO, mean: Span::millis(20) }
    });
}

fn use_unbounded_pool(spec: &mut Spec, group: &mut ClientGroupSpec) {
    spec.apps[AppId(0)].latency = Dist::Exponential { base: Span::ZERO, mean: Span::millis(10) };
    group.connections = Connections::LastUsed;
    group.idempotent = false;
}

#[test]
fn interval_and_per_request_modes_agree_for_unbounded_pools() {
    assert_request_modes_match_mean_and_var(use_unbounded_pool);
}

/// The mean number of requests that are refused after one of two pods has closed its half of an unbounded pool.
fn refusals_while_a_pool_refills(mode: RequestModel) -> f64 {
    const SEEDS: u32 = 1_000;
    let spec = spec_with_sigterm_behavior(OnSigterm::Exit, 200, |spec, group| {
        use_unbounded_pool(spec, group);
        group.settling = mode;
    });
    let mut refused = 0;
    for seed in 0..SEEDS {
        let mut harness = Harness::new(spec.clone(), u64::from(seed), 2);
        harness.delete_first_pod_at(200, 400);
        refused += harness.finish_run_at(600).lost_by(LossCause::Refused);
    }
    refused as f64 / f64::from(SEEDS)
}

/// Counting per interval takes the busy connections that successive requests find to be independent. They come in
/// bursts, so fewer requests really need a new connection. The means are about 0.9 and 0.7, each with an error of 0.04.
#[test]
fn the_interval_mode_somewhat_overstates_the_refusals_while_an_unbounded_pool_refills() {
    let counted = refusals_while_a_pool_refills(RequestModel::Interval);
    let simulated = refusals_while_a_pool_refills(RequestModel::PerRequest);
    assert!(simulated < counted && counted < 1.7 * simulated, "{counted} against {simulated}");
}

#[test]
fn interval_and_per_request_modes_agree_for_unbounded_pools_with_even_arrivals() {
    assert_request_modes_match_in_mean(|spec, group| {
        spec.apps[AppId(0)].latency = Dist::Uniform { low: Span::millis(2), high: Span::millis(12) };
        group.connections = Connections::LastUsed;
        group.arrivals = Arrivals::Constant;
        group.idempotent = false;
    });
}

#[test]
fn interval_and_per_request_modes_agree_under_cpu_contention() {
    let busy = |spec: &mut Spec| {
        let app = &mut spec.apps[AppId(0)];
        app.latency = Dist::Uniform { low: Span::millis(2), high: Span::millis(8) };
        app.latency_busy = Some(Dist::Uniform { low: Span::millis(15), high: Span::millis(60) });
    };
    assert_request_modes_match_mean_and_var(|spec, _| busy(spec));
    assert_request_modes_match_in_mean(|spec, group| {
        busy(spec);
        (group.connections, group.idempotent) = (Connections::LastUsed, false);
    });
}

#[test]
fn interval_and_per_request_modes_agree_for_keep_alive_connections() {
    assert_request_modes_match_mean_and_var(|_, group| use_keep_alive(group, false));
}
