//! Version-dependent behaviour of Kubernetes and etcd, tested on both sides of the release that changed it.

use rollproof::extend::PodId;
use rollproof::internals::{Behaviour, Fact, RunOptions, Trace, scenario, sim};
use rollproof::results::UpgradeResult;
use rollproof::{RunError, Scenario, Verdict};

use crate::common::{client_pool_toml, run, run_traced, trace_of};

/// Parses a scenario with three control-plane nodes, three workers, client nodes and these versions, followed by the
/// TOML in `extra_toml`.
fn try_upgrade_scenario(from_version: &str, to_version: &str, extra_toml: &str) -> Result<Scenario, String> {
    let text = format!(
        "schema = 1\n[cluster]\nversion = {{ from = \"{from_version}\", to = \"{to_version}\" }}\n\
         [[node_pool]]\nname = \"workers\"\ncount = 3\nzones = 1\n{}{extra_toml}",
        client_pool_toml(2)
    );
    scenario::parse("versions.toml", &text, &[], None).map_err(|refused| refused.to_string())
}

fn upgrade_scenario(from_version: &str, to_version: &str, extra_toml: &str) -> Scenario {
    try_upgrade_scenario(from_version, to_version, extra_toml).unwrap_or_else(|refused| panic!("{refused}"))
}

const GRACEFUL_WORKLOAD: &str = "[app.web]\nreplicas = 4\nreadiness = { period = \"2s\" }\npre_stop = \"10s\"\n\
                       grace = \"60s\"\non_sigterm = \"drain\"\npdb = { max_unavailable = 1 }\n\
                       traffic.users = { from = \"pool:clients\", rps = 50 }\n";

/// The time of the first trace event from `start_secs` on that matches `wanted`, in seconds.
fn first_event_time(trace: &Trace, start_secs: f64, wanted: impl Fn(&Fact) -> bool) -> Option<f64> {
    let found = trace.records.iter().filter(|record| record.at.secs_f64() >= start_secs);
    found.map(|record| (record.at.secs_f64(), &record.fact)).find(|(_, fact)| wanted(fact)).map(|(at, _)| at)
}

/// Source: kubernetes PR 124220; measured: 1.30.14 replaced by 1.31.14 restarts every container.
#[test]
fn in_place_kubelet_upgrade_restarts_containers_if_their_hash_changes() {
    let in_place = "[strategy]\nname = \"plan\"\n[[strategy.stage]]\nname = \"workers\"\ngroups = \"workers\"\n\
                    steps = [\"kubelet\", { gate = [\"node-ready\", \"apps\"], every = \"10s\" }]\n";
    for (from, to, restarts) in [("1.30.8", "1.31.4", 4), ("1.32.1", "1.33.1", 0), ("1.15.7", "1.16.3", 4)] {
        let (outcome, trace) = run_traced(&upgrade_scenario(from, to, &format!("{GRACEFUL_WORKLOAD}{in_place}")), 1);
        let found = trace.records.iter().filter(|record| matches!(record.fact, Fact::PodRestarted { .. })).count();
        assert_eq!(found, restarts, "{from} to {to}");
        assert_eq!(outcome.requests.lost > 0, restarts > 0, "{from} to {to}: PDBs do not prevent restarts");
    }
}

/// From 1.20, a pod that is not Ready can be evicted if its PDB has enough healthy pods. Source: kubernetes PR 94381.
#[test]
fn up_to_1_19_an_exhausted_pdb_blocks_evicting_a_crash_looping_pod() {
    let rest = format!(
        "{}cpu = 100\nspread = \"one-per-host\"\n[[fault]]\nkind = \"memory-kill\"\ntarget = \"web-2\"\nat = \"10s\"\nlasting = \"never\"\n\
         fills = \"1s\"\n[strategy]\nname = \"kubectl-drain\"\nnodes = \"workers-1,workers-2,workers-3\"\nstart = \"10m\"\n\
         [limits]\nhorizon = \"2h\"\n",
        GRACEFUL_WORKLOAD.replace("replicas = 4", "replicas = 3")
    );
    let goes = |version: &str| {
        let trace = trace_of(&upgrade_scenario(version, version, &rest), 1);
        let broken = trace.records.iter().find_map(|record| match record.fact {
            Fact::PodRestarted { pod, .. } => Some(pod),
            _ => None,
        });
        let broken = broken.expect("a pod restarts");
        first_event_time(&trace, 600.0, |fact| matches!(fact, Fact::Evicted { pod } if *pod == broken)).is_some()
    };
    assert_eq!(["1.14.10", "1.19.16", "1.20.2", "1.36.2"].map(goes), [false, false, true, true]);
}

/// Source: `pkg/kubelet/pod_workers.go`, calculateEffectiveGracePeriod.
#[test]
fn pod_whose_api_object_vanishes_runs_its_prestop_hook_from_1_22() {
    let rest = format!(
        "{GRACEFUL_WORKLOAD}[strategy]\nname = \"plan\"\n\
         [[strategy.stage]]\nname = \"backup\"\ngroups = \"masters\"\nfirst = 1\nsteps = [\"etcd-snapshot\"]\n\
         [[strategy.stage]]\nname = \"workers\"\ngroups = \"workers\"\nselect = \"all\"\n\
         steps = [\"cordon\", {{ drain = {{ timeout = \"15m\" }} }}, \"uncordon\"]\nfinish = [{{ soak = \"30m\" }}]\n\
         [[fault]]\nkind = \"etcd-data-loss\"\nat = \"5m\"\nlasting = \"2m\"\n"
    );
    let lost = |from, to| run(&upgrade_scenario(from, to, &rest), 1).requests.lost;
    let (old, new) = (lost("1.21.0", "1.21.1"), lost("1.30.0", "1.30.1"));
    assert!(old > 2 * new, "{old} lost with a 2 s grace period and no preStop hook, {new} with both in full");
}

/// Source: `podtopologyspread/common.go`; kubernetes issue 116118.
#[test]
fn control_plane_nodes_count_in_topology_spread_unless_taints_are_honoured() {
    let placed = |spread: &str, strategy: &str| {
        let rest = format!("[app.web]\nreplicas = 7\nspread = \"hosts\"\n{spread}[strategy]\nname = \"{strategy}\"\n");
        sim::run(&upgrade_scenario("1.26.0", "1.26.0", &rest), 1, RunOptions::default()).map(|ran| ran.outcome.verdict)
    };
    let Err(RunError::NeverHealthy(why)) = placed("", "kops") else { panic!("four pods should be unschedulable") };
    assert_eq!((why.placed, why.replicas), (3, 7));
    assert!(placed("node_taints_policy = \"Honor\"\n", "kops").is_ok());
    assert!(placed("", "eks-managed").is_ok(), "a managed control plane has no nodes");
}

/// Sources: `attach_detach_controller.go` ReconcilerMaxWaitForUnmountDuration; aws-ebs-csi-driver issue 1665.
#[test]
fn terminating_a_node_right_after_its_drain_holds_volumes_for_six_minutes() {
    let rest = "[app.search]\nkind = \"StatefulSet\"\nreplicas = 2\nvolume = {}\non_sigterm = \"drain\"\n\
                [strategy]\nname = \"plan\"\n[[strategy.stage]]\nname = \"workers\"\ngroups = \"workers\"\n\
                steps = [{ surge = 1 }, \"cordon\", \"drain\", LAST]\n";
    let longest = |last: &str| {
        let trace = trace_of(&upgrade_scenario("1.29.1", "1.29.3", &rest.replace("LAST", last)), 1);
        let gone = trace.records.iter().filter(|record| matches!(record.fact, Fact::PodDeleting { .. }));
        let back = gone.filter_map(|record| {
            let at = record.at.secs_f64();
            Some(first_event_time(&trace, at, |fact| matches!(fact, Fact::PodReady { ready: true, .. }))? - at)
        });
        back.fold(0.0, f64::max)
    };
    assert!(longest("\"terminate\"") > 360.0, "{}", longest("\"terminate\""));
    assert!(longest("{ wait = \"30s\" }, \"terminate\"") < 180.0, "the node reports no mounted volumes");
}

/// Sources: `endpointslice_controller.go`, defaultSyncBackOff; kubernetes PR 99345.
#[test]
fn concurrent_deletion_delays_an_endpoint_slice_update_from_1_19() {
    let fault =
        |pod: u32, at: &str| format!("[[fault]]\nkind = \"pod-delete\"\ntarget = \"web-{pod}\"\nat = \"{at}\"\n");
    // Make etcd writes slow, so that the first EndpointSlice update is still in flight when the second pod is deleted.
    let slow_etcd = "[cluster.etcd]\nfsync = \"60ms\"\n";
    let rest = format!(
        "{GRACEFUL_WORKLOAD}{}{}[strategy]\nname = \"none\"\n[limits]\nhorizon = \"5m\"\n",
        fault(0, "60s"),
        fault(1, "60040ms")
    );
    let lag = |version: &str| {
        let trace = trace_of(&upgrade_scenario(version, version, &format!("{slow_etcd}{rest}")), 1);
        let (of, from) = (PodId(1), 60.0);
        let deleted = first_event_time(&trace, from, |fact| matches!(fact, Fact::PodDeleting { pod } if *pod == of))
            .expect("the pod is deleted");
        let out = first_event_time(&trace, from, |fact| matches!(fact, Fact::EndpointSet { pod, .. } if *pod == of))
            .expect("the pod's endpoint is updated");
        out - deleted
    };
    assert!(lag("1.18.20") < 0.5, "{}", lag("1.18.20"));
    assert!((0.9..1.6).contains(&lag("1.30.4")), "{}", lag("1.30.4"));
}

/// Source: apiserver `secure_serving.go` RunServer. Measured on 1.36.2: shutdown takes 60 s with a standby scheduler's
/// watches, and 1.3 s without watchers.
#[test]
fn open_watches_delay_api_server_shutdown_until_sigkill_from_1_21() {
    let gap = |from: &str, to: &str| {
        let rest = format!("{GRACEFUL_WORKLOAD}[strategy]\nname = \"kubeadm\"\n[objective]\nquorum_breaks = 9\n");
        let text = rest.replace(
            "[strategy]",
            "[cluster.control_plane]\nreplicas = 1\nzones = 1\nload_balancer = \"none\"\n[strategy]",
        );
        run(&upgrade_scenario(from, to, &text), 1).api.longest_gap_s
    };
    let (old, new) = (gap("1.19.3", "1.20.2"), gap("1.28.9", "1.29.4"));
    assert!(old < 25.0 && new > 30.0, "{old} and {new} s");
}

/// Source: kubernetes PR 108033. Measured on 1.36.2: an API server that is stopped together with its etcd holds its
/// port for 20 s.
#[test]
fn new_api_server_dies_while_the_old_one_holds_the_port_from_1_24() {
    let rest = format!(
        "{GRACEFUL_WORKLOAD}[cluster.control_plane]\napi_server = {{ liveness = false }}\n[strategy]\n\
         name = \"by-hand\"\nhalf = \"masters\"\ncommand_time = \"0s\"\n"
    );
    let returned = |version: &str, exit: &str| {
        let trace = trace_of(&upgrade_scenario(version, version, &format!("{rest}{exit}")), 1);
        trace.records.iter().filter(|record| matches!(record.fact, Fact::ServerReady { .. })).count()
    };
    assert_eq!([returned("1.23.17", ""), returned("1.24.1", "")], [3, 0]);
    assert_eq!(
        returned("1.24.1", "master_exit = \"30s\"\n"),
        3,
        "waiting for the old API server to exit frees the port"
    );
}

/// Source: KEP-2268 (non-graceful node shutdown).
#[test]
fn stateful_set_pod_moves_off_an_out_of_service_node_from_1_26() {
    let rest = "[app.search]\nkind = \"StatefulSet\"\nreplicas = 3\nvolume = {}\n\
                [[fault]]\nkind = \"node-power-off\"\ntarget = \"workers-1\"\nat = \"60s\"\nlasting = \"never\"\n\
                [strategy]\nname = \"none\"\n[limits]\nhorizon = \"40m\"\n";
    let back = |version: &str, actor: &str| {
        let trace = trace_of(&upgrade_scenario(version, version, &format!("{rest}{actor}")), 1);
        first_event_time(&trace, 60.0, |fact| matches!(fact, Fact::PodReady { ready: true, .. }))
    };
    let taint = "[[actor]]\nname = \"out-of-service\"\n";
    assert_eq!([back("1.30.4", ""), back("1.25.4", taint)], [None, None]);
    let after = back("1.30.4", taint).expect("the pod starts on another node");
    assert!((360.0..480.0).contains(&after), "{after}");
}

/// In the first 1.35 patch releases, one crash-looping pod stops the rolling update of a Parallel StatefulSet. Source:
/// kubernetes PR 137926.
#[test]
fn a_broken_pod_blocks_a_parallel_stateful_set_in_the_first_patches_of_1_35() {
    let rest = "[app.web]\nkind = \"StatefulSet\"\npod_management = \"Parallel\"\nreplicas = 4\nrestart_at = \"5m\"\n\
                readiness = { initial_delay = \"10s\" }\n\
                [[fault]]\nkind = \"memory-kill\"\ntarget = \"web-1\"\nat = \"30s\"\nlasting = \"never\"\nfills = \"1s\"\n\
                [strategy]\nname = \"none\"\n[limits]\nhorizon = \"15m\"\n";
    let replaced = |version: &str| {
        let trace = trace_of(&upgrade_scenario(version, version, rest), 1);
        trace.records.iter().filter(|record| matches!(record.fact, Fact::PodDeleting { .. })).count()
    };
    assert_eq!((replaced("1.35.1"), replaced("1.34.2") >= 3, replaced("1.35.4") >= 3), (0, true, true));
}

/// Sources: etcd `interceptor.go` monitorLeader; apiserver `cacher.go` startCaching.
#[test]
fn kube_proxy_updates_lag_after_etcd_is_leaderless_for_three_timeouts() {
    let stop = |master: u32| {
        format!(
            "[[fault]]\nkind = \"etcd-member-stop\"\ntarget = \"master-{master}\"\nat = \"1m\"\nlasting = \"10s\"\n"
        )
    };
    let delete = "[[fault]]\nkind = \"pod-delete\"\ntarget = \"web-1\"\nat = \"71500ms\"\n";
    let latest = |faults: &str| {
        let rest =
            format!("{GRACEFUL_WORKLOAD}{delete}{faults}[strategy]\nname = \"none\"\n[limits]\nhorizon = \"5m\"\n");
        let lag = |seed| {
            let trace = trace_of(&upgrade_scenario("1.30.4", "1.30.4", &rest), seed);
            let out = first_event_time(&trace, 70.0, |fact| matches!(fact, Fact::EndpointSet { .. }))?;
            let soon = trace.records.iter().filter(|record| (out..out + 4.0).contains(&record.at.secs_f64()));
            let mut programmed = soon.filter(|record| matches!(record.fact, Fact::RulesProgrammed { .. }));
            Some(programmed.next_back()?.at.secs_f64() - out)
        };
        (1..=12).filter_map(lag).fold(0.0, f64::max)
    };
    let (sound, after_a_loss) = (latest(""), latest(&(stop(1) + &stop(2))));
    assert!(after_a_loss > sound + 0.3, "{after_a_loss} s after quorum loss, {sound} s without it");
}

/// Sources: apiserver post-start hooks; kubelet MaxContainerBackOff.
#[test]
fn crash_looping_api_servers_recover_minutes_after_etcd() {
    let stop = |master: u32| {
        format!(
            "[[fault]]\nkind = \"etcd-member-stop\"\ntarget = \"master-{master}\"\nat = \"1m\"\nlasting = \"10m\"\n"
        )
    };
    let rest = format!("[app.web]\n{}{}[strategy]\nname = \"none\"\n[limits]\nhorizon = \"25m\"\n", stop(1), stop(2));
    let gap = run(&upgrade_scenario("1.30.1", "1.30.1", &rest), 1).api.longest_gap_s;
    assert!((620.0..920.0).contains(&gap), "API outage of {gap} s, including ten minutes without etcd");
}

/// Kubespray gives each API server the addresses of all etcd members. Source: Kubespray `etcd_access_addresses`.
#[test]
fn api_server_with_all_etcd_endpoints_survives_its_local_member() {
    let rest = "[app.web]\n[[fault]]\nkind = \"etcd-member-stop\"\ntarget = \"master-1\"\nat = \"1m\"\nlasting = \"5m\"\n\
                [strategy]\nname = \"none\"\n[limits]\nhorizon = \"8m\"\n";
    let degraded = |servers: &str| {
        let plane = format!("[cluster.control_plane.api_server]\netcd_servers = \"{servers}\"\n");
        run(&upgrade_scenario("1.30.1", "1.30.1", &format!("{plane}{rest}")), 1).api.degraded_s
    };
    assert!(degraded("own") > 60.0 && degraded("all") < 5.0, "{} and {} s", degraded("own"), degraded("all"));
}

/// client-go's HTTP/2 health check was backported to 1.18.18 and 1.19.5. Sources: kubernetes PRs 95981, 96778 and
/// 100376.
#[test]
fn http2_pings_are_enabled_in_the_backported_patch_versions() {
    let pings = |text: &str| Behaviour::of(text.parse().expect("a version")).http2_ping;
    assert!(!pings("1.18.17") && pings("1.18.18") && !pings("1.19.4") && pings("1.19.5") && pings("1.20.0"));
}

/// Source: `pkg/kubelet/nodeshutdown`; kops `pkg/model/components/kubelet.go`.
#[test]
fn graceful_node_shutdown_reduces_loss_for_daemon_set_pods() {
    let app = GRACEFUL_WORKLOAD
        .replace("replicas = 4\n", "kind = \"DaemonSet\"\npool = \"workers\"\n")
        .replace("grace = \"60s\"", "grace = \"15s\"");
    let lost = |machine: &str| {
        let rest = format!("{app}[strategy]\nname = \"kops\"\ninstance_groups = \"workers\"\n");
        let text = rest.replace("pdb = { max_unavailable = 1 }\n", "");
        let mut plan = upgrade_scenario("1.30.4", "1.31.1", &text);
        if !machine.is_empty() {
            let sets = [format!("node_pool.workers.machine.shutdown_grace=\"{machine}\"")];
            plan =
                scenario::parse("versions.toml", &scenario::document(&plan), &sets, None).expect("the scenario parses");
        }
        run(&plan, 1).requests.lost
    };
    assert!(lost("") * 4 < lost("0s"), "{} and {}", lost(""), lost("0s"));
}

/// Sources: KEP-753; istio issue 11682, linkerd2 issue 11084.
#[test]
fn prestop_hook_delays_only_a_native_sidecars_shutdown() {
    let lost = |sidecar: &str| {
        let rest = format!(
            "{GRACEFUL_WORKLOAD}restart_at = \"1m\"\n{sidecar}[strategy]\nname = \"none\"\n[limits]\n\
             horizon = \"10m\"\n"
        );
        run(&upgrade_scenario("1.30.1", "1.30.1", &rest), 1).requests.lost
    };
    assert_eq!((lost(""), lost("[app.web.sidecar]\nnative = true\n")), (0, 0));
    assert!(lost("[app.web.sidecar]\n") > 0);
}

/// A gateway pod that fails its readiness probe while it shuts down loses requests under `externalTrafficPolicy:
/// Local`. Source: Envoy Gateway issue 9210.
#[test]
fn failing_the_readiness_probe_at_shutdown_loses_requests_with_local_traffic_policy() {
    let rest = "[app.gateway]\nreplicas = 3\nspread = \"one-per-host\"\nreadiness = { period = \"5s\", failure_threshold = 1 }\n\
                pre_stop = \"40s\"\ngrace = \"90s\"\non_sigterm = \"drain\"\nrollout = { max_surge = 0, max_unavailable = 1 }\n\
                restart_at = \"1m\"\nservice = \"LoadBalancer\"\nunready_at_stop = RED\n\
                load_balancer = { preset = \"google\", external_traffic_policy = \"Local\" }\n\
                traffic.users = { from = \"outside\", rps = 50 }\n[strategy]\nname = \"none\"\n[limits]\nhorizon = \"15m\"\n";
    let lost = |red: &str| run(&upgrade_scenario("1.33.4", "1.33.4", &rest.replace("RED", red)), 1).requests.lost;
    assert!(lost("false") == 0 && lost("true") > 100, "{} and {}", lost("false"), lost("true"));
}

#[test]
fn each_tool_warns_of_its_own_step_to_etcd_3_6() {
    let warns = |tool: &str, from: &str, to: &str| {
        let rest = format!("[app.web]\n[strategy]\nname = '{tool}'\n[cluster.etcd]\nversion.from = '3.5.21'\n");
        let scenario = upgrade_scenario(from, to, &rest);
        let told: Vec<&str> = scenario.warnings.messages().collect();
        told.iter().any(|said| said.contains("upgrading etcd"))
    };
    assert!(warns("kubeadm", "1.33.1", "1.34.1") && warns("kubespray", "1.34.1", "1.35.1"));
    assert!(!warns("kubespray", "1.33.1", "1.34.1") && !warns("talos-k8s", "1.33.1", "1.34.1"));
}

#[test]
fn etcd_and_cgroup_prerequisites_are_reported_without_a_run() {
    let rest = "[app.web]\n[strategy]\nname = 'kops'\nhops = 'each-minor'\n[cluster.etcd]\nversion.from = '3.5.21'\n";
    let scenario = upgrade_scenario("1.33.1", "1.35.1", rest);
    let told: Vec<&str> = scenario.warnings.messages().collect();
    assert!(told.iter().any(|said| said.contains("upgrading etcd from 3.5.21 to 3.6")), "{told:?}");
    let found = crate::common::static_findings(&scenario);
    assert!(found.iter().any(|finding| finding.message.contains("cgroup v1")), "{found:?}");
    let managed = upgrade_scenario("1.33.1", "1.34.1", "[app.web]\n[strategy]\nname = \"eks-managed\"\n");
    assert!(managed.warnings.is_empty(), "the cloud provider manages etcd and the hosts");
}

#[test]
fn unknown_newer_version_runs_with_a_gap() {
    let scenario = upgrade_scenario("1.98", "1.99.0-beta.1", "[app.web]\n[strategy]\nname = \"eks-managed\"\n");
    let outcome = run(&scenario, 1);
    assert_eq!((outcome.upgrade.result, outcome.verdict), (UpgradeResult::Completed, Verdict::Holds));
    assert!(scenario.gaps.iter().any(|gap| gap.id == "version:1.99"));
}
