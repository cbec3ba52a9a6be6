//! Tests how a runbook ends at a command that is not simulated, in an endless loop, or with a retired node pool.

use serde_json::json;

use crate::changes::{DRAIN, INPUT, WEB, cluster, patch};
use crate::common::{TestDir, fault_toml, flow_style_manifest};
use crate::harness::CommandOutput;

const UNSIMULATED: &str = "kubectl get pods -o jsonpath='{.items[*].status.podIP}'";

fn run(dir: &TestDir, runbook: &str, flags: &str) -> CommandOutput {
    dir.write("steps.sh", runbook);
    dir.run(&format!("run {INPUT} --runbook steps.sh --seeds 2 --no-out --accept assumed {flags}"))
}

#[test]
fn a_command_that_is_not_simulated_leaves_the_runbook_undecided() {
    let dir = cluster();
    for ending in ["", " || true", " &\nsleep 1h"] {
        let runbook = format!("kubectl drain workers-1\n{UNSIMULATED}{ending}\nkubectl uncordon workers-1\n");
        let output = run(&dir, &runbook, "").assert_code(3).assert_says("steps.sh:2");
        assert!(!output.stdout.contains("BLOCKS"), "{}", output.stdout);
    }
}

#[test]
fn no_option_passes_a_runbook_that_stopped_at_such_a_command() {
    let dir = cluster();
    for flags in ["--accept *", "--fail-on blocks", "--set objective.completion=may-stop-safely"] {
        run(&dir, &format!("{UNSIMULATED}\n{DRAIN}"), flags).assert_code(3);
    }
}

#[test]
fn only_harm_before_such_a_command_refutes() {
    let dir = cluster();
    run(&dir, &format!("kubectl delete pod -l app=web\nsleep 10\n{UNSIMULATED}\n"), "")
        .assert_code(1)
        .assert_says("from steps.sh:3 on");
    let cordons = "kubectl cordon workers-{1..3}\nkubectl rollout restart deploy/web\n";
    run(&dir, &format!("{cordons}{UNSIMULATED}\nkubectl uncordon workers-{{1..3}}\n"), "").assert_code(3);
}

/// The cluster with `web` under an autoscaler whose minimum is 2.
fn autoscaled(web: &str) -> TestDir {
    let dir = cluster();
    let target = "spec: {minReplicas: 2, maxReplicas: 6, \
                  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}";
    let autoscaler = flow_style_manifest("autoscaling/v2", "HorizontalPodAutoscaler", "name: web", target);
    dir.write("web.yaml", format!("{web}{autoscaler}"));
    dir
}

#[test]
fn scaling_under_an_autoscaler_is_one_gap_for_every_verb() {
    let dir = autoscaled(WEB);
    for runbook in ["kubectl scale deploy/web --replicas=4\n".to_owned(), patch("deploy/web", &json!({"replicas": 4}))]
    {
        run(&dir, &runbook, "").assert_code(3).assert_has("change:default/web:replicas");
        run(&dir, &runbook, "--accept change:default/web:replicas").assert_code(0);
    }
}

#[test]
fn a_loop_that_still_waits_at_the_time_limit_blocks() {
    let dir = cluster();
    let endless = "sleep 1\nuntil kubectl get deploy web | grep -q 4/4; do sleep 300; done\n";
    for flags in ["", "--set limits.horizon=20m"] {
        run(&dir, endless, flags).assert_code(1).assert_has("BLOCKS").assert_has("steps.sh:2");
    }
    let late = endless.replace("sleep 1\n", "sleep 18m\n");
    run(&dir, &late, "--set limits.horizon=20m").assert_code(3).assert_has("steps.sh:2");
}

const POOLS: &str = r#"
schema = 1
name = "pools"
cluster.version = { from = "1.34.0", to = "1.34.0" }
node_pool = [{ name = "old", count = 2 }, { name = "new", count = 2 }]
app.web = { replicas = 4, pdb = { max_unavailable = 1 } }
"#;
const EMPTY_OLD: &str = "kubectl cordon old-1 old-2\nkubectl drain old-1 old-2\n";

fn retire(runbook: &str, flags: &str) -> CommandOutput {
    let dir = TestDir::with_files(&[("pools.toml", POOLS), ("retire.sh", runbook)]);
    dir.run(&format!("run pools.toml --runbook retire.sh --seeds 2 --no-out {flags}"))
}

#[test]
fn an_emptied_pool_may_stay_cordoned_or_be_deleted() {
    for ending in ["", "kubectl delete node old-1\n", "kubectl delete nodes old-1 old-2\nsleep 5m\n"] {
        let result = retire(&format!("{EMPTY_OLD}{ending}"), "-o json").assert_code(0).json();
        assert_eq!(result["findings"][0]["id"], "retired-pool:old");
        assert_eq!(result["findings"][0]["severity"], "warning");
    }
}

#[test]
fn a_pool_that_is_not_retired_gets_its_nodes_back() {
    retire("kubectl drain old-1\n", "").assert_code(1).assert_says("never uncordons it");
    retire("kubectl drain old-1\nkubectl delete node old-1\n", "").assert_code(1).assert_says("deleted node old-1");
    retire("kubectl delete node old-1 old-2\nsleep 5m\n", "").assert_code(1).assert_says("while it had pods");
    let rebooted = format!("{EMPTY_OLD}ssh old-2 sudo reboot\nsleep 5m\n");
    retire(&rebooted, "").assert_code(1).assert_says("never uncordons it");
    let homeless = "kubectl cordon old-1 old-2\nkubectl drain old-1 old-2 --disable-eviction\nsleep 5\n";
    retire(homeless, "--set app.web.spread=one-per-host").assert_code(1).assert_says("uncordon");
}

#[test]
fn a_deleted_node_registers_again_when_its_kubelet_restarts() {
    let runbook =
        "kubectl drain old-1\nkubectl delete node old-1\nssh old-1 sudo systemctl restart kubelet\nsleep 60\n";
    retire(&format!("{runbook}kubectl wait --for=condition=Ready node/old-1\n"), "").assert_code(0);
}

#[test]
fn a_pool_is_not_retired_while_an_autoscaler_refills_it() {
    let dir = TestDir::with_files(&[("retire.sh", &format!("{EMPTY_OLD}kubectl delete node old-1 old-2\n"))]);
    let pools = POOLS.replace("\"old\", count = 2", "\"old\", count = 2, min_size = 0, max_size = 4");
    let apart = pools.replace("replicas = 4, pdb = { max_unavailable = 1 }", "replicas = 3, spread = \"one-per-host\"");
    dir.write("pools.toml", format!("{apart}[[actor]]\nname = \"cluster-autoscaler\"\n"));
    let output = dir.run("run pools.toml --runbook retire.sh --seed 1 --no-out").assert_code(1);
    assert!(!output.stdout.contains("WARNING"), "{}", output.stdout);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn no_other_command_passes_such_a_runbook() {
        let dir = cluster();
        dir.write("steps.sh", format!("{UNSIMULATED}\n{DRAIN}"));
        dir.write("harm.sh", format!("kubectl delete pod -l app=web\n{UNSIMULATED}\n"));
        let proof = dir.run(&format!("prove {INPUT} --runbook steps.sh")).assert_code(3).assert_has("steps.sh:1");
        assert!(!proof.stdout.contains("--seeds"), "{}", proof.stdout);
        dir.run(&format!("advise {INPUT} --runbook steps.sh --seeds 2")).assert_code(3);
        dir.run(&format!("compare {INPUT} --runbook harm.sh --seeds 2 --vary app.web.replicas=2,3")).assert_code(3);
        dir.write(
            "rare.toml",
            format!("{POOLS}{}", fault_toml("node-power-off", "target = \"each\"\nevery = \"90d\"")),
        );
        dir.run("rare rare.toml --runbook steps.sh --of ready:web --bound 0.5").assert_code(3).assert_has("steps.sh:1");
    }

    #[test]
    fn a_manifest_under_an_autoscaler_is_a_gap_if_it_changes_the_running_count() {
        for (replicas, code) in [(1, 3), (2, 0), (4, 3)] {
            let web = WEB.replace("replicas: 2", &format!("replicas: {replicas}"));
            let web = format!("{web}        resources: {{requests: {{cpu: 500m}}}}\n");
            let dir = autoscaled(&web);
            dir.write("new.yaml", web.replace("nginx:1.27", "nginx:1.28"));
            run(&dir, "kubectl apply -f new.yaml\nkubectl rollout status deploy/web\n", "").assert_code(code);
            run(&dir, "kubectl scale deploy/web --replicas=4\n", "").assert_code(3);
        }
    }
}
