//! Checks the race between a listener closing and its endpoint's removal against a closed-form result.

use super::harness::{Harness, spec_with_sigterm_behavior};
use crate::base::effort::scaled;
use crate::base::{Name, Span};
use crate::engine::dist::Dist;
use crate::engine::draws::Draws;
use crate::engine::normal::quantile;
use crate::world::ids::AppId;
use crate::world::messages::fact::LossCause;
use crate::world::spec::app::OnSigterm;
use crate::world::store::objects::Endpoint;

const MEAN_LISTENER_CLOSE_DELAY: Span = Span::millis(5_000);
const MEAN_SIGTERM_TO_ENDPOINT_REMOVAL_DELAY: Span = Span::millis(15_000);

/// Returns the mean number of refused requests and the half-width of its 99.99% confidence interval. In each trial,
/// with its own seed, the pod's exit and the rule update follow SIGTERM after independent exponential delays.
fn simulated_refused_requests(trials: u64) -> (f64, f64) {
    let spec = spec_with_sigterm_behavior(OnSigterm::Exit, 2, |spec, _| {
        let app = &mut spec.apps[AppId(0)];
        (app.reaction, app.latency) =
            (Dist::Exponential { base: Span::ZERO, mean: MEAN_LISTENER_CLOSE_DELAY }, Dist::Fixed(Span::ZERO));
    });
    let removal = Dist::Exponential { base: Span::ZERO, mean: MEAN_SIGTERM_TO_ENDPOINT_REMOVAL_DELAY };
    let (mut sum, mut squares) = (0.0, 0.0);
    for trial in 0..trials {
        let mut harness = Harness::new(spec.clone(), trial, 2);
        let pod = harness.pods[0];
        harness.set_endpoint(pod, Endpoint::Absent);
        harness.call_traffic_at(1_000, |traffic, ctx| traffic.sigterm(pod, ctx));
        let lag = removal.sample(&mut Draws::new(trial, 1).at(0, Name::new("removal"), 0));
        // Round the delay of the kube-proxy update to whole milliseconds, the unit of time in `Harness`.
        let lag = (lag.as_nanos() + 500_000) / 1_000_000;
        harness.sync_kube_proxy_on_client_node(1_000 + lag);
        let ledger = harness.finish_run_at(1_000 + lag);
        let refused = ledger.lost_by(LossCause::Refused) as f64;
        sum += refused;
        squares += refused * refused;
    }
    let count = trials as f64;
    let mean = sum / count;
    let deviation = libm::sqrt((squares / count - mean * mean) / count);
    (mean, quantile(0.999_95) * deviation)
}

/// Returns the expected number of refused requests, at one request per second to the pod. Let 1/c and 1/r be the mean
/// delays until the listener closes and until kube-proxy removes the endpoint. The removal comes last with probability
/// c / (c + r), and requests are then refused for 1/r on average.
fn expected_refused_requests() -> f64 {
    let [c, r] =
        [MEAN_LISTENER_CLOSE_DELAY, MEAN_SIGTERM_TO_ENDPOINT_REMOVAL_DELAY].map(|mean| 1.0 / mean.as_secs_f64());
    c / (r * (c + r))
}

#[test]
fn refusals_before_endpoint_removal_match_the_closed_form() {
    let (trials, widest) = scaled((6_400, 0.1), (40_000, 0.04));
    let expected = expected_refused_requests();
    let (mean, half) = simulated_refused_requests(trials);
    assert!((mean - expected).abs() < half, "expected {expected}, simulated {mean} +- {half}");
    assert!(half < widest * expected, "the confidence interval is too wide: +- {half}");
}

#[test]
#[ignore = "takes minutes: .ci/soak closed-forms"]
fn refusals_over_a_million_trials_match_the_closed_form() {
    let (expected, (mean, half)) = (expected_refused_requests(), simulated_refused_requests(1_000_000));
    println!("refused requests: {expected:.4}, simulated {:.4} to {:.4}", mean - half, mean + half);
    assert!((mean - expected).abs() < half, "expected {expected}, simulated {mean} +- {half}");
}
