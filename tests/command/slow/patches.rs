//! Tests `advise --patch`: the verdict applies to the written patch, and the report says how to apply the patch.

use rollproof::internals::SearchStage;
use rollproof::internals::advise::advise;
use rollproof::internals::import::import;
use rollproof::internals::{ExecOptions, InputFiles, Patch};
use rollproof::{AdviseOptions, ImportOptions, Scenario, Verdict};
use serde_json::{Value, json};

use crate::common::{TestDir, assert_contains, exec_options};

/// A workload whose only problem is a missing preStop hook.
const WEB_WITHOUT_PRESTOP_YAML: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - {name: exporter, image: exporter}
      - {name: web, image: nginx, ports: [{containerPort: 80}], readinessProbe: {httpGet: {path: /, port: 80}}}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web, namespace: shop}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}
";

/// Runs `advise` in a new directory with these files. Returns the exit code and the standard output.
fn run_advise(files: &[(&str, &str)], arguments: &str) -> (Option<i32>, String) {
    let output = TestDir::with_files(files).run(&format!("advise --seeds 2 --jobs 1 --accept assumed {arguments}"));
    (output.code, output.stdout)
}

#[test]
fn advised_changes_missing_from_the_patch_do_not_count_toward_the_patchs_verdict() {
    let hooked = WEB_WITHOUT_PRESTOP_YAML
        .replace("image: nginx,", "image: nginx, lifecycle: {preStop: {exec: {command: [/wait-shutdown]}}},");
    let files = [("web.yaml", hooked.as_str())];
    let (code, text) = run_advise(&files, "web.yaml --patch fixes");
    assert!(code == Some(1) && text.starts_with("✗ REFUTED with the patch alone"), "{text}");
    assert_contains(&text, "✓ HOLDS once the changes by hand");
    assert_contains(&text, "- Deployment shop/web: make the");
    let result: Value = serde_json::from_str(&run_advise(&files, "web.yaml --patch fixes -o json").1).unwrap();
    let patch = &result["patch"];
    assert_eq!(
        [&result["verdict"], &patch["verdict"], &patch["with_manual"]["verdict"]],
        ["refuted", "refuted", "holds"]
    );
    assert_eq!((&patch["manual"][0]["path"], &patch["affected"]), (&json!("app.web.pre_stop"), &json!(["web"])));
    let (code, text) = run_advise(&files, "web.yaml");
    assert!(code == Some(0) && text.contains("Left to do by hand"), "{text}");
}

#[test]
fn suggested_apply_commands_match_the_kind_of_input() {
    let dump = WEB_WITHOUT_PRESTOP_YAML.replace("namespace: shop}", "namespace: shop, uid: a1}");
    for (files, input, command) in [
        (
            &[("web.yaml", WEB_WITHOUT_PRESTOP_YAML)][..],
            "web.yaml",
            "kustomize create --resources web.yaml\n    kustomize edit add component fixes\n",
        ),
        (
            &[("k8s/web.yaml", WEB_WITHOUT_PRESTOP_YAML), ("k8s/kustomization.yaml", "resources: [web.yaml]")],
            "k8s",
            "cd k8s\n    kustomize edit add component ../fixes\n",
        ),
        (
            &[("dump.yaml", &dump)],
            "dump.yaml",
            "kubectl patch deployment/web -n shop --patch-file \\\n      fixes/deployment-web.yaml\n",
        ),
    ] {
        let (code, text) = run_advise(files, &format!("{input} --patch fixes --full"));
        assert!(code == Some(0) && text.contains(command) && text.contains("restarts the pods"), "{text}");
    }
}

#[test]
fn timed_out_patch_verification_reports_its_seed_count_and_any_failure_found() {
    let (files, options) =
        (InputFiles::of_text("web.yaml", WEB_WITHOUT_PRESTOP_YAML).unwrap(), ImportOptions::default());
    let scenario = Scenario::from_toml(&import(&files, &options).unwrap().scenario).unwrap();
    let stages = std::sync::Mutex::new(Vec::new());
    let progress = |stage: &SearchStage, _, total| stages.lock().unwrap().push((stage.clone(), total));
    let mut work = ExecOptions { progress: &progress, ..exec_options(1) };
    let question = AdviseOptions::default().seeds(3);
    let mut advice = advise(&scenario, &question, &mut work).unwrap();
    assert!(stages.lock().unwrap().iter().any(|(stage, total)| *stage == SearchStage::Assumptions && *total > 1));

    let patch = Patch::new(&advice, &scenario, &files, &options, &Default::default(), &[]).unwrap();
    let patched = Scenario::from_toml(&patch.import(&options).unwrap().scenario).unwrap();
    work.is_out_of_time = &|| true;
    let trial = patch.verify(&patched, 3, &mut work).unwrap().patch_only;
    assert_eq!((trial.verdict, trial.figures.seeds), (Verdict::Undecided, 1));
    advice.after.failing = 1;
    advice.findings = advice.fixes.iter().map(|fix| fix.finding.clone()).collect();
    let advice = trial.conclude(advice);
    assert_eq!((advice.verdict, advice.out_of_time), (Verdict::Refuted, true));
}
