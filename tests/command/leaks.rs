//! Environment values, arguments and the data of Secrets reach no file that a command saves.

use crate::common::servers::Server;
use crate::common::{TestDir, flow_style_manifest, scaled, set_indices};
use crate::harness::read_tree;

const MARKER: &str = "hunter2marker";
/// `MARKER` in base64, as a Secret has it.
const ENCODED_MARKER: &str = "aHVudGVyMm1hcmtlcg==";
const PRINTERS: [&str; 6] = [
    "kubectl get deploy -A -o yaml",
    "kubectl get deployments,pods,pdb -n shop -o json",
    "kubectl get deploy web -n shop -o jsonpath='{.spec.template.spec.containers[*].env[*].value}'",
    "kubectl get pods -n shop -o custom-columns=ARGS:.spec.containers[*].args",
    "kubectl describe deploy web -n shop",
    "kubectl get deploy web -n shop -o yaml > web.copy\ncat web.copy",
];
const DRAIN: &str = "kubectl drain workers-1 --ignore-daemonsets\nkubectl uncordon workers-1\n";

fn manifests(index: u64) -> String {
    let flawed = [Server::sound("web"), Server::single("web"), Server { sleep: 0, ..Server::pair("web") }];
    let private = format!(
        "name: main, env: [{{name: PASSWORD, value: env-{MARKER}}}], command: [serve, --key=command-{MARKER}], \
         args: [--token, argument-{MARKER}],"
    );
    let secret = format!("data: {{key: {ENCODED_MARKER}}}, stringData: {{other: secret-{MARKER}}}");
    flawed[index as usize % flawed.len()].yaml().replace("name: main,", &private)
        + &flow_style_manifest("v1", "Secret", "name: keys, namespace: shop", &secret)
}

fn assert_saves_no_marker(index: u64, command: &str, has_runbook: bool) {
    let printer = PRINTERS[index as usize % PRINTERS.len()];
    let dir = TestDir::with_files(&[("all.yaml", &manifests(index)), ("run.sh", &format!("{printer}\n{DRAIN}"))]);
    let plan = if has_runbook { "--runbook run.sh" } else { "--strategy kubeadm" };
    let output = dir.run(&format!("{command} all.yaml --to 1.35 {plan} --out saved"));
    assert!(matches!(output.code, Some(0 | 1 | 3)), "{command} of set {index}: {}", output.text());
    let saved = read_tree(&dir.join("saved"));
    assert!(!saved.is_empty());
    for (path, bytes) in saved {
        let text = String::from_utf8_lossy(&bytes);
        assert!(
            !text.contains(MARKER) && !text.contains(ENCODED_MARKER),
            "{command} of set {index} leaks into {path:?}"
        );
    }
}

#[test]
fn no_marker_reaches_a_file_of_run() {
    for index in set_indices(scaled(3, 18)) {
        for has_runbook in [false, true] {
            assert_saves_no_marker(index, "run --seed 1 --write html,junit,markdown,sarif", has_runbook);
        }
    }
}

/// Commands that pass on the value `VALUE`.
const PASSED_VALUES: &str = r#"ssh workers-1 'sudo TOKEN=VALUE systemctl restart kubelet'
ssh workers-1 sudo -E TOKEN=VALUE systemctl daemon-reload
ssh workers-1 "export TOKEN='a VALUE'; OTHER=\"é VALUE\" sudo systemctl daemon-reload"
A=VALUE
for n in $(kubectl get nodes -o name); do sh -c "TOKEN='$A' sleep 1"; done
RELOAD="sudo TOKEN=VALUE systemctl daemon-reload"
SETTINGS="TOKEN=VALUE"
ssh workers-1 "$RELOAD && sudo $SETTINGS systemctl daemon-reload"
B=VALUE
kubectl set env -n shop deploy/web A=VALUE "B=postgres://u:$B@db" -e C=VALUE --env=D=VALUE
kubectl patch -n shop deploy web --type json \
  -p '[{"op":"replace","path":"/spec/template/spec/containers/0/env/0/value","value":"VALUE"}]'
tee secret.yaml <<EOF
apiVersion: v1
kind: Secret
metadata:
  name: more
stringData:
  key: VALUE
EOF
kubectl get deploy web -n shop -o yaml
"#;

#[test]
fn no_value_that_a_runbook_passes_on_is_saved() {
    let runbook = PASSED_VALUES.replace("VALUE", MARKER);
    let dir = TestDir::with_files(&[("all.yaml", &manifests(0)), ("run.sh", &runbook)]);
    let result = dir.run("run all.yaml --runbook run.sh --seed 1 --write html --out saved -o json").json();
    let commands = result["upgrade"]["commands"].as_array().unwrap();
    assert!(commands.len() > 10 && commands.iter().all(|command| command["exit_code"] == 0), "{commands:?}");
    for (path, bytes) in read_tree(&dir.join("saved")) {
        let text = String::from_utf8_lossy(&bytes);
        assert_eq!(text.lines().find(|line| line.contains(MARKER)), None, "{path:?}");
        if path.ends_with("scenario.toml") {
            dir.write("stored.toml", &*text);
        }
    }
    let again = dir.run("run stored.toml --seed 1 --no-out -o json").json();
    assert_eq!(again["upgrade"], result["upgrade"]);
}

#[test]
fn a_masked_command_has_the_effect_of_its_real_value() {
    let revisions = |value: &str| {
        let runbook = format!(
            "kubectl set env -n shop deploy/web PASSWORD={value}\nkubectl rollout history -n shop deploy/web\n"
        );
        let dir = TestDir::with_files(&[("all.yaml", &manifests(0)), ("run.sh", &runbook)]);
        let result = dir.run("run all.yaml --runbook run.sh --seed 1 --no-out -o json").json();
        result["upgrade"]["commands"][1]["output"].as_str().unwrap().lines().count()
    };
    assert_eq!(revisions("other"), revisions(&format!("env-{MARKER}")) + 1);
}

#[test]
fn no_facts_file_is_proposed_where_a_chart_would_include_it() {
    let dir = TestDir::with_files(&[("chart/Chart.yaml", "name: a\n"), ("chart/out/all.yaml", &manifests(0))]);
    let run = "run chart/out --strategy eks --seeds 2 --no-out";
    dir.run(run).assert_code(3).assert_says("--facts rollproof-facts.toml");
    dir.write("chart/.helmignore", "rollproof-facts.toml\n");
    dir.run(run).assert_code(3).assert_says("chart/out/rollproof-facts.toml");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn no_marker_reaches_a_file_of_prove_or_compare() {
        let prove = "prove --faults 0 --bound 0.3 --write html,junit,markdown,sarif";
        let compare = "compare --seeds 2 --vary app.web.replicas=2,3 --write html,markdown";
        for index in set_indices(scaled(2, 18)) {
            for (command, has_runbook) in [(prove, false), (prove, true), (compare, false), (compare, true)] {
                assert_saves_no_marker(index, command, has_runbook);
            }
        }
    }
}
