//! Tests of the controller manager's rate and concurrency limits.

use crate::scenario::{self, Scenario};
use crate::sim::outcome::Verdict;
use crate::sim::{Outcome, Watch, run};
use crate::world::spec::ControllerLimits;

/// Twelve workloads that each have a pod on every node, so that a drain evicts twelve pods at once.
fn scenario(controllers: &str) -> Scenario {
    let mut text = format!(
        "schema = 1\n[cluster]\nversion = {{ from = \"1.33.4\", to = \"1.34.2\" }}\n\
         control_plane.controllers = {{ {controllers} }}\n[strategy]\nname = \"kubeadm\"\n\
         [[node_pool]]\nname = \"workers\"\ncount = 2\n\
         [[node_pool]]\nname = \"clients\"\ncount = 1\nupgrade = false\nruns_apps = false\n"
    );
    for app in 0..12 {
        text += &format!(
            "[app.a{app}]\nreplicas = 2\ncpu = 50\nmemory = 50\nspread = \"one-per-host\"\npre_stop = \"5s\"\n\
             on_sigterm = \"drain\"\nreadiness = {{ period = \"1s\" }}\npdb = {{ max_unavailable = 1 }}\n\
             traffic.users = {{ from = \"pool:clients\", rps = 10 }}\n"
        );
    }
    scenario::parse("limits", &text, &[], None).unwrap_or_else(|refused| panic!("{refused:#}"))
}

fn outcome(controllers: &str) -> Outcome {
    run(&scenario(controllers), 1, Watch::default()).expect("the cluster is healthy").outcome
}

#[test]
fn the_scenario_defaults_equal_the_model_defaults() {
    assert_eq!(scenario("").layout.controller_limits, ControllerLimits::default());
}

#[test]
fn a_low_rate_limit_delays_endpoint_removal_beyond_the_pre_stop_hook() {
    assert_eq!(outcome("").verdict, Verdict::Holds);
    assert_eq!(outcome("kube_api_qps = 1, kube_api_burst = 30").verdict, Verdict::Holds);
    let limited = outcome("kube_api_qps = 1, kube_api_burst = 1");
    assert!(limited.verdict == Verdict::Refuted && limited.requests.lost > 0, "{:?}", limited.reasons);
}

#[test]
fn a_worker_count_affects_only_clusters_that_use_its_controller() {
    let default = outcome("").digest;
    assert_eq!(outcome("concurrent_statefulset_syncs = 1, concurrent_job_syncs = 1").digest, default);
    assert_ne!(outcome("concurrent_service_endpoint_syncs = 1").digest, default);
}
