//! Rules for requests that fail while pods start and stop.

use super::rule::Check::{Scenario, Served, Workload};
use super::rule::Signal::Failure;
use super::rule::{Fix, Hit, Property, rules};
use crate::observe::figures::harm::RequestFailureSymptom::{
    ConnectionsClosed, DeletedPodStopped, NodeOrLoadBalancer, PodNotListening,
};
use crate::scenario::guesses::row::Dependence;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::remedies::setting;
use crate::world::ids::AppId;
use crate::world::spec::app::{AppSpec, OnSigterm};

const TERMINATION: &str = "Kubernetes documentation, \"Termination of Pods\"";
const KILL: &str = "kubernetes pkg/kubelet/kuberuntime/kuberuntime_container.go";
const PROBER: &str = "kubernetes pkg/kubelet/prober/worker.go";
const HEALTH: &str = "kubernetes pkg/proxy/healthcheck/service_health.go";

const KEEP_SERVING: Fix = Fix::Workload(|index, app| index.early_exit_remedy(app));
const CLOSE_GRACEFULLY: Fix = Fix::Workload(|index, app| index.cut_connections_remedy(app));

rules! {
    NoPreStop "no-pre-stop" Errors {
        explanation: "Pods exit before kube-proxy and load balancers stop routing to them.",
        fix: "add a preStop sleep that lasts until kube-proxy and load balancers stop routing to the pod",
        source: TERMINATION,
        checks: &[("no-pre-stop", Served(no_pre_stop))],
        remedy: KEEP_SERVING,
        derives: setting::SHUTDOWN_SETTINGS,
        details: deregistration_details,
        properties: &[Property::CallsOldPod, Property::OutlastsWebhook],
        depends_on: &[Dependence::SigtermHandler, Dependence::BalancerDelay],
    }
    ShortPreStop "short-pre-stop" Errors {
        explanation: "The preStop hook ends while traffic is still routed to the terminating pod.",
        fix: "lengthen the preStop sleep until nothing routes to the pod when it ends",
        source: TERMINATION,
        remedy: KEEP_SERVING,
        derives: setting::SHUTDOWN_SETTINGS,
        details: deregistration_details,
        properties: &[Property::CallsOldPod, Property::ShortShutdown],
        keys: &["pre_stop", "pre_stop_kind"],
        depends_on: &[Dependence::BalancerDelay],
    }
    PreStopUsesUpGracePeriod "pre-stop-fills-grace" Errors {
        explanation: "The preStop hook uses up the termination grace period, so pods are killed.",
        fix: "raise terminationGracePeriodSeconds to cover both the preStop hook and the shutdown",
        source: KILL,
        level: Some("a warning if the hook is longer than the grace period; it refutes only if requests fail"),
        checks: &[("pre-stop-fills-grace", Workload(fills_grace))],
        remedy: KEEP_SERVING,
        derives: setting::SHUTDOWN_SETTINGS,
        keys: &["grace", "pre_stop"],
    }
    ShortGrace "short-grace" Errors {
        explanation: "The termination grace period ends before slow requests do, so SIGKILL cuts them.",
        fix: "raise terminationGracePeriodSeconds to cover the preStop hook and the slowest request",
        source: KILL,
        checks: &[("short-grace", Served(short_grace))],
        signal: Failure(|index, app, symptom| symptom == ConnectionsClosed && short_grace(index, app).is_some()),
        remedy: Fix::Workload(|index, app| match short_grace(index, app) {
            Some(_) => index.early_exit_remedy(app),
            None => index.cut_connections_remedy(app),
        }),
        derives: setting::SHUTDOWN_SETTINGS,
        details: late_request_details,
        properties: &[Property::ShortShutdown],
        keys: &["grace", "pre_stop"],
    }
    UnreadyPublished "unready-published" Errors {
        explanation: "With publishNotReadyAddresses, the Service sends requests to pods that are starting or have \
                      stopped.",
        fix: "publish unready pods only through a separate headless Service",
        source: "kubernetes staging/src/k8s.io/endpointslice/utils.go",
        signal: Failure(|index, app, symptom| {
            matches!(symptom, PodNotListening | DeletedPodStopped) && index.scenario.spec.apps[app].publishes_unready
        }),
        remedy: Fix::Workload(|index, app| index.ready_only_remedy(app)),
        derives: &[setting::PUBLISH_UNREADY_SETTING],
        keys: &["publish_not_ready"],
    }
    NoLocalPod "no-local-pod" Errors {
        explanation: "With internalTrafficPolicy: Local, requests fail on a node that has none of the pods.",
        fix: "set internalTrafficPolicy: Cluster",
        source: "kubernetes pkg/proxy/topology.go",
        signal: Failure(|index, app, symptom| symptom == NodeOrLoadBalancer && index.scenario.spec.apps[app].is_node_local),
        remedy: Fix::Workload(|index, app| index.cluster_wide_remedy(app)),
        derives: &[setting::INTERNAL_POLICY_SETTING],
        keys: &["internal_traffic_policy"],
    }
    SidecarStopsFirst "sidecar-first" Errors {
        explanation: "The sidecar proxy stops before the application container.",
        fix: "run the proxy as a native sidecar, or give it a preStop sleep",
        source: "KEP-753",
        remedy: KEEP_SERVING,
        derives: setting::SHUTDOWN_SETTINGS,
    }
    CutConnections "cut-connections" Errors {
        explanation: "Terminating pods close connections that clients are still using.",
        fix: "on SIGTERM, finish requests in flight and send Connection: close or GOAWAY before closing a connection",
        source: "RFC 9293 3.10.7: TCP answers data for a closed connection with a reset",
        remedy: CLOSE_GRACEFULLY,
        remaining_fix: |index, app| {
            let fix = "make clients retry or reconnect when a connection closes, or allow that with `max_downtime`";
            (index.app(app?).on_sigterm == OnSigterm::Drain).then_some(fix)
        },
        properties: &[Property::ShortShutdown],
        keys: &["on_sigterm"],
        depends_on: &[Dependence::GracefulStop],
    }
    IgnoresSigterm "ignores-sigterm" Errors {
        explanation: "The process ignores SIGTERM, so SIGKILL cuts its open connections.",
        fix: "make the process shut down gracefully on SIGTERM",
        source: KILL,
        checks: &[("ignores-sigterm", Served(ignores_sigterm))],
        remedy: CLOSE_GRACEFULLY,
        keys: &["on_sigterm"],
    }
    NoReadinessProbe "no-readiness" Errors {
        explanation: "Without a readiness probe, new pods get traffic before they listen.",
        fix: "add a readiness probe",
        source: PROBER,
        checks: &[("ready-before-warm", Served(no_readiness))],
        remedy: Fix::Workload(|index, app| index.readiness_remedy(app)),
        derives: setting::PROBE_SETTINGS,
    }
    EarlyReadiness "early-readiness" Errors {
        explanation: "Pods get traffic while they are starting or restarting.",
        fix: "use a readiness probe that passes only once the application can serve",
        source: PROBER,
        checks: &[("ready-before-warm", Served(early_readiness))],
        properties: &[Property::DescribesFault, Property::SuddenStop],
        keys: &["readiness"],
    }
    DaemonSetPod "daemon-set" Errors {
        explanation: "Drains skip DaemonSet pods, so each pod still gets traffic when its node stops.",
        fix: "run the server as a Deployment, or remove each node from its load balancers before it stops",
        source: "kubectl pkg/drain/filters.go",
        remedy: Fix::Workload(|index, app| index.stopped_node_remedy(app)),
        properties: &[Property::SuddenStop],
        depends_on: &[Dependence::BalancerDelay],
    }
    DaemonSetRollout "daemon-set-rollout" Errors {
        explanation: "A rollout of the DaemonSet stops each pod while its node still gets traffic.",
        fix: "keep each pod serving until the load balancer's health checks have removed its node, or run the server \
              as a Deployment",
        source: TERMINATION,
    }
    TransitNodeDown "node-in-path" Errors {
        explanation: "Traffic is still routed through a node that has stopped or cannot forward it.",
        fix: "set externalTrafficPolicy: Local with a preStop sleep that outlasts the load balancer's health checks, \
              or deregister each node and wait before it stops",
        source: HEALTH,
        remedy: Fix::Workload(|index, app| index.transit_node_remedy(app)),
        properties: &[Property::SuddenStop],
        depends_on: &[Dependence::BalancerDelay, Dependence::Deregistration],
    }
    NoLoadBalancerTargets "no-targets" Outage {
        explanation: "The load balancer loses its old targets before the new ones are healthy.",
        fix: "replace fewer nodes at a time, and wait until the load balancer reports the new ones healthy",
        source: HEALTH,
        remedy: Fix::Workload(|index, app| index.no_targets_remedy(app)),
        details: controller_details,
        remaining_fix: |index, _| {
            let fix = "keep each old target serving until the load balancer reports a new one healthy";
            index.upgrades_one_at_a_time().then_some(fix)
        },
        depends_on: &[Dependence::BalancerDelay],
    }
    Overload "overload" Errors {
        explanation: "The remaining pods cannot handle the load while others are replaced.",
        fix: "run more replicas, or drain fewer nodes at a time",
        source: "rollproof guide model, \"How requests are counted\"",
        remedy: Fix::Workload(|index, app| index.overload_remedy(app)),
        remaining_fix: |index, _| index.upgrades_one_at_a_time().then_some("run more replicas"),
    }
    BadVersion "bad-version" Errors {
        explanation: "Pods of the new version return errors.",
        fix: "correct the new version. A canary with an analysis only limits the harm",
        source: "RFC 9110 15.6: a server that fails to fulfil a request answers 5xx",
    }
    SlowEndpointUpdate "slow-endpoint-update" Errors {
        explanation: "A fault delays endpoint updates beyond a drained pod's preStop hook.",
        fix: "lengthen the preStop sleep until it outlasts a control-plane failover",
        source: "rollproof guide proofs, \"Flaws and their fixes\"",
        remedy: Fix::Workload(|index, app| index.longer_pre_stop_remedy(app)),
    }
    NoClients "no-clients" {
        explanation: "The scenario has workloads but no client traffic, so request loss is not tested.",
        fix: "give each workload that serves requests a `traffic` table",
        source: "rollproof guide import-reference, \"Workloads without clients\"",
        checks: &[("no-clients", Scenario(no_clients))],
    }
}

fn controller_details(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let controller = index.scenario.workload_object_name(index.balancer_controller(app)?).qualified();
    Some(format!("Targets change only while {controller} has a leader."))
}

/// Source: GKE documentation, "Troubleshoot load balancing in GKE".
fn deregistration_details(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let guidance = "The deregistration time is an estimate; Google's guidance is a 120 s sleep.";
    controller_details(index, app)
        .or_else(|| (index.balancer_preset(app)? == "google-http").then(|| guidance.to_owned()))
}

fn no_pre_stop(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let AppSpec { name, on_sigterm, .. } = index.app(app);
    let spec = index.app(app);
    let has_delay = !spec.sidecar_goes_first && !spec.pre_stop.is_zero();
    let exits_at_once = index.shutdown_delay(app).is_zero() && !has_delay && *on_sigterm != OnSigterm::Ignore;
    (exits_at_once && !index.is_cluster_dns(app) && !index.clients_tolerate_shutdown(app)).then(|| {
        format!(
            "workload `{name}` has no preStop hook, so a terminating pod stops listening while kube-proxy still routes \
             requests to it"
        )
    })
}

fn fills_grace(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let AppSpec { name, pre_stop, grace, .. } = index.app(app);
    index.pre_stop_fills_grace(app).then(|| {
        format!(
            "workload `{name}` has a preStop hook ({pre_stop}) that uses up its termination grace period ({grace}), so \
             its pods are killed before they finish in-flight requests"
        )
    })
}

fn short_grace(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let spec @ AppSpec { name, grace, .. } = index.app(app);
    let is_cut = index.request_secs(app) > 0 && spec.pre_stop + spec.slow_request() >= *grace;
    (is_cut && spec.on_sigterm != OnSigterm::Exit).then(|| {
        format!("requests to workload `{name}` can take longer than its termination grace period ({grace}) allows")
    })
}

/// Why a grace period that covers the preStop hook and one request is still too short.
fn late_request_details(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let details = "Keep-alive connections still bring requests after SIGTERM, so the shutdown outlasts one request.";
    let drains = index.app(app).on_sigterm == OnSigterm::Drain;
    (drains && short_grace(index, app).is_none()).then(|| details.to_owned())
}

fn ignores_sigterm(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let AppSpec { name, on_sigterm, grace, .. } = index.app(app);
    (*on_sigterm == OnSigterm::Ignore)
        .then(|| format!("workload `{name}` ignores SIGTERM, so its pods are killed with SIGKILL after {grace}"))
}

fn no_readiness(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let AppSpec { name, readiness, .. } = index.app(app);
    readiness.is_none().then(|| {
        format!("workload `{name}` has no readiness probe, so new pods receive traffic before they are listening")
    })
}

fn early_readiness(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let AppSpec { name, readiness, warm_up, .. } = index.app(app);
    (*warm_up > readiness.as_ref()?.initial_delay)
        .then(|| format!("pods of workload `{name}` become Ready before their {warm_up} warm-up has finished"))
}

fn no_clients(index: &ScenarioIndex<'_>) -> Vec<Hit> {
    let spec = &index.scenario.spec;
    let served = spec.apps.iter().find(|app| app.replicas > 0).filter(|_| spec.groups.is_empty());
    Vec::from_iter(served.map(|AppSpec { name, .. }| {
        Hit::new(
            "the scenario defines no client traffic, so request loss is not tested",
            format!("add an [app.{name}.traffic.users] table with the keys `from` and `rps`"),
        )
    }))
}
