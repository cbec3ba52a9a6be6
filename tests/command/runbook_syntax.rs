//! Tests the shell syntax of runbooks: functions, expansions, pipes, node lists and Markdown.

use rollproof::Scenario;
use rollproof::results::{Upgrade, UpgradeResult};

use crate::common::{self, TestDir, assert_contains};

/// The pools are not in the order of their names.
const CLUSTER: &str = r#"schema = 1
cluster.version = { from = "1.34.1", to = "1.34.1" }
cluster.control_plane.replicas = 1
strategy.name = "kubeadm"
node_pool = [
    { name = "web", count = 2, labels = { tier = "front" } },
    { name = "db", count = 1, labels = { tier = "back" } },
]"#;
/// A command that fails without stopping a runbook that tolerates it.
const FAIL: &str = "kubectl get node missing";

fn cluster() -> Scenario {
    common::parse("cluster.toml", CLUSTER, &[])
}

fn simulate(runbook: &str) -> Upgrade {
    let scenario = cluster().with_runbook("r.sh", runbook).unwrap_or_else(|error| panic!("{runbook}\n{error}"));
    common::run(&scenario, 1).upgrade
}

/// What the `echo` commands print, on one line, and whether the runbook completes.
fn echoed(runbook: &str) -> (String, bool) {
    let upgrade = simulate(&runbook.replace("FAIL", FAIL));
    let echoes = upgrade.commands.iter().filter(|command| command.name == "echo");
    let words: Vec<&str> = echoes.map(|command| command.output.trim_end()).collect();
    (words.join(" "), upgrade.result == UpgradeResult::Completed)
}

fn assert_refused(cases: &[(&str, &str)]) {
    for (runbook, reason) in cases {
        let error = cluster().with_runbook("r.sh", runbook).err().unwrap_or_else(|| panic!("accepted: {runbook}"));
        let text = error.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(text.contains("r.sh:") && text.contains(reason), "{runbook}\n{text}");
    }
}

#[test]
fn background_jobs_run_beside_the_shell_until_it_waits() {
    assert_eq!(
        echoed("{ sleep 20; echo c; } & { sleep 10; echo b; } & echo a; wait; echo d"),
        ("a b c d".into(), true)
    );
    assert_eq!(echoed("{ sleep 10; echo b; } & echo a"), ("a b".into(), true));
}

#[test]
fn a_failed_job_stops_the_runbook_at_the_next_wait() {
    assert_eq!(echoed("FAIL & { sleep 10; echo b; } & echo a; wait; echo c"), ("a b".into(), false));
    assert_eq!(echoed("{ FAIL || true; } & wait; echo a"), ("a".into(), true));
}

#[test]
fn words_expand_as_in_bash() {
    for (runbook, output) in [
        ("echo n{1..3} {03..1} {a,b}{,c} '{1..2}' {x}", "n1 n2 n3 03 02 01 a ac b bc {1..2} {x}"),
        ("A={1..2}; E=; echo $A ${E:-x} ${U:-\"y\"} ${A:-z}", "{1..2} x y {1..2}"),
        ("N=a/b/c; echo ${N#a/} ${N#*/} ${N##*/} ${N%/c} ${N%/*} ${N%%/*} ${N#x}", "b/c b/c c a/b a/b a a/b/c"),
        (
            "A=(a 'b c'\nd); for x in \"${A[@]}\"; do echo \"<$x>\"; done; echo ${#A[@]} $A ${A[2]}",
            "<a> <b c> <d> 3 a d",
        ),
        ("f() { echo $# \"$1\"; shift; g \"$@\"; }\nfunction g { echo $#; }\nf 'a b'; f a b c", "1 a b 0 3 a 2"),
        ("X=1; f() { local X=2 Y=$X; g; echo $Y; }; g() { echo $X; }; f; g", "2 1 1"),
        ("set -- a b; f() { echo $1; }; f c; echo $2", "c b"),
        ("echo $(seq 2 4) $(echo node/a | cut -d/ -f2)", "2 3 4 a"),
    ] {
        assert_eq!(echoed(runbook), (output.to_owned(), true), "{runbook}");
    }
}

#[test]
fn a_failure_skips_the_commands_that_bash_would_skip() {
    for (runbook, output, completes) in [
        ("echo a || exit 1; echo b; exit 0", "a b", true),
        ("FAIL || exit; echo a", "", false),
        ("FAIL || echo warning >&2; echo a", "a", true),
        ("die() { local why=$1; echo $why; exit 1; }; FAIL || die x; echo a", "", false),
        ("f() { FAIL; echo a; }; f && echo b || true", "a b", true),
        ("f() { FAIL || return 1; echo a; }; f && echo b || true; echo c", "c", true),
        ("f() { FAIL || return 1; }; f; echo a", "", false),
        ("f() { FAIL || exit 1; }; f || true; echo a", "", false),
        ("ssh web-1 'FAIL || exit 1; echo a' && echo b || true; echo c", "c", true),
    ] {
        assert_eq!(echoed(runbook), (output.to_owned(), completes), "{runbook}");
    }
}

#[test]
fn harmless_commands_and_redirections_are_accepted() {
    let runbook = "set -Eeuo pipefail\nexport KUBECONFIG=$HOME/config\ncd /tmp; date -u +%F; printf '%s\\n' a\n\
                   kubectl config use-context prod >/dev/null 2>&1\nssh web-1 systemctl status kubelet </dev/null\n\
                   /usr/bin/kubectl drain web-1 2>&1 | tee -a drain-$(date +%F).log\nkubectl uncordon web-1 &>>a.log\n";
    let upgrade = simulate(runbook);
    assert_eq!(upgrade.result, UpgradeResult::Completed);
    assert!(upgrade.commands.iter().any(|command| command.output.contains("node/web-1 drained")));
}

#[test]
fn what_cannot_be_modelled_exactly_is_refused_at_its_line() {
    assert_refused(&[
        ("{ kubectl drain web-1 & } &", "in another job"),
        ("ssh web-1 'reboot &'", "not supported on a node"),
        ("ssh web-1 mv /tmp/etcd /var/lib/etcd", "this form of `mv`"),
        ("ssh web-1 killall -9 etcd", "this form of `killall`"),
        ("#!/bin/sh\nkubectl drain web-1 &>/dev/null", "background job"),
        ("ssh web-1 'echo b > /proc/sysrq-trigger'", "a program could read this one"),
        ("ssh web-1 date -s tomorrow", "set the clock"),
        ("kubectl drain web-1 || kubectl drain web-1 --force", "must only print"),
        ("kubectl drain web-1 || exit 0", "must only print"),
        ("kubectl drain web-1 || { echo a; exit; }", "must only print"),
        ("kubectl drain web-1 || true && echo a", "expected the end"),
        ("f() { N=web-2; }; N=web-1; sleep 1 && f || true; kubectl drain $N", "whether a command fails"),
        ("N=a; f() { sleep 1 || return 1; N=b; }; f || true; echo $N", "whether a command fails"),
        ("N=a; sleep 1 && for i in 1; do N=b; done || true; echo $N", "whether a command fails"),
        ("N=a; sleep 1 || N=b; echo $N", "whether a command fails"),
        ("f() { kubectl drain $N; }; N=web-1; N=web-2 f", "start with an assignment"),
        ("readonly N=web-1; N=web-2; echo $N", "read-only"),
        ("exit 0\nkubectl drain web-1", "follows the `exit`"),
        ("sleep 1; exit 1", "always fails"),
        ("kubectl drain $1", "set -- VALUE"),
        ("N=3; echo {1..$N}", "brace expansion"),
        ("if true; then kubectl drain web-1; fi", "no conditions"),
        ("kubectl drain web-1 | head -1", "cannot be piped"),
        ("kubectl get nodes -o name | xargs kubectl drain", "for node in"),
        ("kubectl get pods | grep web && kubectl drain web-1 || true", "cannot decide"),
        ("kubectl drain web-1; kubectl config use-context other", "another context"),
        ("X=$(kubectl drain web-1)", "only kubectl command"),
    ]);
}

#[test]
fn recursion_and_expansion_are_limited() {
    assert_refused(&[
        ("f() { f; }; f", "nested more than 8"),
        ("echo {1..4000000000}", "32 MiB"),
        ("echo {1..999}{1..999}{1..999}", "32 MiB"),
        ("A=('' ''); for i in {1..40}; do A=(\"${A[@]}\" \"${A[@]}\"); done; echo $A", "32 MiB"),
        (&"echo $(".repeat(1000), "more than 8 deep"),
        (&"{\n".repeat(1000), "more than 8 deep"),
    ]);
}

#[test]
fn a_node_list_is_sorted_by_name_and_filtered() {
    for (command, nodes) in [
        ("-o name", "node/db-1 node/master-1 node/web-1 node/web-2"),
        ("-l tier=front -o jsonpath='{.items[*].metadata.name}'", "web-1 web-2"),
        ("-l 'tier notin (front)' --no-headers -o custom-columns=:metadata.name", "db-1 master-1"),
        ("-l '!node-role.kubernetes.io/control-plane' -o=name | sed 's/node\\///' | tail -n +2", "web-1 web-2"),
        ("--no-headers | grep -v control-plane | awk '{ print $1 }'", "db-1 web-1 web-2"),
        ("| grep -E '^db|web-2' | cut -d ' ' -f1 | xargs", "db-1 web-2"),
        ("-o custom-columns=NAME:.metadata.name | head -2", "NAME db-1"),
    ] {
        let runbook = format!("for n in $(kubectl get nodes {command}); do echo $n; done");
        assert_eq!(echoed(&runbook), (nodes.to_owned(), true), "{command}");
    }
}

#[test]
fn a_node_list_that_may_differ_from_the_real_one_is_refused() {
    assert_refused(&[
        ("kubectl drain -l '!gpu'", "label `gpu`"),
        ("kubectl drain -l tier=middle", "selects none"),
        ("kubectl drain web-1 -l tier=back", "either the names"),
        ("echo $(kubectl get nodes -l topology.kubernetes.io/zone!=a -o name)", "label `topology"),
        ("echo $(kubectl get nodes | grep '<none>' | awk '{print $1}')", "roles or ages"),
        ("echo $(kubectl get nodes --no-headers | grep -v gpu | awk '{print $1}')", "roles or ages"),
        ("echo $(kubectl get nodes --no-headers | grep db | awk '{print $1}')", "roles or ages"),
        ("echo $(kubectl get nodes -o name | shuf)", "shuf"),
        ("echo $(kubectl get nodes -o name >/dev/null)", "not supported"),
        ("IFS=,; echo $(kubectl get nodes -o name)", "IFS"),
    ]);
}

#[test]
fn a_node_list_that_has_changed_stops_the_runbook_despite_or_true() {
    let list = "N=$(kubectl get nodes --no-headers | grep -v SchedulingDisabled | awk '{print $1}') || true";
    let upgrade = simulate(&format!("kubectl cordon web-1\n{list}\nkubectl uncordon web-1 $N"));
    assert_contains(upgrade.blocker.as_deref().unwrap_or_default(), "the list has changed");
}

#[test]
fn a_drain_with_a_selector_cordons_all_its_nodes_first() {
    let upgrade = simulate("kubectl drain -l tier=front\nkubectl uncordon --selector=tier");
    assert_eq!(upgrade.result, UpgradeResult::Completed);
    assert!(upgrade.commands[0].output.starts_with("node/web-1 cordoned\nnode/web-2 cordoned\nnode/web-1 drained"));
}

#[test]
fn a_pipe_filters_the_output_and_fails_if_grep_selects_nothing() {
    let upgrade = simulate("kubectl get nodes -o name | grep web | wc -l\nkubectl get nodes | grep NotReady");
    let results: Vec<_> = upgrade.commands.iter().map(|command| command.exit_code).collect();
    assert_eq!((upgrade.commands[0].output.as_str(), results), ("2\n", vec![Some(0), Some(1)]));
}

#[test]
fn yum_installs_packages_as_apt_does() {
    let upgrade = simulate("ssh web-1 sudo yum install -y kubelet-'1.34.2-*' --disableexcludes=kubernetes");
    assert_contains(upgrade.blocker.as_deref().unwrap_or_default(), "installed a kubelet on node web-1");
    assert_refused(&[("ssh web-1 sudo dnf upgrade -y", "takes packages")]);
}

#[test]
fn unused_values_are_not_stored_from_functions_arrays_or_defaults() {
    let runbook = "export A=${A:-hunter2}\nreadonly B=(hunter2)\nTIER=front\n\
                   f() { local C=hunter2 D=$1; LAST=$D; }\n\
                   for n in $(kubectl get nodes -l tier=$TIER -o name); do f $n; done\necho $LAST\n";
    let scenario = cluster().with_runbook("r.sh", runbook).unwrap();
    assert!(!rollproof::internals::scenario::document(&scenario).contains("hunter2"));
    assert_eq!(echoed(runbook), ("node/web-2".to_owned(), true));
}

#[test]
fn an_import_keeps_the_node_labels_that_the_runbook_selects_by() {
    let node = |name: &str, rack: &str| {
        let status = "status: {allocatable: {cpu: 2, memory: 4Gi}, nodeInfo: {kubeletVersion: v1.34.1}}";
        common::flow_style_manifest("v1", "Node", &format!("name: {name}, labels: {{rack: {rack}}}"), status)
    };
    let nodes = [node("a", "left"), node("b", "right"), node("c", "left")].concat();
    let runbook = "echo $(kubectl get nodes -l rack=left -o name)";
    let folder = TestDir::with_files(&[("nodes.yaml", &nodes), ("r.sh", runbook)]);
    let run = folder.run("run nodes.yaml --runbook r.sh --seed 1 -o json").json();
    assert_eq!(run["upgrade"]["commands"][1]["output"], "node/a node/c\n");
}

#[test]
fn the_unread_blocks_of_a_markdown_runbook_are_listed() {
    let text = "You need:\n\n- kubectl 1.33 or newer\n\n```yaml\na: b\n```\n\n```sh\nkubectl cordon workers-1\n```\n";
    let web = common::servers::Server::sound("web").yaml();
    let dir = TestDir::with_files(&[("steps.md", text), ("web.yaml", &web)]);
    let output = dir.run("run web.yaml --runbook steps.md --seed 1 --no-out");
    assert_ne!(output.code, Some(2), "{}", output.stderr);
    output.assert_stderr_has("steps.md: code that is not shell is not read: line 5");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn markdown_is_read_by_its_shell_blocks_and_never_overwritten() {
        let text = "# Patch\n\nThe password is hunter2. `kubectl drain` evicts pods; see `kubectl get pods`.\n\n\
                    1. Drain:\n\n   ```sh\n   kubectl drain \\\n     web-1\n   ```\n\n```yaml\nkind: Pod\n```\n\n\
                    ```console\n$ kubectl uncordon web-1\nnode/web-1 uncordoned\n```\n";
        let folder = TestDir::with_files(&[("c.toml", CLUSTER), ("r.md", text)]);
        let run = folder.run("run c.toml --runbook r.md --seed 1 -o json --no-out").assert_code(0).json();
        let lines: Vec<_> = run["upgrade"]["commands"].as_array().unwrap().iter().map(|it| &it["location"]).collect();
        assert_eq!(lines, ["r.md:8", "r.md:17"]);
        let stored = folder.run("check c.toml --runbook r.md --resolved").stdout;
        assert!(stored.contains("uncordon") && !stored.contains("hunter2"), "{stored}");
        folder.run_with_stdin("shell c.toml --runbook r.md", "sleep 1\nsave\nsave r.md\n");
        assert_eq!(folder.read("r.md"), text);
        for step in [
            "Run `kubectl drain web-2`.",
            "Then `helm upgrade web .`.",
            "Next, run kubectl delete pod web-0 and wait.",
            "Log in and `sudo reboot`.",
            "    for n in web-1 web-2; do ssh $n sudo reboot; done",
            "| 1 | kubectl delete pod -l app=web |",
            "    kubectl drain web-2",
            "    ansible-playbook -i prod reboot.yml",
            "```console\n# ssh web-2 reboot\n```",
            "Then run kubectl -n shop delete pod --all to restart them.",
            "```powershell\nPS C:\\> kubectl -n shop delete pod --all\n```",
            "```text\nKUBECONFIG=prod.conf kubectl cordon web-2\n```",
            "```console\n$ kubectl get nodes\nreboot\n```",
        ] {
            folder.write("r.md", format!("{text}\n{step}\n"));
            folder.run("run c.toml --runbook r.md").assert_error(2, "would not be simulated");
        }
        for prompt in ["me@bastion:~$", "[root@bastion ~]#", "%", "❯", "bastion$", "(prod) $", "bastion:~#"] {
            folder.write("r.md", format!("```console\n$ kubectl get nodes\n{prompt} kubectl cordon web-1\n```\n"));
            folder.run("run c.toml --runbook r.md --seed 1 --no-out").assert_code(1).assert_says("uncordon");
        }
        for language in ["console", "zsh"] {
            folder.write("r.md", format!("```{language}\nkubectl cordon web-1\n```\n"));
            folder.run("run c.toml --runbook r.md --seed 1 --no-out").assert_code(1).assert_says("uncordon");
        }
    }

    #[test]
    fn a_runbook_that_upgrades_nothing_keeps_the_version_unless_a_target_is_given() {
        let spec = "spec: {replicas: 1, selector: {matchLabels: {app: a}}, \
                    template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: a}]}}}";
        let manifest = common::flow_style_manifest("apps/v1", "Deployment", "name: a", spec);
        let install = "ssh workers-1 apt-get install kubeadm";
        for (runbook, options, completes) in [
            ("sleep 1", "", true),
            ("sleep 1", "--to 1.35", false),
            ("sleep 1", "--from 1.34", true),
            ("sleep 1", "--from 1.34 --to 1.35", false),
            ("sleep 1", "--set cluster.version.to=1.36.0", false),
            (install, "", false),
            (install, "--from 1.34", false),
        ] {
            let folder = TestDir::with_files(&[("a.yaml", &manifest), ("r.sh", runbook)]);
            let run = folder.run(format!("run a.yaml --runbook r.sh --seed 1 -o json {options}").trim_end()).json();
            assert_eq!(run["upgrade"]["blocker"].is_null(), completes, "{runbook} {options}: {}", run["upgrade"]);
        }
        for (installed, target) in [("1.34.5", "1.34.2 to 1.34.5"), ("1.35.1", "1.34.2 to 1.35.0")] {
            let runbook = format!("{install}={installed}-1.1");
            let folder = TestDir::with_files(&[("a.yaml", &manifest), ("r.sh", &runbook)]);
            folder.run("run a.yaml --runbook r.sh --seed 1 --no-out --from 1.34.2").assert_code(1).assert_says(target);
        }
    }
}
