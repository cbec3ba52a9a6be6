//! `advise` changes only what the input calls for, and makes nothing worse.

use serde_json::Value;

use crate::common::TestDir;
use crate::common::servers::Server;

const ADVISE: &str = "advise app.yaml --to 1.36 --seeds 2 --keep strategy --accept assumed";

/// A scenario with one workload, `web`, that has these keys.
fn scenario(strategy: &str, keys: &str) -> TestDir {
    let text = format!(
        "schema = 1\ncluster.version = {{ from = '1.34.1', to = '1.35.0' }}\nstrategy.name = '{strategy}'\n\
         node_pool = [{{ name = 'workers', count = 3 }}, \
         {{ name = 'clients', count = 1, upgrade = false, runs_apps = false }}]\n\
         [app.web]\ntraffic.users = {{ from = 'pool:clients', rps = 20 }}\n{keys}\n"
    );
    TestDir::with_files(&[("plan.toml", &text)])
}

fn changed_paths(advice: &Value) -> Vec<&str> {
    let changes = advice["changes"].as_array().expect("a list of changes");
    changes.iter().filter_map(|change| change["path"].as_str()).collect()
}

#[test]
fn pods_that_the_liveness_probe_keeps_from_starting_get_a_startup_probe() {
    let keys =
        "replicas = 2\nreadiness = {}\nliveness = {}\npre_stop = '10s'\npdb.max_unavailable = 1\nstart_up = '45s'";
    let dir = scenario("eks-managed", keys);
    let report = dir.run("run plan.toml --seed 1 --no-out").assert_code(1);
    report.assert_says("The liveness probe can restart a container").assert_says("Fix: a startup probe");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;
    use crate::common::answers;

    #[test]
    fn a_guessed_start_up_gets_no_startup_probe() {
        let server = Server { sleep: 0, ..Server::sound("web") }.yaml();
        let server = server.replace("readinessProbe", "livenessProbe: {httpGet: {port: 8080}}, readinessProbe");
        let dir = TestDir::with_files(&[("app.yaml", &server)]);
        let advice = dir.run(&format!("{ADVISE} -o json")).assert_code(0).json();
        assert_eq!(changed_paths(&advice), ["app.web.pre_stop"]);
        let result = dir.run("run app.yaml --to 1.36 --seeds 2 --no-out -o json").assert_code(1).json();
        assert_eq!(result["findings"][0]["fix"], "a 10 s preStop sleep");
    }

    #[test]
    fn the_grace_period_grows_only_if_the_sleep_leaves_too_little_of_it() {
        for (grace, is_needed) in [(20, false), (19, true)] {
            let keys = format!("replicas = 2\nreadiness = {{}}\npdb.max_unavailable = 1\ngrace = '{grace}s'");
            let dir = scenario("gke-surge", &keys);
            let advice = dir.run("advise plan.toml --seeds 2 --keep strategy -o json").assert_code(0).json();
            assert_eq!(changed_paths(&advice).contains(&"app.web.grace"), is_needed, "{advice}");
        }
    }

    #[test]
    fn a_single_pod_that_clients_reach_only_without_tcp_gets_no_second_replica() {
        for (ports, is_scaled) in [
            ("{port: 51820, protocol: UDP}", false),
            ("{name: a, port: 3868, protocol: SCTP}, {name: metrics, port: 9090}", false),
            ("{name: a, port: 443, protocol: UDP}, {name: b, port: 443}", true),
        ] {
            let server = Server::single("web").yaml();
            let (head, tail) = server.split_once("ports: [{port:").expect("a Service");
            let (_, rest) = tail.split_once(']').expect("the end of its ports");
            let dir = TestDir::with_files(&[("app.yaml", &format!("{head}ports: [{ports}]{rest}"))]);
            let advice = dir.run(&format!("{ADVISE} -o json")).assert_code(i32::from(!is_scaled)).json();
            assert_eq!(changed_paths(&advice).contains(&"app.web.replicas"), is_scaled, "{ports}");
        }
    }

    #[test]
    fn a_pdb_that_blocks_a_whole_batch_comes_with_a_smaller_batch() {
        let dir = scenario("kubespray", "replicas = 3\nreadiness = {}\npre_stop = '10s'");
        let advise = "advise plan.toml --seeds 2 --set strategy.serial=3 --accept violation:version-skew -o json";
        let advice = dir.run(advise).assert_code(0).json();
        assert_eq!(changed_paths(&advice), ["app.web.pdb", "strategy.serial"]);

        let kept = dir.run(&format!("{advise} --keep strategy")).assert_code(1).json();
        assert_eq!(kept["findings"][0]["fix"], "no safe change, because the usual fix would block the drain");
    }

    /// The stand-in for kustomize adds the labels and selectors by removing each `#+`.
    #[cfg(unix)]
    #[test]
    fn a_pdb_gets_the_labels_that_kustomize_supplies_unless_another_overlay_has_one() {
        use std::os::unix::fs::PermissionsExt;
        const APP: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 1
  #+selector: {matchLabels: {app: web}}
  template:
    #+metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: shop:1
        readinessProbe: {httpGet: {port: 80}}
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  #+selector: {app: web}
  ports: [{port: 80}]
";
        let dir = TestDir::with_files(&[("base/app.yaml", APP), ("base/kustomization.yaml", "resources: [app.yaml]")]);
        let program = dir.write("bin/kustomize", "#!/bin/sh\nsed 's/#+//' \"$2/app.yaml\"\n");
        std::fs::set_permissions(program, PermissionsExt::from_mode(0o755)).expect("the script exists");
        let is_complete = |folder: &str| {
            let mut command = dir
                .command(&format!("advise base --render --strategy kubectl-drain --seeds 1 -o json --patch {folder}"));
            command.env("PATH", format!("{}:/usr/bin:/bin", dir.join("bin").display()));
            crate::harness::output_of(&mut command).json()["patch"]["diff"]["complete"] == true
        };
        assert!(is_complete("alone"));
        assert!(dir.read("alone/fixes.diff").contains("+    matchLabels:\n+      app: web\n"));

        let pdb = "apiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata: {name: budget}\n\
        spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}\n";
        dir.write("prod/pdb.yaml", pdb);
        dir.write("prod/kustomization.yaml", "resources: [../base, pdb.yaml]");
        assert!(!is_complete("shared"));
    }

    #[cfg(feature = "playground")]
    #[test]
    fn the_playground_edits_text_that_a_tool_wrote_and_a_count_with_a_comment() {
        let manifests = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\nspec:\n  replicas: 1\n  \
        selector: {matchLabels: {app: web}}\n  template:\n    metadata: {labels: {app: web}}\n    spec:\n      \
        containers:\n      - name: web\n        image: web:1\n        ports: [{containerPort: 80}]\n---\n\
        {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}\n";
        for (old, new) in [
            ("apiVersion: apps", "# Source: shop/templates/web.yaml\napiVersion: apps"),
            ("  name: web\nspec", "  name: web\n  uid: 0a1b\n  resourceVersion: '7'\nspec"),
            ("replicas: 1", "replicas: 1 # for now"),
        ] {
            let dir = TestDir::with_files(&[("app.yaml", &manifests.replace(old, new))]);
            dir.run("advise app.yaml --strategy kubectl-drain --seeds 1 --patch fixes --edits e.json");
            let edits: Value = serde_json::from_str(&dir.read("e.json")).expect("JSON");
            let text = edits["texts"][0].as_str().unwrap_or_default();
            assert!(edits["complete"] == true && text.contains("replicas: 2") && text.contains("preStop"), "{edits}");
            assert_eq!(dir.read("fixes/fixes.diff").contains("has the comment"), new.contains("for now"));
        }
    }

    #[test]
    fn the_diff_and_the_lines_that_end_the_report_are_the_whole_way_to_a_pass() {
        let store = Server { kind: "StatefulSet", ..Server::single("db") };
        let closed = Server { pdb: Some("maxUnavailable: 0"), ..store.clone() };
        let release = "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: logs}, spec: {}}\n";
        for (store, more, keep) in [(&store, "", "app.db"), (&closed, release, "app.db"), (&store, "", "app")] {
            let web = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\nspec:\n  replicas: 1\n  \
            selector: {matchLabels: {app: web}}\n  template:\n    metadata: {labels: {app: web}}\n    spec:\n      \
            containers:\n      - name: web\n        image: web:1\n        ports: [{containerPort: 80}]\n---\n\
            {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}\n";
            let dir =
                TestDir::with_files(&[("in/web.yaml", web), ("in/db.yaml", &format!("{}\n---\n{more}", store.yaml()))]);
            let report =
                dir.run(&format!("advise in --strategy kubectl-drain --seeds 1 --keep {keep} --patch fixes --full"));
            let report = report.assert_code(1).assert_says("To pass, accept what has no fix").stdout;
            dir.write("in/rollproof-facts.toml", answers::favourable(&answers::printed(&report)));
            if keep != "app" {
                let mut git = std::process::Command::new("git");
                assert!(git.args(["apply", "fixes/fixes.diff"]).current_dir(dir.path()).status().unwrap().success());
            }
            dir.run("run in --to 1.36 --strategy gke --no-out").assert_code(0);
        }
    }

    #[test]
    fn a_pod_that_must_stay_alone_gets_a_readiness_probe_only_if_that_helps() {
        for (sleep, is_helped) in [(15, false), (90, true)] {
            let keys = format!("role = 'data-store'\nreadiness = 'none'\npre_stop = '{sleep}s'\ngrace = '2m'");
            let advice = scenario("gke-surge", &keys).run("advise plan.toml --seeds 4 --keep strategy -o json").json();
            assert_eq!(changed_paths(&advice).contains(&"app.web.readiness"), is_helped, "{advice}");
        }
    }

    #[test]
    fn a_stated_start_up_gets_a_startup_probe_if_the_liveness_probe_cuts_it_short() {
        for (slowest, is_needed) in [(15, false), (25, true)] {
            let keys = format!("readiness = {{}}\nliveness = {{}}\nstart_up.uniform = ['2s', '{slowest}s']");
            let advice = scenario("gke-surge", &keys).run("advise plan.toml --seeds 2 --keep strategy -o json").json();
            assert_eq!(changed_paths(&advice).contains(&"app.web.startup"), is_needed, "{advice}");
        }
    }

    #[test]
    fn seeds_that_pass_despite_lost_requests_say_why() {
        const WHY: &str = "Requests are still lost, but you have accepted or allowed that.";
        let dir = scenario("gke-surge", "role = 'data-store'\nreadiness = {}");
        for allowance in ["--accept outage:web", "--max-downtime 10m"] {
            let output = dir.run(&format!("advise plan.toml --seeds 4 --keep strategy {allowance}"));
            output.assert_code(0).assert_says("0 of 4 seeds failed").assert_says(WHY);
        }
    }

    #[test]
    fn a_patch_leaves_a_value_with_a_variable_alone() {
        let web = Server { sleep: 0, ..Server::sound("web") }.yaml();
        for (command, is_patched) in [("sleep 0", true), ("sleep 0 # ${DELAY}", false)] {
            let hook = format!("name: main, lifecycle: {{preStop: {{exec: {{command: [sh, -c, '{command}']}}}}}},");
            let dir = TestDir::with_files(&[("app.yaml", &web.replace("name: main,", &hook))]);
            let report = dir.run(&format!("{ADVISE} --patch fixes --full")).text();
            assert_eq!(dir.join("fixes").exists(), is_patched, "{report}");
        }
    }
}
