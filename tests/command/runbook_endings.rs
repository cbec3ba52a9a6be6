//! Tests how a runbook ends at a command that is not simulated, in an endless loop, or with a retired node pool.

use serde_json::json;

use crate::changes::{DRAIN, INPUT, WEB, cluster, patch};
use crate::common::{TestDir, flow_style_manifest};
use crate::harness::CommandOutput;

const UNSIMULATED: &str = "kubectl get pods -o jsonpath='{.items[*].status.podIP}'";

fn run(dir: &TestDir, runbook: &str, flags: &str) -> CommandOutput {
    dir.write("steps.sh", runbook);
    dir.run(&format!("run {INPUT} --runbook steps.sh --seeds 2 --no-out {flags}"))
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
    run(&dir, &format!("kubectl delete pod -l app=web\nsleep 10\n{UNSIMULATED}\n"), "").assert_code(1);
    let cordons = "kubectl cordon workers-{1..3}\nkubectl rollout restart deploy/web\n";
    run(&dir, &format!("{cordons}{UNSIMULATED}\nkubectl uncordon workers-{{1..3}}\n"), "").assert_code(3);
}

#[test]
fn scaling_under_an_autoscaler_is_one_gap_for_every_verb() {
    let dir = cluster();
    let target = "spec: {minReplicas: 2, maxReplicas: 6, \
                  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}";
    let autoscaler = flow_style_manifest("autoscaling/v2", "HorizontalPodAutoscaler", "name: web", target);
    dir.write("web.yaml", format!("{WEB}{autoscaler}"));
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
    let rebooted = format!("{EMPTY_OLD}ssh old-2 sudo reboot\nsleep 5m\n");
    retire(&rebooted, "").assert_code(1).assert_says("never uncordons it");
    let homeless = "kubectl cordon old-1 old-2\nkubectl drain old-1 old-2 --disable-eviction\nsleep 5\n";
    retire(homeless, "--set app.web.spread=one-per-host").assert_code(1).assert_says("uncordon");
}
