//! Details in which `--render` must agree with Flux and Argo CD, with scripts standing in for helm and kustomize.
#![cfg(unix)]

use crate::common::{TestDir, flow_style_manifest};
use crate::gitops::{
    GIT_REPOSITORY, application, application_set, checkout, checkout_with_release, git_generator, helm_release, import,
    kustomization, run, workload,
};
use crate::harness::output_of;

/// A checkout in which Flux deploys `plain/` with the settings `post_build`, and whose count is the variable `N`.
fn with_variables(post_build: &str, objects: &str) -> TestDir {
    let dir = checkout();
    dir.write("plain/web.yaml", workload("web").replace("replicas: 1", "replicas: ${N}"));
    let defaults = flow_style_manifest("v1", "ConfigMap", "name: defaults, namespace: flux", "data: {N: '7'}");
    let apps = kustomization("apps", &format!("path: plain, postBuild: {{{post_build}}}"));
    dir.write("all.yaml", GIT_REPOSITORY.to_owned() + &apps + &defaults + objects);
    dir
}

#[test]
fn a_variable_that_a_later_entry_may_set_is_a_gap() {
    let defaults = "{kind: ConfigMap, name: defaults}";
    let secret =
        |key| flow_style_manifest("v1", "Secret", "name: own, namespace: flux", &format!("stringData: {{{key}: a}}"));
    for (entries, more, objects, is_gap) in [
        (format!("{defaults}, {{kind: ConfigMap, name: own}}"), "", String::new(), true),
        (format!("{{kind: ConfigMap, name: own}}, {defaults}"), "", String::new(), false),
        (format!("{defaults}, {{kind: ConfigMap, name: own}}"), ", substitute: {N: '2'}", String::new(), false),
        (format!("{defaults}, {{kind: Secret, name: own}}"), "", String::new(), true),
        (format!("{defaults}, {{kind: Secret, name: own}}"), "", secret("N"), true),
        (format!("{defaults}, {{kind: Secret, name: own}}"), "", secret("OTHER"), false),
    ] {
        let dir = with_variables(&format!("substituteFrom: [{entries}]{more}"), &objects);
        let gaps = import(&dir, "all.yaml --render").1;
        assert_eq!(gaps.contains("unrendered:flux/apps:Kustomization"), is_gap, "{entries}{more}{objects}{gaps}");
    }
}

#[test]
fn a_quoted_variable_in_a_plain_directory_becomes_a_boolean() {
    let dir = with_variables("substitute: {N: '2', ON: 'false'}", "");
    dir.write("plain/cart.yaml", helm_release("cart", r#"{pdb: "${ON}"}"#));
    dir.write("charts/chart/Chart.yaml", "name: chart\nversion: 1.2.3\n");
    import(&dir, "all.yaml --render --charts charts");
    assert_eq!(dir.read("inputs").trim(), r#"{"pdb":false}"#);
}

#[test]
fn an_object_that_flux_skips_is_left_out_and_is_a_gap() {
    let dir = checkout();
    dir.write("all.yaml", GIT_REPOSITORY.to_owned() + &kustomization("apps", "path: plain"));
    for (mark, is_skipped) in [
        ("annotations: {kustomize.toolkit.fluxcd.io/ssa: Ignore}", true),
        ("labels: {kustomize.toolkit.fluxcd.io/reconcile: Disabled}", true),
        ("annotations: {kustomize.toolkit.fluxcd.io/ssa: IfNotPresent}", false),
    ] {
        dir.write("plain/api.yaml", workload("api").replace("{name: api}", &format!("{{name: api, {mark}}}")));
        let (names, gaps) = import(&dir, "all.yaml --render");
        assert_eq!((names == ["/web"], gaps.contains("unrendered:plain/api.yaml")), (is_skipped, is_skipped), "{mark}");
    }
}

#[test]
fn the_file_of_a_generator_is_read_as_yaml_1_1() {
    let dir = checkout();
    dir.write("settings/config.yaml", "a: no\nb: 'no'\nc: 1.10\n");
    let set = application_set(&git_generator("files: [{path: settings/config.yaml}]"), "a", "chart");
    let helm = "path: chart, helm: {parameters: [{name: x, value: '{{a}}-{{b}}-{{c}}'}]}";
    dir.write("set.yaml", set.replace("path: 'chart'", helm));
    import(&dir, "set.yaml --render");
    assert!(dir.read("calls").contains("--set=x=false-no-1.1 "), "{}", dir.read("calls"));
}

#[test]
fn the_namespace_of_helm_moves_no_object_of_an_application() {
    let dir = checkout();
    dir.write("app.yaml", application("shop", "path: chart, helm: {namespace: other}"));
    assert_eq!(import(&dir, "app.yaml --render").0, ["shop/cart"]);
    assert!(dir.read("calls").contains("--namespace=other"));
}

#[test]
fn a_release_can_have_its_own_oci_source_and_skip_the_schema() {
    let dir = checkout();
    dir.write("charts/chart/Chart.yaml", "name: chart\nversion: 1.2.3\n");
    let chart = "chart: {kind: OCIRepository, spec: {url: 'oci://example.com/chart', ref: {tag: 1.2.3}}}";
    let spec = format!("spec: {{{chart}, upgrade: {{disableSchemaValidation: true}}}}");
    dir.write(
        "a.yaml",
        flow_style_manifest("helm.toolkit.fluxcd.io/v2", "HelmRelease", "name: a, namespace: b", &spec),
    );
    assert_eq!(import(&dir, "a.yaml --render --charts charts"), (vec!["b/cart".to_owned()], String::new()));
    assert!(dir.read("calls").contains("--skip-schema-validation"));
}

#[test]
fn the_values_files_inside_a_remote_chart_come_before_all_other_values() {
    let dir = checkout_with_release();
    dir.write("charts/chart/Chart.yaml", "name: chart\nversion: 1.2.3\n");
    dir.write("charts/chart/values.yaml", "a: 1\nb: 1\n");
    dir.write("charts/chart/prod.yaml", "b: 2\n");
    let script = "for word; do case $word in --values=/*) cat \"${word#*=}\" >first ;; esac; done\ncat chart.txt\n";
    dir.write("render.sh", script);
    let with_files = |files: &str| {
        let release = helm_release("cart", "{}").replace("version:", &format!("valuesFiles: [{files}], version:"));
        dir.write("apps/all.yaml", release + &workload("web"));
        import(&dir, "apps --render --charts charts").1
    };
    assert_eq!(
        (with_files("values.yaml, prod.yaml"), dir.read("first")),
        (String::new(), r#"{"a": 1, "b": 2}"#.to_owned())
    );
    for files in ["prod.yaml", "values.yaml, gone.yaml", "values.yaml, ../../chart/prod.yaml"] {
        assert!(with_files(files).contains("unrendered:shop/cart:HelmRelease"), "{files}");
    }
    let source = "chart: chart, targetRevision: 1.2.3, helm: {valueFiles: [prod.yaml]}";
    dir.write("app.yaml", application("a", source));
    assert_eq!(import(&dir, "app.yaml --render --charts charts").1, "");
    assert_eq!(dir.read("first"), r#"{"b": 2}"#);
}

#[test]
fn missing_dependencies_are_added_to_a_copy_of_the_chart() {
    let dir = checkout();
    let dependencies = "[{name: shared, version: 1.x, repository: 'file://../shared'}, \
                        {name: cache, version: 2.x, repository: 'https://charts.example.com'}]";
    dir.write("chart/Chart.yaml", format!("name: chart\ndependencies: {dependencies}\n"));
    dir.write("chart/Chart.lock", "dependencies: [{name: cache, version: 2.1.0}]\n");
    dir.write("shared/Chart.yaml", "name: shared\nversion: 1.0.0\n");
    dir.write("store/cache/Chart.yaml", "name: cache\nversion: 2.1.0\n");
    dir.write("render.sh", "[ \"$(cat \"$4\"/charts/*/Chart.yaml | grep -c name)\" = 2 ] && cat chart.txt\n");
    dir.write("app.yaml", application("a", "path: chart") + &workload("web"));
    assert!(import(&dir, "app.yaml --render").1.contains("--pull-charts"));
    assert_eq!(import(&dir, "app.yaml --render --charts store").1, "");
    assert!(!dir.join("chart/charts").exists());
}

#[test]
fn the_version_of_helm_is_named_and_helm_3_gets_a_warning_for_a_controller() {
    let dir = checkout();
    dir.write("app.yaml", application("a", "path: chart"));
    let output = |input: &str, version: &str| {
        let mut command = dir.command(&format!("import {input} --render"));
        output_of(command.env("PATH", dir.join("bin")).env("HELM_VERSION", version))
    };
    assert!(!output("app.yaml", "v4.2.1+linux+g1").assert_stdout_has("helm 4.2.1").stderr.contains("E0303"));
    assert!(!output("chart", "v3.19.0").assert_stdout_has("helm 3.19.0").stderr.contains("E0303"));
    output("app.yaml", "v3.19.0").assert_has("E0303");
}

#[test]
fn a_chart_with_other_workloads_after_an_upgrade_is_a_gap_except_for_argo_cd() {
    let dir = checkout();
    dir.write("chart/templates/more.yaml", "{{ if .Release.IsInstall }}{{ end }}");
    assert_eq!(import(&dir, "chart --render").1, "");
    dir.write("render.sh", "cat chart.txt\ncase $* in *--is-upgrade*) cat plain/web.yaml ;; esac\n");
    assert!(import(&dir, "chart --render").1.contains("unrendered:chart"));
    dir.write("app.yaml", application("a", "path: chart"));
    run(&dir, "import app.yaml --render").assert_code(0);
    assert_eq!(import(&dir, "app.yaml --render").1, "");
}

#[test]
fn a_kustomization_that_patches_itself_is_read_as_it_is_deployed() {
    let dir = checkout();
    let web = workload("web").replace("replicas: 1", "replicas: ${N}");
    let sync = |fields: &str| GIT_REPOSITORY.to_owned() + &kustomization("root", fields);
    dir.write("cluster/kustomization.yaml", "resources: [sync.yaml]\n");
    dir.write("cluster/sync.yaml", sync("path: cluster"));
    dir.write("cluster/built.txt", sync("path: cluster, postBuild: {substitute: {N: '7'}}") + &web);
    assert_eq!(import(&dir, "cluster/sync.yaml --render"), (vec!["/web".to_owned()], String::new()));
    run(&dir, "import cluster/sync.yaml --render").assert_stdout_has("replicas = 7");
}
