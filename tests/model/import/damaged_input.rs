//! Tests of damaged, ambiguous and unrendered input.

use std::path::Path;
use std::sync::atomic::AtomicBool;

use super::*;
use rollproof::GlobPattern;
use rollproof::internals::{Input, NOT_RENDERED};

use crate::common::{BLOCKING_PDB_YAML, TestDir};

const WEB_DEPLOYMENT_YAML: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 3
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      terminationGracePeriodSeconds: 45
      containers:
      - name: web
        image: nginx
        resources:
          requests: {cpu: 500m, memory: 256Mi}
";

const WEB_DEPLOYMENT_PATCH_YAML: &str = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\n\
                         spec: {replicas: 9, template: {spec: {containers: [{name: web}]}}}\n";

/// Imports a directory. The error text has paths relative to it.
fn import_path(root: &Path, exclude: &[GlobPattern]) -> Result<Imported, String> {
    let mut input = Input::default();
    (input.paths, input.exclude) = (vec![root.to_owned()], exclude.to_vec());
    input
        .read(&mut std::io::empty(), &AtomicBool::new(false))
        .and_then(|files| import(&files, &ImportOptions::default()))
        .map_err(|error| error.to_string().replace(&format!("{}/", root.display()), ""))
}

fn import_temp_folder_with(files: &[(&str, &str)]) -> Result<Imported, String> {
    let root = TestDir::with_files(files);
    import_path(root.path(), &[])
}

/// The error for a directory with an intact workload and the given file.
fn import_error_for_file_text(text: &str) -> String {
    import_temp_folder_with(&[("web.yaml", WEB_DEPLOYMENT_YAML), ("x.yaml", text)])
        .err()
        .unwrap_or_else(|| panic!("accepted:\n{text}"))
}

fn unrendered_template_warning_count(imported: &Imported) -> usize {
    imported.messages.iter().filter(|message| message.code == NOT_RENDERED).count()
}

fn imported_web_replicas(imported: &Imported) -> Option<String> {
    scenario_value(imported, "[app.web]", "replicas")
}

#[test]
fn conflicting_definitions_are_rejected_with_both_locations() {
    let error = import_error_for_file_text(&WEB_DEPLOYMENT_YAML.replace("replicas: 3", "replicas: 1"));
    assert!(error.starts_with("x.yaml:1: error[E0104]: Deployment web has a different definition at web.yaml:1"));
}

#[test]
fn identical_copies_in_any_format_are_merged() {
    let json = r#"{"apiVersion": "policy/v1", "kind": "PodDisruptionBudgetList", "items": [{"metadata": {"name": "web",
        "namespace": "default"}, "spec": {"selector": {"matchLabels": {"app": "web"}}, "maxUnavailable": 0}}]}"#;
    let found = import_temp_folder_with(&[
        ("a.yaml", WEB_DEPLOYMENT_YAML),
        ("b.yaml", WEB_DEPLOYMENT_YAML),
        ("c.yaml", BLOCKING_PDB_YAML),
        ("d.json", json),
    ]);
    assert_eq!(found.map(|found| found.objects), Ok(2));
}

#[test]
fn a_damaged_manifest_in_a_directory_is_refused_at_its_line() {
    let list = "apiVersion: v1\nitems:\n- {apiVersion: v1, kind: Node, metadata: {name: a}}\n";
    for (text, line) in [
        (BLOCKING_PDB_YAML.replace("  maxUnavailable", "\tmaxUnavailable"), 6),
        (BLOCKING_PDB_YAML.replace("    matchLabels", "    \tmatchLabels"), 8),
        (BLOCKING_PDB_YAML.replace("kind:", "Kind:"), 1),
        (BLOCKING_PDB_YAML.replace("apiVersion: policy/v1\n", ""), 1),
        (BLOCKING_PDB_YAML.replace("policy/v1", "v1"), 1),
        (BLOCKING_PDB_YAML.replace("Budget", "Budge"), 1),
        (BLOCKING_PDB_YAML.replace("metadata:", "apiVersion: policy/v1\nmetadata:"), 1),
        (BLOCKING_PDB_YAML.replace("  selector:", "---\n  selector:"), 8),
        (BLOCKING_PDB_YAML.replace("spec:\n", "spec:\n<<<<<<< HEAD\n"), 6),
        (format!("{BLOCKING_PDB_YAML}Error from server (Forbidden): nodes is forbidden\n"), 10),
        (format!("{BLOCKING_PDB_YAML}---\napiVer"), 11),
        (format!("{BLOCKING_PDB_YAML}{{\n \"apiVersion\": \"policy/v1\","), 10),
        (list.to_owned(), 1),
        ("Error from server (Forbidden): nodes is forbidden\n".to_owned(), 1),
        (
            format!(
                "{}\tx: 1\n",
                BLOCKING_PDB_YAML.replace("name: web", "name: web\n  note: |\n    {{ $labels.pod }}")
            ),
            11,
        ),
    ] {
        let error = import_error_for_file_text(&text);
        assert!(error.starts_with(&format!("x.yaml:{line}:")) && error.contains("error["), "{text}\n{error}");
    }
}

#[test]
fn valid_pdb_without_a_selector_is_not_mistaken_for_a_truncated_one() {
    let pdb = &BLOCKING_PDB_YAML[..BLOCKING_PDB_YAML.find("  selector").expect("the PDB has a selector")];
    assert_eq!(
        import_temp_folder_with(&[("web.yaml", WEB_DEPLOYMENT_YAML), ("pdb.yaml", pdb)]).map(|found| found.objects),
        Ok(2)
    );
}

#[test]
fn unparsable_manifest_values_are_refused_without_being_quoted_in_the_error() {
    for (good, bad, line) in [("500m", "${CPU}", 18), ("256Mi", "256MB", 18), ("45", "45s", 13), (": 3", ": many", 6)] {
        let text = WEB_DEPLOYMENT_YAML
            .replace("{cpu: 500m, memory: 256Mi}", "{cpu: '500m', memory: 256Mi}")
            .replace(good, bad);
        let error = import_temp_folder_with(&[("web.yaml", &text)]).expect_err(bad);
        assert!(error.starts_with(&format!("web.yaml:{line}: error[E0305]")) && !error.contains(bad), "{error}");
    }
    assert!(
        import_error_for_file_text(&BLOCKING_PDB_YAML.replace(": 0", ": 150%"))
            .starts_with("x.yaml:6: error[E0305]: `maxUnavailable`")
    );
    assert_eq!(
        scenario_value(&import_yaml_text(&WEB_DEPLOYMENT_YAML.replace("500m", "5e-1")), "[app.web]", "cpu").as_deref(),
        Some("500")
    );
    assert!(import_yaml_text(&WEB_DEPLOYMENT_YAML.replace(": 3", ": ${REPLICAS}")).scenario.contains("unrendered:"));
}

#[test]
fn small_cpu_and_memory_requests_are_written_with_their_unit() {
    let scenario = import_yaml_text(&WEB_DEPLOYMENT_YAML.replace("500m", "5m").replace("256Mi", "8Mi")).scenario;
    assert!(scenario.contains("cpu = \"5m\"") && scenario.contains("memory = \"8Mi\""), "{scenario}");
}

#[test]
fn kustomize_patches_and_overlays_are_reported_as_unrendered() {
    let overlay = "resources: [../base, pdb.yaml]\npatches: [{path: web.yaml}]\n";
    let found = import_temp_folder_with(&[
        ("base/kustomization.yaml", "resources: [web.yaml]\n"),
        ("base/web.yaml", WEB_DEPLOYMENT_YAML),
        ("prod/kustomization.yaml", overlay),
        ("prod/pdb.yaml", BLOCKING_PDB_YAML),
        ("prod/web.yaml", &WEB_DEPLOYMENT_YAML.replace("replicas: 3", "replicas: 9")),
        ("staging/kustomization.yaml", overlay),
        ("staging/pdb.yaml", &BLOCKING_PDB_YAML.replace(": 0", ": 1")),
        ("staging/web.yaml", WEB_DEPLOYMENT_PATCH_YAML),
    ])
    .expect("overlays are not duplicates");
    assert_eq!((unrendered_template_warning_count(&found), imported_web_replicas(&found).as_deref()), (2, Some("3")));

    let found = import_temp_folder_with(&[("web.yaml", WEB_DEPLOYMENT_YAML), ("z.yaml", WEB_DEPLOYMENT_PATCH_YAML)])
        .expect("a patch is not a duplicate");
    assert_eq!((unrendered_template_warning_count(&found), imported_web_replicas(&found).as_deref()), (1, Some("3")));

    let truncated = &BLOCKING_PDB_YAML[..BLOCKING_PDB_YAML.find("    matchLabels").expect("the PDB has a selector")];
    let files = [("kustomization.yaml", "namespace: a\nresources: [pdb.yaml]\n"), ("pdb.yaml", truncated)];
    assert!(import_temp_folder_with(&files).is_err_and(|error| error.contains("pdb.yaml:1: error[E0305]")));
}

#[test]
fn a_kustomization_needs_a_build_unless_all_its_resources_were_read() {
    for (resources, warnings) in [("web.yaml", 0), ("web.yaml, pdb.yaml", 1), ("'https://example.org/pdb.yaml'", 1)] {
        let files = [("web.yaml", WEB_DEPLOYMENT_YAML), ("kustomization.yaml", &format!("resources: [{resources}]\n"))];
        assert_eq!(
            import_temp_folder_with(&files).map(|found| unrendered_template_warning_count(&found)),
            Ok(warnings),
            "{resources}"
        );
    }
}

#[test]
fn each_template_and_chart_gets_its_own_warning() {
    let found = import_temp_folder_with(&[
        ("a.yaml", &BLOCKING_PDB_YAML.replace(": 0", ": {{ .Values.max }}")),
        ("b.yaml", &BLOCKING_PDB_YAML.replace(": 0", ": '{{ max }}'")),
        ("c.yaml", &format!("{BLOCKING_PDB_YAML}{{{{- end }}}}\n")),
        ("d.yaml", &BLOCKING_PDB_YAML.replace("  selector:", "  {{- include \"x\" . }}\n  selector:")),
        ("chart/Chart.yaml", "name: web\n"),
        ("web.yaml", WEB_DEPLOYMENT_YAML),
    ]);
    assert_eq!(found.map(|found| (unrendered_template_warning_count(&found), found.objects)), Ok((5, 1)));
}

#[test]
fn files_that_are_not_manifests_are_skipped_and_counted() {
    let found = import_temp_folder_with(&[
        ("compose.yaml", "services: {web: {image: nginx}}\n"),
        ("grafana.yaml", "apiVersion: 1\ndatasources: []\n"),
        ("playbook.yaml", "- name: {{ item }}\n"),
        ("tsconfig.json", "{ // a comment\n \"a\": [}"),
        ("values.yaml", "resources: {limits: {cpu: 1}}\nimage: a\nimage: b\n"),
        ("web.yaml", WEB_DEPLOYMENT_YAML),
    ])
    .expect("the only manifest is intact");
    assert!(found.line().contains("5 files skipped"), "{}", found.line());
    assert!(found.messages.iter().all(|message| message.place.is_empty()), "{:?}", found.messages);
}

#[test]
fn yaml_that_kubernetes_tools_accept_is_read() {
    let both = format!("{WEB_DEPLOYMENT_YAML}---\n{BLOCKING_PDB_YAML}");
    let indent = |text: &str| text.lines().map(|line| format!("  {line}\n")).collect::<String>();
    let notes = "\nNOTES:\nCHART NAME: nginx\n\n** Be patient **\n=======\n  a: b: c\n";
    for text in [
        format!("\n{}---\n{}", indent(WEB_DEPLOYMENT_YAML), indent(BLOCKING_PDB_YAML)),
        format!("\u{feff}{WEB_DEPLOYMENT_YAML}---\n\u{feff}{BLOCKING_PDB_YAML}"),
        both.replace("nginx", "\"nginx\"#pinned").replace("{app: web}", "{app: web}#x"),
        format!("NAME: web\nMANIFEST:\n---\n{both}{notes}"),
        format!("{WEB_DEPLOYMENT_YAML}{notes}---\n# Source: web/templates/pdb.yaml\n{BLOCKING_PDB_YAML}"),
    ] {
        assert_eq!(
            scenario_value(&import_yaml_text(&text), "[app.web]", "pdb").as_deref(),
            Some("{ max_unavailable = 0 }"),
            "{text}"
        );
    }
}

#[test]
fn yaml_aliases_that_multiply_a_long_string_are_rejected() {
    let aliases = |name: &str| vec![format!("*{name}"); 30].join(",");
    let text =
        format!("{BLOCKING_PDB_YAML}s: &s {}\na: &a [{}]\nb: [{}]\n", "x".repeat(4000), aliases("s"), aliases("a"));
    assert!(import_error_for_file_text(&text).contains("error[E0106]: YAML aliases"));
}

#[test]
fn a_duplicate_key_that_may_be_a_secret_is_not_quoted() {
    let secret = "---\napiVersion: v1\nkind: Secret\nmetadata: {name: s}\ndata: {p:hunter2, p:hunter2}\n";
    let messages = format!("{:?}", import_yaml_text(&format!("{WEB_DEPLOYMENT_YAML}{secret}")).messages);
    assert!(messages.contains("duplicate key") && !messages.contains("hunter2"), "{messages}");
}

#[test]
fn excluded_paths_are_not_opened() {
    let too_deep = format!("docs/{}a.yaml", "in/".repeat(40));
    let root = TestDir::with_files(&[("web.yaml", WEB_DEPLOYMENT_YAML), (&too_deep, "")]);
    root.write("docs/a.yaml", b"apiVersion: v\xe4");
    assert!(import_path(root.path(), &[]).is_err());
    let exclude = ["*/docs/*".parse().expect("a pattern")];
    assert_eq!(import_path(root.path(), &exclude).map(|found| found.apps), Ok(1));
}

#[test]
#[cfg(unix)]
fn a_dangling_link_to_a_manifest_is_refused() {
    let root = TestDir::with_files(&[("web.yaml", WEB_DEPLOYMENT_YAML)]);
    std::os::unix::fs::symlink("gone.yaml", root.path().join("pdb.yaml")).expect("a symbolic link");
    assert!(import_path(root.path(), &[]).is_err_and(|error| error.starts_with("pdb.yaml: error[E0101]")));
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_manifest_truncated_anywhere_before_its_last_value_is_refused() {
        let workload = WEB_DEPLOYMENT_YAML.replace("name: web\nspec", "name: api\nspec");
        let service = "apiVersion: v1\nkind: Service\nmetadata:\n  name: web\nspec:\n  selector:\n    app: web\n  ports:\n  - port: 80";
        for (text, last_value) in [
            (BLOCKING_PDB_YAML, BLOCKING_PDB_YAML.rfind("web")),
            (&workload, workload.find("nginx")),
            (service, service.find("80")),
        ] {
            // Truncate the manifest at every length up to its last value. Skip the one length that leaves a valid
            // PodDisruptionBudget without a selector.
            let lengths = 1..=last_value.expect("the value is in the text");
            for length in lengths.filter(|length| !text[..*length].ends_with("maxUnavailable: 0\n")) {
                assert!(import_error_for_file_text(&text[..length]).starts_with("x.yaml:"), "{}", &text[..length]);
            }
        }
    }
}
