//! The diff for a user's own chart, with the real helm. `.ci/run` installs it, and runs these tests with `--ignored`.
#![cfg(unix)]

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use crate::common::{TestDir, assert_contains};
use crate::harness::{CommandOutput, output_of};

/// One drain shows the flaws of these workloads, in a fraction of the time of an upgrade.
const OPTIONS: &str = "--render --to 1.36 --strategy kubectl-drain --accept assumed";
/// The keys of all lines that the advised fixes add or change.
const FIX_KEYS: &str = "replicas lifecycle preStop sleep seconds maxUnavailable minAvailable";

/// A Deployment and its Service. `NAME` and `REPLICAS` are expressions, and `SETTINGS` has the `image`.
const WORKLOAD: &str = "\
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ NAME }}
  annotations:
    owner: shop
spec:
  replicas: REPLICAS
  selector:
    matchLabels:
      app: {{ NAME }}
  template:
    metadata:
      labels:
        app: {{ NAME }}
    spec:
      containers:
        - name: main
          image: {{ SETTINGS.image }}
          ports:
            - containerPort: 80
          # The server has no other endpoint.
          readinessProbe:
            httpGet: {path: /, port: 80}
          {{- with SETTINGS.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ NAME }}
spec:
  selector:
    app: {{ NAME }}
  ports:
    - port: 80
";

fn workload(name: &str, settings: &str, replicas: &str) -> String {
    WORKLOAD.replace("NAME", name).replace("SETTINGS", settings).replace("REPLICAS", replicas)
}

/// Has a port and a Service only if its settings say `served`, and otherwise needs no fix.
fn optional_server(name: &str, settings: &str, replicas: &str) -> String {
    let text = WORKLOAD.replace("          ports:", "          {{- if SETTINGS.served }}\n          ports:");
    let text = text.replace("          {{- with", "          {{- end }}\n          {{- with");
    let text = text.replace("---\napiVersion: v1", "{{- if SETTINGS.served }}\n---\napiVersion: v1") + "{{- end }}\n";
    text.replace("NAME", name).replace("SETTINGS", settings).replace("REPLICAS", replicas)
}

fn single() -> String {
    workload(".Release.Name", ".Values", "{{ .Values.replicaCount }}")
}

fn chart(template: &str, values: &str) -> TestDir {
    let dir = TestDir::with_files(&[
        ("chart/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n"),
        ("chart/templates/deployment.yaml", template),
        ("chart/values.yaml", values),
    ]);
    tool(&dir, "git init --quiet");
    dir
}

fn tool(dir: &TestDir, line: &str) -> String {
    let words: Vec<_> = line.split(' ').collect();
    output_of(Command::new(words[0]).args(&words[1..]).current_dir(dir.path())).assert_code(0).stdout
}

fn advise(dir: &TestDir, input: &str) -> CommandOutput {
    dir.run(&format!("advise {input} {OPTIONS} --seeds 1 --patch fixes"))
}

/// The lines of each object that is no new PDB, without those that a fix sets.
fn without_fixes(rendering: &str) -> BTreeSet<Vec<&str>> {
    let is_fix = |line: &&str| FIX_KEYS.split(' ').any(|key| line.trim().starts_with(&format!("{key}:")));
    let objects = rendering.split("---\n").filter(|object| !object.contains("kind: PodDisruptionBudget"));
    objects.map(|object| object.lines().filter(|line| !is_fix(line) && !line.trim().is_empty()).collect()).collect()
}

/// Applies the diff for `input`, which must then hold. `release` are helm's arguments for it. Returns the diff.
fn assert_fixed(dir: &TestDir, input: &str, release: &str) -> String {
    let before = tool(dir, &format!("helm template {release}"));
    advise(dir, input).assert_code(0).assert_says("HOLDS with the edited files");
    tool(dir, "git apply fixes/fixes.diff");
    tool(dir, "helm lint chart");
    assert_eq!(without_fixes(&tool(dir, &format!("helm template {release}"))), without_fixes(&before));
    dir.run(&format!("run {input} {OPTIONS} --seeds 4 --no-out")).assert_code(0);
    assert_eq!(std::fs::read_dir(dir.join("fixes")).unwrap().count(), 2, "only the diff and the report");
    dir.read("fixes/fixes.diff")
}

#[test]
#[ignore = "needs helm"]
fn a_chart_without_other_values_gets_its_fields_stated_and_a_template_for_the_pdb() {
    for line_end in ["\n", "\r\n"] {
        let dir = chart(&single().replace('\n', line_end), &"image: web:1\nreplicaCount: 1\n".replace('\n', line_end));
        assert_fixed(&dir, "chart", "chart");
        assert_eq!(dir.read("chart/values.yaml"), "image: web:1\nreplicaCount: 2\n".replace('\n', line_end));
        let hook =
            "                seconds: 10\n          # The server has no other endpoint.\n".replace('\n', line_end);
        assert_contains(&dir.read("chart/templates/deployment.yaml"), &hook);
        let pdb = dir.read("chart/templates/pdb.yaml");
        assert!(pdb.contains("app: {{ .Release.Name }}") && !pdb.contains("owner"), "{pdb}");
    }
}

#[test]
#[ignore = "needs helm"]
fn the_fixes_of_one_environment_leave_the_others_alone() {
    let dir = chart(&single(), "image: web:1\nreplicaCount: 1\n");
    dir.write("prod.yaml", "# Nothing differs yet.\n");
    let defaults = tool(&dir, "helm template chart");
    assert_fixed(&dir, "chart --values prod.yaml", "chart --values prod.yaml");
    assert_eq!(tool(&dir, "helm template chart"), defaults);
}

#[test]
#[ignore = "needs helm"]
fn a_schema_that_allows_no_new_value_does_not_move_the_fix_to_other_environments() {
    let dir = chart(&single(), "image: web:1\nreplicaCount: 1\n");
    let schema = r#"{"additionalProperties": false, "properties": {"image": {}, "replicaCount": {}}}"#;
    dir.write("chart/values.schema.json", schema);
    dir.write("prod.yaml", "replicaCount: 2\n");
    advise(&dir, "chart --values prod.yaml --full").assert_code(1).assert_says("No value sets");
    assert!(!dir.join("fixes/fixes.diff").exists());
}

#[test]
#[ignore = "needs helm"]
fn a_spread_that_selects_by_the_name_of_the_release_stays_in_its_environment() {
    for (name, is_patched) in [("", false), (" --release-name shop", true)] {
        let dir = chart(&single(), "image: web:1\nreplicaCount: 1\n");
        dir.write("prod.yaml", "replicaCount: 1\n");
        let defaults = tool(&dir, "helm template chart");
        let input = format!("chart --render --values prod.yaml{name}");
        dir.run(&format!(
            "advise {input} --to 1.36 --strategy in-place-no-drain --keep strategy --seeds 4 --patch fixes"
        ));
        tool(&dir, "git apply fixes/fixes.diff");
        assert_eq!(tool(&dir, "helm template chart"), defaults);
        assert_eq!(dir.read("prod.yaml").contains("maxSkew"), is_patched);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_loop_or_a_helper_gets_a_value_for_only_the_workload_that_needs_it() {
    let unserved =
        |settings: &str, name: &str| optional_server(name, settings, &format!("{{{{ {settings}.replicas }}}}"));
    let by_key = "apps:\n  web: {image: web, replicas: 1, served: true}\n  batch: {image: batch, replicas: 1}\n";
    let listed = "apps:\n- name: batch\n  image: batch\n  replicas: 1\n- name: web\n  image: web\n  replicas: 1\n  served: true\n";
    let calls = "{{- range $name, $app := .Values.apps }}\n{{ include \"app\" (dict \"name\" $name \"app\" $app) }}\n{{- end }}";
    for (template, values) in [
        (format!("{{{{- range $name, $app := .Values.apps }}}}\n{}{{{{- end }}}}", unserved("$app", "$name")), by_key),
        (format!("{{{{- range .Values.apps }}}}\n{}{{{{- end }}}}", unserved("", ".name")), listed),
        (format!("{{{{- define \"app\" }}}}\n{}{{{{- end }}}}\n{calls}", unserved(".app", ".name")), by_key),
    ] {
        let dir = chart(&template, values);
        assert_fixed(&dir, "chart", "chart");
        let rendered = tool(&dir, "helm template chart");
        let counts = ["preStop", "replicas: 2", "kind: PodDisruptionBudget"].map(|fix| rendered.matches(fix).count());
        assert_eq!(counts, [1; 3], "{rendered}");
    }
}

#[test]
#[ignore = "needs helm"]
fn the_value_that_a_library_or_an_unusual_name_hides_is_set_and_not_overridden() {
    for key in ["replicaCount", "size"] {
        let dir = chart("{{ include \"base.app\" . }}\n", "image: web:1\n");
        let helper = workload(".Release.Name", ".Values", &format!("{{{{ .Values.{key} | default 1 }}}}"));
        dir.write("chart/charts/base/Chart.yaml", "apiVersion: v2\nname: base\nversion: 1.0.0\ntype: library\n");
        dir.write(
            "chart/charts/base/templates/_app.tpl",
            format!("{{{{- define \"base.app\" }}}}\n{helper}{{{{- end }}}}"),
        );
        dir.write("chart/Chart.yaml", dir.read("chart/Chart.yaml") + "dependencies: [{name: base, version: 1.0.0}]\n");
        assert_fixed(&dir, "chart", "chart");
        assert_contains(&tool(&dir, &format!("helm template chart --set {key}=6")), "replicas: 6");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_pdb_that_has_only_a_minimum_gets_a_value_for_its_maximum() {
    let pdb = "---\napiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata:\n  name: web\nspec:\n  \
               minAvailable: {{ .Values.pdb.min }}\n  selector:\n    matchLabels:\n      app: {{ .Release.Name }}\n";
    let dir = chart(&(single() + pdb), "image: web:1\nreplicaCount: 2\npdb:\n  min: 2\n");
    assert_fixed(&dir, "chart", "chart");
    assert_contains(&dir.read("chart/values.yaml"), "  min: 2\n  maxUnavailable: 1\n");
}

fn application_set(values_files: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {{name: shop}}\nspec:\n  \
         generators: [{{list: {{elements: [{{app: web, served: 'true'}}, {{app: batch, served: 'false'}}]}}}}]\n  \
         template:\n    metadata: {{name: '{{{{app}}}}'}}\n    spec:\n      destination: {{name: in-cluster, namespace: shop}}\n      \
         source: {{repoURL: 'https://example.com/shop', path: chart, helm: {{valueFiles: [{values_files}], \
         parameters: [{{name: served, value: '{{{{served}}}}'}}]}}}}\n"
    )
}

fn shared_chart() -> TestDir {
    chart(&optional_server(".Release.Name", ".Values", "{{ .Values.replicaCount }}"), "image: web:1\nreplicaCount: 1\n")
}

#[test]
#[ignore = "needs helm"]
fn a_generated_application_gets_its_values_file_and_the_other_release_of_its_chart_stays() {
    let dir = shared_chart();
    dir.write("set.yaml", application_set("'../values/common.yaml', '../values/{{app}}.yaml'"));
    for name in ["common", "web", "batch"] {
        dir.write(format!("values/{name}.yaml"), "image: web:2\n");
    }
    let batch = "helm template batch chart --values values/common.yaml --values values/batch.yaml";
    let before = tool(&dir, batch);
    let diff = assert_fixed(&dir, "set.yaml", "web chart --values values/web.yaml --set served=true");
    assert!(diff.contains("b/values/web.yaml") && !diff.contains("common.yaml"), "{diff}");
    assert_eq!(tool(&dir, batch), before);
}

#[test]
#[ignore = "needs helm"]
fn a_helm_release_gets_the_values_and_asks_for_a_new_version_if_flux_needs_one() {
    for (strategy, is_needed) in [("ChartVersion", true), ("Revision", false)] {
        let dir = chart(&single(), "image: web:1\nreplicaCount: 1\n");
        let release = format!(
            "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: web}}\nspec:\n  chart:\n    \
             spec: {{chart: ./chart, reconcileStrategy: {strategy}, sourceRef: {{kind: GitRepository, name: own}}}}\n"
        );
        dir.write("release.yaml", release);
        let diff = assert_fixed(&dir, "release.yaml", "chart");
        assert_contains(&dir.read("release.yaml"), "  values:\n    replicaCount: 2\n");
        assert_eq!(diff.contains("By hand: Raise `version` in chart/Chart.yaml."), is_needed, "{diff}");
    }
}

#[test]
#[ignore = "needs helm"]
fn a_fix_that_would_change_another_release_is_left_by_hand() {
    let dir = shared_chart();
    dir.write("set.yaml", application_set(""));
    advise(&dir, "set.yaml --full")
        .assert_code(1)
        .assert_says("`replicaCount` makes the change but also changes other");
    assert!(!dir.join("fixes").exists());
}

#[test]
#[ignore = "needs helm"]
fn a_count_from_which_the_chart_derives_something_withholds_no_other_fix() {
    let peers = "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: peers}, data: {count: '{{ .Values.replicaCount }}'}}\n";
    let dir = chart(&(single() + peers), "image: web:1\nreplicaCount: 1\n");
    let patch = &advise(&dir, "chart -o json").assert_code(1).json()["patch"];
    assert_eq!(patch["manual"][0]["path"], "app.release-name.replicas");
    let diff = dir.read("fixes/fixes.diff");
    assert!(diff.contains("+            preStop:") && !diff.contains("+  replicas"), "{diff}");
}

#[test]
#[ignore = "needs helm"]
fn a_packed_dependency_gets_the_post_renderer_beside_the_diff() {
    let dir = chart(&single(), "image: web:1\nreplicaCount: 1\n");
    dir.write("api/Chart.yaml", "apiVersion: v2\nname: api\nversion: 1.0.0\n");
    dir.write("api/values.yaml", "image: api:1\nreplicaCount: 1\n");
    dir.write("api/templates/all.yaml", workload("\"api\"", ".Values", "{{ .Values.replicaCount }}"));
    tool(&dir, "helm package api --destination chart/charts");
    let patch = &advise(&dir, "chart -o json").assert_code(0).json()["patch"];
    assert_eq!(patch["apply"][0]["commands"][0][0], "git");
    assert_contains(&dir.read("fixes/fixes.diff"), "+api:\n+  replicaCount: 2\n");
    let rest = dir.read("fixes/post-renderer/deployment-api.yaml");
    assert!(rest.contains("preStop") && !rest.contains("replicas"), "{rest}");
}

#[test]
#[ignore = "needs helm"]
fn helm_runs_no_more_often_for_more_workloads() {
    let calls = |count: usize| {
        let names = (0..count).map(|index| format!("app{index}"));
        let section = |name: String| format!("{name}:\n  image: web\n  replicaCount: 1\n");
        let dir = chart("", &names.clone().map(section).collect::<String>());
        for name in names {
            let settings = format!(".Values.{name}");
            let template = workload(&format!("\"{name}\""), &settings, &format!("{{{{ {settings}.replicaCount }}}}"));
            dir.write(format!("chart/templates/{name}.yaml"), template);
        }
        let counter = dir.write("bin/helm", "#!/bin/sh\necho >>calls\nPATH=$REAL_PATH exec helm \"$@\"\n");
        std::fs::set_permissions(counter, PermissionsExt::from_mode(0o755)).unwrap();
        let mut command = dir.command(&format!("advise chart {OPTIONS} --seeds 1 --patch fixes"));
        output_of(command.env("REAL_PATH", std::env::var_os("PATH").unwrap()).env("PATH", dir.join("bin")))
            .assert_code(0);
        dir.read("calls").len()
    };
    assert!(calls(8) <= calls(2));
}
