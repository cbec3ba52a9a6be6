//! `--render` on Argo CD Applications and Flux Kustomizations, with scripts standing in for helm and kustomize.
#![cfg(unix)]

use std::fs;
use std::os::unix::fs::symlink;

use crate::common::servers::Server;
use crate::common::{TestDir, flow_style_manifest, repository_root};
use crate::harness::{CommandOutput, output_of};

pub(crate) const URL: &str = "https://example.com/shop/deploy";
pub(crate) const GIT_REPOSITORY: &str = "apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: own, namespace: flux}
spec: {url: 'ssh://git@example.com:22/shop/deploy', ref: {branch: main}}
";

pub(crate) fn workload(name: &str) -> String {
    format!(
        "---
apiVersion: v1
kind: Service
metadata: {{name: {name}}}
spec: {{selector: {{app: {name}}}, ports: [{{port: 80}}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}}}
spec:
  replicas: 1
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec: {{containers: [{{name: main, image: example.com/{name}, ports: [{{containerPort: 80}}]}}]}}
"
    )
}

pub(crate) fn application(name: &str, source: &str) -> String {
    format!(
        "---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {{name: {name}}}
spec:
  destination: {{name: in-cluster, namespace: {name}}}
  source: {{repoURL: '{URL}', {source}}}
"
    )
}

pub(crate) fn kustomization(name: &str, fields: &str) -> String {
    format!(
        "---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: {name}, namespace: flux}}
spec: {{sourceRef: {{kind: GitRepository, name: own}}, {fields}}}
"
    )
}

/// A checkout with plain manifests, a chart and an overlay. Both tools are the stand-in for helm.
pub(crate) fn checkout() -> TestDir {
    let script = "echo \"$values\" >>inputs\ncase $1 in build) cat \"$2/built.txt\" ;; *) cat chart.txt ;; esac\n";
    let dir = TestDir::with_files(&[
        (".git/config", "[remote \"origin\"]\n\turl = git@example.com:Shop/deploy.git\n"),
        ("plain/web.yaml", &workload("web")),
        ("chart/Chart.yaml", "name: chart\n"),
        ("chart/prod.yaml", "on: true\n"),
        ("chart.txt", &workload("cart").replace("---\n", "---\n# Source: chart/templates/all.yaml\n")),
        ("base/kustomization.yaml", "resources: [stock.yaml]\n"),
        ("base/stock.yaml", &workload("stock")),
        ("overlay/kustomization.yaml", "resources: [../base]\nnamePrefix: eu-\n"),
        ("overlay/built.txt", &workload("eu-stock")),
        ("render.sh", script),
    ]);
    fs::create_dir(dir.join("bin")).unwrap();
    for tool in ["bin/helm", "bin/kustomize"] {
        symlink(repository_root().join("tests/command/stand_in/helm"), dir.join(tool)).unwrap();
    }
    dir
}

pub(crate) fn run(dir: &TestDir, line: &str) -> CommandOutput {
    output_of(dir.command(line).env("PATH", dir.join("bin")))
}

/// The imported Deployments as `NAMESPACE/NAME`, and the warnings about unrendered input.
pub(crate) fn import(dir: &TestDir, arguments: &str) -> (Vec<String>, String) {
    let result = run(dir, &format!("import {arguments} -o json")).assert_code(0).json();
    let text = |entry: &serde_json::Value, key: &str| entry[key].as_str().unwrap_or_default().to_owned();
    let deployments = result["ledger"].as_array().unwrap().iter().filter(|entry| entry["kind"] == "Deployment");
    let mut names: Vec<_> = deployments.map(|it| format!("{}/{}", text(it, "namespace"), text(it, "name"))).collect();
    names.sort();
    let gaps = result["gaps"].as_array().unwrap().iter().filter(|gap| text(gap, "id").starts_with("unrendered:"));
    (names, gaps.map(ToString::to_string).collect())
}

#[test]
fn helm_settings_reach_helm() {
    let dir = checkout();
    let helm = "releaseName: eu, valueFiles: [prod.yaml, /chart/prod.yaml, gone.yaml], ignoreMissingValueFiles: true, \
                values: 'lost: 1', valuesObject: {images: [a], count: 2, tag: '1'}, \
                parameters: [{name: x, value: 'a,b'}, {name: y, value: '1', forceString: true}]";
    dir.write("app.yaml", application("shop", &format!("path: chart, helm: {{{helm}}}")));
    assert_eq!(import(&dir, "app.yaml --render").0, ["shop/cart"]);
    let call = "eu ./chart --namespace=shop --values=./chart/prod.yaml --values=./chart/prod.yaml --values=- \
                --set=x=a\\,b --set-string=y=1";
    assert!(dir.read("calls").contains(call), "{}", dir.read("calls"));
    assert_eq!(dir.read("inputs").trim(), r#"{"count":2,"images":[a],"tag":"1"}"#);
    run(&dir, "import app.yaml chart --render --release-name x").assert_error(2, "an Application in the input sets");
}

#[test]
fn subdirectories_are_read_only_with_recurse_and_an_undeployed_file_is_a_gap() {
    let dir = checkout();
    dir.write("plain/more/api.yaml", workload("api"));
    dir.write("app.yaml", application("a", "path: plain"));
    assert_eq!(import(&dir, "app.yaml --render").0, ["a/web"]);
    assert!(import(&dir, "app.yaml plain --render").1.contains("plain/more/api.yaml"));
    dir.write("app.yaml", application("a", "path: plain, directory: {recurse: true}"));
    assert_eq!(import(&dir, "app.yaml --render").0, ["a/api", "a/web"]);
}

#[test]
fn the_globs_of_a_directory_select_its_files() {
    let dir = checkout();
    dir.write("plain/more/api.yaml", workload("api"));
    for (globs, expected) in [("include: '{more/*,x}'", ["a/api"]), ("exclude: '*api.yaml'", ["a/web"])] {
        dir.write("app.yaml", application("a", &format!("path: plain, directory: {{recurse: true, {globs}}}")));
        assert_eq!(import(&dir, "app.yaml --render").0, expected);
    }
    dir.write("app.yaml", application("a", "path: plain, directory: {include: '[ab].yaml'}"));
    run(&dir, "import app.yaml --render").assert_has("directory.include");
}

#[test]
fn a_directory_of_flux_is_built_by_kustomize_with_the_settings_of_its_kustomization() {
    let dir = checkout();
    dir.write("cluster/sync.yaml", GIT_REPOSITORY.to_owned() + &kustomization("root", "path: ./cluster"));
    dir.write("cluster/apps.yaml", kustomization("apps", "path: ./plain, targetNamespace: shop, namePrefix: eu-"));
    dir.write("plain/more/api.yaml", workload("api"));
    dir.write("plain/built/kustomization.yaml", "resources: []\n");
    assert_eq!(import(&dir, "cluster plain --render"), (vec!["/api".to_owned(), "/web".to_owned()], String::new()));
    let expected = r#"{"namePrefix": "eu-", "namespace": "shop", "resources": ["built", "more/api.yaml", "web.yaml"]}"#;
    assert_eq!(dir.read("generated"), expected);
    run(&dir, "import cluster --render").assert_stdout_has("read plain/more/api.yaml:");
}

pub(crate) fn source(kind: &str, spec: &str) -> String {
    flow_style_manifest("source.toolkit.fluxcd.io/v1", kind, "name: own, namespace: flux", &format!("spec: {{{spec}}}"))
}

fn flux_instance(url: &str) -> String {
    let spec = format!("spec: {{sync: {{name: own, kind: GitRepository, url: '{url}', ref: refs/heads/main}}}}");
    flow_style_manifest("fluxcd.controlplane.io/v1", "FluxInstance", "name: flux, namespace: flux", &spec)
}

#[test]
fn a_source_that_is_shown_to_be_another_repository_stays_a_gap() {
    let dir = checkout();
    dir.write("first/api.yaml", workload("api"));
    dir.write("sources/own.yaml", source("GitRepository", "url: 'https://example.com/other'"));
    let apps = kustomization("apps", "path: plain");
    let sources = kustomization("sources", "path: sources").replace("name: own", "name: root");
    let artifact = source("OCIRepository", "url: 'oci://example.com/other'");
    for (objects, cause) in [
        (apps.clone() + &flux_instance("https://example.com/other"), "not a remote"),
        (apps.replace("GitRepository", "OCIRepository") + &artifact, "--source oci://example.com/other=."),
        (apps.clone() + &sources, "--source GitRepository/root=."),
        (kustomization("apps", "path: ./"), "--source GitRepository/own=../own"),
    ] {
        dir.write("first/all.yaml", &objects);
        let gaps = import(&dir, "first --render").1;
        assert!(gaps.contains(cause), "{objects}{gaps}");
    }
}

#[test]
fn the_sources_of_a_flux_instance_and_of_an_artifact_generator_are_followed_also_without_git() {
    let dir = checkout();
    dir.write("apps/prod/api.yaml", workload("api"));
    let spec = "spec: {sources: [{alias: repo, kind: GitRepository, name: own}], \
                artifacts: [{name: own, copy: [{from: '@repo/apps/prod/**', to: '@artifact/prod/'}]}]}";
    let generator = flow_style_manifest("source.extensions.fluxcd.io/v1beta1", "ArtifactGenerator", "name: a", spec);
    let copied = kustomization("copied", "path: ./prod").replace("GitRepository", "ExternalArtifact");
    dir.write("clusters/prod/all.yaml", flux_instance(URL) + &generator + &copied);
    assert_eq!(import(&dir, "clusters/prod --render"), (vec!["/api".to_owned()], String::new()));
    assert!(!run(&dir, "import clusters/prod --render").stderr.contains("checkout"));
    fs::remove_dir_all(dir.join(".git")).unwrap();
    dir.write("clusters/prod/all.yaml", flux_instance(URL) + &kustomization("apps", "path: ./plain"));
    assert_eq!(import(&dir, "clusters/prod --render").0, ["/web"]);
}

#[test]
fn flux_variables_are_substituted_and_one_that_a_secret_may_define_is_a_gap() {
    let dir = checkout();
    dir.write("vars/all.yaml", flow_style_manifest("v1", "ConfigMap", "name: vars, namespace: flux", "data: {N: '7'}"));
    let scenario = |count: &str, post_build: &str| {
        dir.write("plain/web.yaml", workload("web").replace("replicas: 1", &format!("replicas: {count}")));
        let apps = kustomization("apps", &format!("path: plain, postBuild: {{{post_build}}}"));
        dir.write("all.yaml", GIT_REPOSITORY.to_owned() + &apps + &kustomization("vars", "path: vars"));
        run(&dir, "import all.yaml --render").assert_code(0)
    };
    let config_map = "substituteFrom: [{kind: ConfigMap, name: vars}]";
    scenario("${N}", config_map).assert_stdout_has("replicas = 7");
    scenario("\"${N}\"", &format!("{config_map}, substitute: {{N: '5'}}")).assert_stdout_has("replicas = 5");
    scenario("${M:-${N}}", config_map).assert_stdout_has("replicas = 7");
    scenario("${M:=4}", config_map).assert_stdout_has("replicas = 4");
    scenario("${M:=4}", "substituteFrom: [{kind: Secret, name: vars}]").assert_stdout_has("cannot substitute `M`");
}

#[test]
fn the_values_files_of_a_helm_release_replace_those_of_its_chart() {
    let dir = checkout();
    dir.write("chart/values.yaml", "on: false\nimage: {tag: a}\n");
    let import_with = |files: &str| {
        let chart = format!("chart: ./chart, valuesFiles: [{files}], sourceRef: {{kind: GitRepository, name: own}}");
        let spec = format!("spec: {{chart: {{spec: {{{chart}}}}}}}");
        let release =
            flow_style_manifest("helm.toolkit.fluxcd.io/v2", "HelmRelease", "name: a, namespace: flux", &spec);
        dir.write("all.yaml", GIT_REPOSITORY.to_owned() + &release + &workload("web"));
        import(&dir, "all.yaml --render").1
    };
    assert_eq!(import_with("chart/values.yaml, ./chart/prod.yaml"), "");
    assert!(dir.read("calls").contains("--values=./chart/values.yaml --values=./chart/prod.yaml --values=-"));
    assert!(import_with("chart/prod.yaml").contains("leave out values"));
}

#[test]
fn the_patches_and_components_of_flux_are_added_to_a_copy_of_the_kustomization() {
    let dir = checkout();
    dir.write("more/kustomization.yaml", "kind: Component\n");
    let script =
        "[ -f \"$2/../more/kustomization.yaml\" ] && cat \"$2/kustomization.yaml\" >built && cat \"$2/web.yaml\"";
    dir.write("render.sh", script);
    let apps = kustomization("apps", "path: plain, components: [../more], patches: [{patch: late}]");
    dir.write("all.yaml", GIT_REPOSITORY.to_owned() + &apps);
    assert_eq!(import(&dir, "all.yaml --render"), (vec!["/web".to_owned()], String::new()));
    assert!(
        dir.read("generated").contains(r#""components": ["../more"]"#)
            && !dir.join("plain/kustomization.yaml").exists()
    );
    dir.write("plain/kustomization.yaml", "resources: [web.yaml]\npatches: [{patch: early}]\n");
    import(&dir, "all.yaml --render");
    assert!(dir.read("built").contains(r#"[{"patch": early}, {"patch": late}]"#), "{}", dir.read("built"));
}

pub(crate) fn application_set(settings: &str, name: &str, path: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {{name: all}}
spec:
  {settings}
  template:
    metadata: {{name: '{name}'}}
    spec:
      destination: {{name: in-cluster, namespace: '{name}'}}
      source: {{repoURL: '{URL}', path: '{path}'}}
"
    )
}

pub(crate) fn git_generator(rules: &str) -> String {
    format!("generators: [{{git: {{repoURL: '{URL}', revision: HEAD, {rules}}}}}]")
}

#[test]
fn application_sets_are_followed_with_list_directory_and_file_generators() {
    let dir = checkout();
    for name in ["Eu_1", "us", "old", ".hidden", "us/deeper"] {
        dir.write(format!("apps/{name}/web.yaml"), workload("web"));
    }
    dir.write("settings/a/b/config.json", r#"[{"app": {"name": "x"}}, {"app": {"name": "y"}}]"#);
    let list = "generators: [{list: {elements: [{name: a, from: plain}, {name: b, from: chart}]}}]";
    let directories = git_generator("directories: [{path: 'apps/*'}, {path: apps/old, exclude: true}]");
    let go = format!("goTemplate: true\n  {}", git_generator("directories: [{path: 'apps/u*'}]"));
    let files = git_generator("files: [{path: 'settings/*.json'}], values: {id: '{{path.basename}}-{{app.name}}'}");
    for (set, expected) in [
        (application_set(list, "{{name}}", "{{ from }}"), &["a/web", "b/cart"][..]),
        (application_set(&directories, "{{path.basenameNormalized}}", "{{path}}"), &["eu-1/web", "us/web"]),
        (application_set(&go, "{{index .path.segments 0}}", "{{ .path.path }}"), &["apps/web"]),
        (application_set(&files, "{{values.id}}", "plain"), &["b-x/web", "b-y/web"]),
    ] {
        dir.write("set.yaml", &set);
        let (names, gaps) = import(&dir, "set.yaml --render");
        assert!(names == expected && gaps.is_empty(), "{set}{names:?} {gaps}");
    }
}

#[test]
fn last_source_wins_and_an_object_with_the_hook_skip_is_not_applied() {
    let dir = checkout();
    dir.write("later/web.yaml", workload("web").replace("replicas: 1", "replicas: 7"));
    let skipped = "{name: api, annotations: {argocd.argoproj.io/hook: Skip}}";
    dir.write("later/api.yaml", workload("api").replace("{name: api}", skipped));
    let sources = format!("sources: [{{repoURL: '{URL}', path: plain}}, {{repoURL: '{URL}', path: later}}]");
    let single = application("a", "");
    dir.write("app.yaml", format!("{}{sources}\n", single.split_once("source:").unwrap().0));
    assert_eq!(import(&dir, "app.yaml --render").0, ["a/web"]);
    run(&dir, "import app.yaml --render").assert_has("replicas = 7").assert_says("it has the hook `Skip`");
}

#[test]
fn remote_base_that_cannot_be_downloaded_is_a_gap() {
    let dir = checkout();
    dir.write("overlay/kustomization.yaml", "resources: ['https://example.com/base']\n");
    dir.write("render.sh", "echo \"accumulating resources from 'https://example.com/base'\" >&2; exit 1\n");
    let (names, gaps) = import(&dir, "overlay plain --render");
    assert!(names == ["/web"] && gaps.contains("copy the base into the repository"), "{gaps}");
    run(&dir, "import overlay --render").assert_error(2, "cannot download a remote base");
}

#[test]
fn plugin_that_only_decrypts_secrets_is_left_out_of_the_build() {
    let dir = checkout();
    dir.write("render.sh", "if [ -s \"$2/ksops.yaml\" ]; then exit 1; fi\ncat \"$2/web.yaml\"\n");
    dir.write("plain/kustomization.yaml", "resources: [web.yaml]\ngenerators: [ksops.yaml]\n");
    dir.write("plain/ksops.yaml", "apiVersion: viaduct.ai/v1\nkind: ksops\nfiles: [hidden.yaml]\n");
    dir.write("plain/hidden.yaml", "kind: Secret\n");
    assert_eq!(import(&dir, "plain --render").0, ["/web"]);
    dir.write("plain/hidden.yaml", "kind: PodDisruptionBudget\n");
    run(&dir, "import plain --render").assert_error(2, "`kustomize build plain` failed");
}

#[test]
fn openshift_template_without_metadata_is_a_gap() {
    let dir = checkout();
    dir.write("plain/more.yaml", "apiVersion: template.openshift.io/v1\nkind: Template\nobjects: []\n");
    assert!(import(&dir, "plain").1.contains("oc process"));
}

#[test]
fn environments_are_listed_with_a_command_that_keeps_shared_files() {
    let dir = checkout();
    dir.write("all/dev/apps/web.yaml", workload("web"));
    dir.write("all/prod/apps/web.yaml", workload("web").replace("replicas: 1", "replicas: 2"));
    let failed = || run(&dir, "run all --to 1.36 --no-out").assert_code(2);
    failed().assert_has("  all/dev\n  all/prod\n").assert_has("  rollproof run all/prod --to 1.36\n");
    dir.write("all/shared/api.yaml", workload("api"));
    failed().assert_has("  rollproof run all --exclude 'all/dev/*' --to 1.36\n");
    dir.write("all/dev/app.yaml", application("a", "path: plain"));
    dir.write("all/prod/app.yaml", application("a", "path: chart"));
    failed().assert_has("  rollproof run all/prod --render --to 1.36\n");
}

#[test]
fn flux_clusters_are_listed_if_nothing_is_rendered() {
    let dir = checkout();
    for name in ["dev", "prod"] {
        dir.write(format!("all/{name}/sync.yaml"), GIT_REPOSITORY.to_owned() + &kustomization(name, "path: plain"));
        dir.write(format!("all/{name}/kustomization.yaml"), "resources: [sync.yaml]\n");
    }
    run(&dir, "import all").assert_error(2, "  rollproof import all/prod --render");
}

#[test]
fn input_with_nothing_rendered_gets_a_few_warnings_and_a_command() {
    let dir = checkout();
    dir.write("all/app.yaml", application("a", "path: plain"));
    for index in 0..9 {
        dir.write(format!("all/chart{index}/Chart.yaml"), "name: chart\n");
    }
    let output = run(&dir, "run all --no-out").assert_error(2, "--full shows 6 more warnings");
    output.assert_has("  rollproof run all --render\n");
}

#[test]
fn a_chart_is_rendered_for_the_version_of_the_cluster_in_the_input() {
    let dir = checkout();
    let cluster = "{apiVersion: eksctl.io/v1alpha5, kind: ClusterConfig, metadata: {name: prod, version: '1.29'}}";
    dir.write("cluster.yaml", cluster);
    dir.write("overlay/built.txt", cluster);
    for arguments in ["chart cluster.yaml", "chart overlay"] {
        import(&dir, &format!("{arguments} --render"));
        let calls = dir.read("calls");
        let last = calls.lines().rfind(|call| call.starts_with("helm template")).unwrap();
        assert!(last.contains("--kube-version=1.29.0"), "{calls}");
    }
}

#[test]
fn helm_is_told_the_namespace_and_the_apis_that_it_does_not_know() {
    let dir = checkout();
    import(&dir, "chart --render");
    let call = dir.read("calls");
    assert!(call.contains("--namespace=default"), "{call}");
    assert!(call.contains(",apiregistration.k8s.io/v1,apiregistration.k8s.io/v1/APIService,"), "{call}");
}

#[test]
fn a_packed_chart_is_rendered_or_asks_for_render() {
    let dir = checkout();
    pack(&dir, "1.2.3", "1.2.3");
    assert_eq!(import(&dir, "charts/chart-1.2.3.tgz --render --default-namespace shop").0, ["shop/cart"]);
    run(&dir, "run charts/chart-1.2.3.tgz").assert_error(2, "a packed Helm chart").assert_has("add --render");
}

#[test]
fn chart_that_asks_for_a_custom_api_names_it() {
    let dir = checkout();
    dir.write("chart/templates/more.yaml", "{{ if .Capabilities.APIVersions.Has \"example.com/v1\" }}{{ end }}");
    assert_eq!(import(&dir, "chart --render").1, "");
    run(&dir, "import chart --render").assert_says("asks the capabilities for example.com/v1");
    dir.write("render.sh", "cat chart.txt\ncase $* in *example.com/v1*) cat plain/web.yaml ;; esac\n");
    assert!(import(&dir, "chart --render").1.contains("other objects if the cluster serves example.com/v1"));
}

#[test]
fn removed_api_that_only_helm_serves_is_replaced_by_its_successor_or_is_a_gap() {
    let dir = checkout();
    let budget = "---\napiVersion: policy/v1beta1\nkind: PodDisruptionBudget\nmetadata: {name: cart}\n\
                  spec: {maxUnavailable: 1, selector: {matchLabels: {app: cart}}}\n";
    dir.write("chart.txt", workload("cart") + budget);
    let question = "{{ if .Capabilities.APIVersions.Has \"policy/v1beta1\" }}policy/v1beta1";
    dir.write("chart/templates/pdb.yaml", format!("{question}{{{{ end }}}}"));
    assert!(import(&dir, "chart --render").1.contains("only `helm template` claims"));
    dir.write("chart/templates/pdb.yaml", format!("{question}{{{{ else }}}}policy/v1{{{{ end }}}}"));
    assert!(!run(&dir, "import chart --render").assert_code(0).text().contains("v1beta1"));
    run(&dir, "import chart --render --to 1.25").assert_has("uses policy/v1beta1");
}

#[test]
fn workload_that_depends_on_a_lookup_is_a_gap() {
    let dir = checkout();
    let template =
        |kind: &str| format!("{{{{ if lookup \"v1\" \"{kind}\" \"\" \"a\" }}}}\nkind: Deployment\n{{{{ end }}}}");
    dir.write("chart/templates/more.yaml", template("Secret"));
    assert_eq!(import(&dir, "chart --render").1, "");
    dir.write("chart/templates/more.yaml", template("Namespace"));
    assert!(import(&dir, "chart --render").1.contains("uses `lookup` for a workload"));
}

#[test]
fn lookup_in_a_helper_is_a_gap_only_if_a_workload_includes_it() {
    let dir = checkout();
    let helpers = "{{ define \"size\" }}{{ include \"nodes\" . }}{{ end }}\n\
                   {{ define \"nodes\" }}{{ len (lookup \"v1\" \"Node\" \"\" \"\").items }}{{ end }}\n";
    dir.write("chart/templates/_size.tpl", helpers);
    dir.write("chart/templates/more.yaml", "kind: Deployment\nspec: {replicas: 2}\n");
    assert_eq!(import(&dir, "chart --render").1, "");
    dir.write("chart/templates/more.yaml", "kind: Deployment\nspec:\n  replicas: {{ include \"size\" . }}\n");
    assert!(import(&dir, "chart --render").1.contains("uses `lookup` for a workload"));
}

pub(crate) fn helm_release(name: &str, values: &str) -> String {
    format!(
        "---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {{name: {name}, namespace: shop}}
spec:
  chart: {{spec: {{chart: chart, version: 1.2.3, sourceRef: {{kind: HelmRepository, name: charts}}}}}}
  values: {values}
"
    )
}

/// A checkout whose `apps/` has a release of a remote chart, and that chart's repository.
pub(crate) fn checkout_with_release() -> TestDir {
    let dir = checkout();
    let repository = "apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {name: charts, namespace: shop}
spec: {url: 'https://charts.example.com'}
";
    dir.write("apps/all.yaml", repository.to_owned() + &helm_release("cart", "{count: 2}"));
    dir
}

#[test]
fn a_release_is_rendered_from_the_chart_directory_with_its_own_values() {
    let dir = checkout_with_release();
    dir.write("charts/chart/Chart.yaml", "name: chart\nversion: 1.2.3\n");
    assert_eq!(import(&dir, "apps --render --charts charts"), (vec!["shop/cart".to_owned()], String::new()));
    assert_eq!(dir.read("inputs").trim(), r#"{"count":2}"#);
}

#[test]
fn the_gap_of_a_release_in_a_kustomization_names_its_own_file() {
    let dir = checkout_with_release();
    dir.write("apps/kustomization.yaml", "resources: [all.yaml]\n");
    dir.write("apps/built.txt", dir.read("apps/all.yaml"));
    let gaps = import(&dir, "apps plain --render").1;
    assert!(gaps.contains(r#""location":"apps/all.yaml:6""#), "{gaps}");
}

#[test]
fn a_chart_of_another_version_is_a_gap_and_is_not_pulled_unasked() {
    let dir = checkout_with_release();
    dir.write("charts/chart/Chart.yaml", "name: chart\nversion: 2.0.0\n");
    dir.write("apps/web.yaml", workload("web"));
    let gaps = import(&dir, "apps --render --charts charts").1;
    assert!(gaps.contains("unrendered:shop/cart:HelmRelease") && gaps.contains("chart-1.2.3.tgz"), "{gaps}");
    assert!(!dir.join("calls").exists());
}

#[test]
fn a_failed_pull_is_a_gap_with_helms_reason_and_leaves_no_file() {
    let dir = checkout_with_release();
    dir.write("apps/web.yaml", workload("web"));
    let script = "for last; do :; done\necho half >\"${last#*=}/chart-1.2.3.tgz\"\n\
                  echo 'Error: https://me:hunter2@charts.example.com is down' >&2\nexit 1\n";
    dir.write("render.sh", script);
    let gaps = import(&dir, "apps --render --charts charts --pull-charts").1;
    assert!(gaps.contains("failed: https://charts.example.com is down"), "{gaps}");
    assert_eq!(fs::read_dir(dir.join("charts")).unwrap().count(), 0);
}

#[test]
fn ctrl_c_during_a_pull_is_an_interruption_and_no_bad_input() {
    let dir = checkout_with_release();
    dir.write("render.sh", "kill -INT $PPID\nwhile :; do :; done\n");
    run(&dir, "import apps --render --charts charts --pull-charts").assert_code(130);
    assert_eq!(fs::read_dir(dir.join("charts")).unwrap().count(), 0);
}

#[test]
fn each_unread_release_is_a_gap_that_its_files_id_also_accepts() {
    let dir = checkout_with_release();
    dir.write("apps/all.yaml", helm_release("a", "{}") + &helm_release("b", "{}"));
    dir.write("apps/web.yaml", Server::sound("web").yaml());
    let check = |accept: &str| run(&dir, &format!("run apps --seed 1 --no-out --accept assumed {accept}"));
    check("--accept unrendered:shop/a:HelmRelease").assert_code(3);
    check("--accept unrendered:apps/all.yaml").assert_code(0).assert_says("0 of 2 HelmReleases judged");
}

#[test]
fn a_remote_chart_does_not_hide_the_other_sources_of_its_application() {
    let dir = checkout();
    let remote = "{repoURL: 'https://charts.example.com', chart: cache, targetRevision: 1.0.0}";
    let sources = format!("sources: [{remote}, {{repoURL: '{URL}', path: plain}}]");
    dir.write("app.yaml", application("a", "").replace(&format!("source: {{repoURL: '{URL}', }}"), &sources));
    let (names, gaps) = import(&dir, "app.yaml --render");
    assert_eq!(names, ["a/web"]);
    assert!(gaps.contains(":Application"), "{gaps}");
}

#[test]
fn a_chart_outside_the_range_or_from_another_repository_is_not_used() {
    let dir = checkout_with_release();
    dir.write("apps/web.yaml", workload("web"));
    dir.write("charts/chart-1.2.3.tgz", "");
    dir.write("charts/chart-1.2.3.origin", "https://other.example.com\n");
    assert!(import(&dir, "apps --render --charts charts").1.contains("pulled from another repository"));
    dir.write("charts/chart/Chart.yaml", "name: chart\nversion: 1.2.3\n");
    for (range, is_gap) in [("2.x", true), ("1.x", false)] {
        dir.write("apps/all.yaml", helm_release("cart", "{}").replace("1.2.3", range));
        assert_eq!(import(&dir, "apps --render --charts charts").1.contains("range of versions"), is_gap);
    }
}

#[test]
fn only_the_output_of_the_same_chart_version_and_release_closes_a_gap() {
    let dir = checkout_with_release();
    for (version, release, is_closed) in [("1.2.3", "cart", true), ("1.2.4", "cart", false), ("1.2.3", "other", false)]
    {
        let labels = format!("labels: {{helm.sh/chart: chart-{version}, app.kubernetes.io/instance: {release}}}");
        dir.write("apps/cart.yaml", workload("cart").replace("{name: cart}", &format!("{{name: cart, {labels}}}")));
        assert_eq!(import(&dir, "apps").1.is_empty(), is_closed, "{labels}");
    }
}

#[test]
fn charts_with_one_name_from_two_repositories_are_told_apart_in_any_order() {
    let dir = checkout_with_release();
    dir.write("charts/chart/Chart.yaml", "name: chart\nversion: 1.2.3\n");
    let own = dir.read("apps/all.yaml");
    let other = own.replace("charts", "mirror").replace("cart", "other");
    for releases in [format!("{own}---\n{other}"), format!("{other}---\n{own}")] {
        dir.write("apps/all.yaml", releases);
        let gaps = import(&dir, "apps --render --charts charts").1;
        assert!(gaps.contains("https___mirror_example_com") && !gaps.contains("shop/cart:HelmRelease"), "{gaps}");
    }
    dir.write("charts/https___mirror_example_com/chart/Chart.yaml", "name: chart\nversion: 1.2.3\n");
    let gaps = import(&dir, "apps --render --charts charts").1;
    assert!(!gaps.contains("HelmRelease"), "{gaps}");
}

/// Writes `charts/chart-NAMED.tgz`, which holds the chart's version `version`.
fn pack(dir: &TestDir, named: &str, version: &str) {
    let text = format!("name: chart\nversion: {version}\n");
    let mut header = tar::Header::new_gnu();
    header.set_size(text.len() as u64);
    let mut archive = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
    archive.append_data(&mut header, "chart/Chart.yaml", text.as_bytes()).unwrap();
    dir.write(format!("charts/chart-{named}.tgz"), archive.into_inner().unwrap().finish().unwrap());
}

/// The arguments with which helm renders the release in `apps/`.
fn helm_arguments(dir: &TestDir) -> String {
    dir.write("render.sh", "echo \"$*\" >arguments\ncat chart.txt\n");
    assert_eq!(import(dir, "apps --render --charts charts").1, "");
    dir.read("arguments")
}

#[test]
fn a_range_takes_the_newest_archive_in_it_and_an_archive_is_judged_by_its_content() {
    let dir = checkout_with_release();
    dir.write("apps/web.yaml", workload("web"));
    pack(&dir, "1.2.3", "9.0.0");
    assert!(import(&dir, "apps --render --charts charts").1.contains("holds another version"));
    for version in ["1.9.0", "1.10.0", "2.0.0"] {
        pack(&dir, version, version);
    }
    dir.write("apps/all.yaml", helm_release("cart", "{}").replace("1.2.3", "1.x"));
    assert!(helm_arguments(&dir).contains("chart-1.10.0.tgz"));
}

#[test]
fn a_long_release_name_is_shortened_as_flux_does_it() {
    let dir = checkout();
    pack(&dir, "1.2.3", "1.2.3");
    let name = "a".repeat(50);
    dir.write("apps/all.yaml", helm_release(&name, "{}") + "  targetNamespace: shop\n");
    let arguments = helm_arguments(&dir);
    assert!(arguments.contains(&format!("shop-{}-56fb873c44fe ", &name[..35])), "{arguments}");
}

#[test]
fn a_later_entry_of_values_from_overrides_a_target_path() {
    let dir = checkout();
    pack(&dir, "1.2.3", "1.2.3");
    let data = "data: {n: '4', values.yaml: 'count: 1'}";
    dir.write("apps/values.yaml", flow_style_manifest("v1", "ConfigMap", "name: own, namespace: shop", data));
    let target = "{kind: ConfigMap, name: own, valuesKey: n, targetPath: count}";
    let file = "{kind: ConfigMap, name: own}";
    for (first, second, is_set) in [(target, file, false), (file, target, true)] {
        dir.write("apps/all.yaml", helm_release("cart", "{}") + &format!("  valuesFrom: [{first}, {second}]\n"));
        assert_eq!(helm_arguments(&dir).contains("count=4"), is_set);
    }
}

#[test]
fn an_application_can_name_a_chart_by_its_oci_address() {
    let dir = checkout();
    pack(&dir, "1.2.3", "1.2.3");
    let source = "path: ., targetRevision: 1.2.3, helm: {skipSchemaValidation: true, namespace: other}";
    let policy = "  syncPolicy: {managedNamespaceMetadata: {labels: {team: shop}}}\n";
    dir.write("apps/all.yaml", application("a", source).replace(URL, "oci://example.com/chart") + policy);
    let arguments = helm_arguments(&dir);
    assert!(arguments.contains("--skip-schema-validation") && arguments.contains("other"), "{arguments}");
    dir.write("apps/all.yaml", dir.read("apps/all.yaml").replace("team", "istio-injection"));
    assert!(import(&dir, "apps --render --charts charts").1.contains("istio-injection"));
}

#[test]
fn the_missing_file_of_a_secret_generator_is_read_as_empty() {
    let dir = checkout();
    dir.write("render.sh", "[ -f \"$2/.env\" ] || exit 1\ncat \"$2/web.yaml\"\n");
    dir.write("plain/kustomization.yaml", "resources: [web.yaml]\nsecretGenerator: [{name: env, envs: [.env]}]\n");
    assert_eq!(import(&dir, "plain --render").0, ["/web"]);
    assert!(!dir.join("plain/.env").exists());
}

#[test]
fn the_values_file_of_a_release_is_not_reported_as_unused() {
    let dir = checkout();
    dir.write("apps/values/cart.yaml", "replicaCount: 2\nimage: {repository: cart}\n");
    dir.write("apps/web.yaml", workload("web"));
    let report = || run(&dir, "run apps --render --seed 1 --no-out").text();
    assert!(report().contains("values/cart.yaml"));
    dir.write("apps/app.yaml", application("shop", "path: chart, helm: {valueFiles: [/apps/values/cart.yaml]}"));
    assert!(!report().contains("values/cart.yaml"));
}

#[test]
fn a_manifest_that_is_also_a_values_file_keeps_its_objects() {
    let dir = checkout();
    dir.write("apps/web.yaml", workload("web"));
    dir.write("apps/app.yaml", application("shop", "path: chart, helm: {valueFiles: [/apps/web.yaml]}"));
    run(&dir, "run apps --render --seed 1 --no-out --full").assert_says("Deployment default/web");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn app_of_apps_is_followed_once_from_its_folder_or_from_the_root() {
        let dir = checkout();
        dir.write("apps/root.yaml", application("root", "path: apps"));
        let sources = [("a", "path: plain"), ("b", "path: chart"), ("c", "path: overlay"), ("d", "path: plain")];
        dir.write("apps/all.yaml", sources.map(|(name, source)| application(name, source)).concat());
        for arguments in ["apps/root.yaml", "apps", ".", "chart apps overlay"] {
            dir.write("calls", "");
            let (names, gaps) = import(&dir, &format!("{arguments} --render"));
            assert_eq!(names, ["a/web", "b/cart", "c/eu-stock", "d/web"], "{arguments}");
            assert_eq!((&*gaps, dir.read("calls").lines().count()), ("", 2), "{arguments}");
        }
        assert!(dir.read("calls").contains("--skip-tests b ./chart --namespace=b"));
        run(&dir, "run apps --no-out").assert_error(2, "pass --render");
    }

    #[test]
    fn what_is_remote_or_not_applied_stays_a_gap_that_names_the_cause() {
        let (dir, outside) = (checkout(), TestDir::with_files(&[("api.yaml", &workload("api"))]));
        symlink(outside.path(), dir.join("link")).unwrap();
        dir.write("program/main.jsonnet", "{}");
        dir.write("updated/.argocd-source-x.yaml", "kustomize: {}\n");
        dir.write("broken/kustomization.yaml", "resources: []\n");
        dir.write("remote/kustomization.yaml", "resources: [example.com/shop/base]\n");
        dir.write("first.yaml", application("a", "path: plain") + "---\n" + GIT_REPOSITORY);
        let (argo, flux) = (|source| application("x", source), |fields| kustomization("x", fields));
        let climbing = format!("path: ../{}", outside.path().file_name().unwrap().display());
        for (object, cause) in [
            (argo("path: chart").replace("shop/deploy", "shop/other"), "not a remote of this checkout"),
            (argo("chart: redis"), "chart is in a remote"),
            (argo("path: chart, targetRevision: v1.2"), "its revision `v1.2`"),
            (argo("path: link"), "not in this repository"),
            (argo(&climbing), "not in this repository"),
            (argo("path: chart, helm: {valueFiles: [../link/api.yaml]}"), "not in this repository"),
            (argo("path: chart, helm: {fileParameters: [{name: a}]}"), "`helm.fileParameters`"),
            (argo("path: overlay, kustomize: {images: [a=b]}"), "`kustomize.images`"),
            (argo("path: plain, plugin: {}"), "`plugin`"),
            (argo("path: plain, directory: {exclude: 'p?b.yaml'}"), "`directory.exclude`"),
            (argo("path: program"), "Jsonnet"),
            (argo("path: updated"), ".argocd-source-x.yaml"),
            (argo("path: remote"), "`remote` needs files"),
            (argo("path: broken"), "kustomize build broken"),
            (argo("path: chart").replace("Application", "ApplicationSet"), "ApplicationSet"),
            (flux("path: overlay, namePrefix: a, kubeConfig: {a: b}"), "`spec.kubeConfig`"),
            (flux("path: overlay, components: [../link]"), "not in this repository"),
            (flux("path: gone").replace("name: own", "name: other"), "`other` is not in the input"),
        ] {
            dir.write("second.yaml", &object);
            let (names, gaps) = import(&dir, "first.yaml second.yaml --render");
            assert!(names == ["a/web"] && gaps.contains(cause), "{object}{names:?} {gaps}");
        }
    }

    #[test]
    fn advice_for_a_followed_chart_has_no_commands_of_helm_or_kubectl() {
        let dir = checkout();
        dir.write("app.yaml", application("shop", "path: chart"));
        let output = run(&dir, "advise app.yaml --render --strategy gke --patch fixes --seeds 1 --full")
            .assert_says("Left to do by hand");
        assert!(!output.text().contains("helm upgrade") && !output.text().contains("kubectl"), "{}", output.text());
    }

    #[test]
    fn application_set_that_is_not_understood_is_a_gap_and_the_rest_is_judged() {
        let dir = checkout();
        dir.write("first.yaml", application("a", "path: plain"));
        dir.write("remote/kustomization.yaml", "resources: [example.com/shop/base]\n");
        let list = "generators: [{list: {elements: [{name: b}]}}]";
        for (settings, name, cause) in [
            ("generators: [{clusters: {}}]".to_owned(), "b", "not `clusters`"),
            (list.replace("]}}]", "]}, selector: {}}]"), "b", "not `selector`"),
            (format!("{list}\n  templatePatch: 'spec: {{}}'"), "b", "`spec.templatePatch`"),
            (format!("{list}\n  goTemplate: true"), "{{ .name | lower }}", "uses a function"),
            (git_generator("directories: [{path: 'gone/*'}]"), "b", "matches nothing"),
            (git_generator("directories: [{path: '../*'}]"), "b", "only plain paths"),
            (git_generator("directories: [{path: '*'}]").replace("deploy", "other"), "b", "not a remote"),
            (list.to_owned(), "b", r#""unrendered:default/b:Application""#),
        ] {
            dir.write("set.yaml", application_set(&settings, name, "remote"));
            let (names, gaps) = import(&dir, "first.yaml set.yaml --render");
            assert!(names == ["a/web"] && gaps.contains(cause), "{settings} {names:?} {gaps}");
        }
        let accepting = "run first.yaml set.yaml --render --seed 1 --no-out -o json --accept unrendered:remote";
        assert_eq!(run(&dir, accepting).json()["gaps"][0]["accepted"], true);
    }

    #[test]
    fn load_restrictions_are_lifted_only_for_files_within_the_repository() {
        let (dir, outside) = (checkout(), TestDir::with_files(&[("key", "secret")]));
        let key = outside.join("key").display().to_string();
        dir.write("overlay/plugin.yaml", format!("kind: ConfigMapGenerator\nfiles: ['a={key}']\n"));
        for (more, is_lifted) in [
            (String::new(), true),
            (format!("configMapGenerator: [{{name: a, Env: '{key}'}}]"), false),
            (format!("openapi: {{path: '{key}'}}"), false),
            ("generators: [plugin.yaml]".to_owned(), false),
            ("generators: [../base]".to_owned(), false),
            ("components: [example.com/shop/base]".to_owned(), false),
        ] {
            dir.write("calls", "");
            dir.write("overlay/kustomization.yaml", format!("resources: [../plain/web.yaml]\n{more}\n"));
            import(&dir, "overlay --render");
            assert_eq!(dir.read("calls").contains("LoadRestrictionsNone"), is_lifted, "{more}");
        }
    }

    #[test]
    fn encrypted_or_templated_file_in_a_directory_is_a_gap_unless_its_kind_is_irrelevant() {
        let dir = checkout();
        let sops =
            |kind| format!("apiVersion: v1\nkind: {kind}\ndata: {{a: 'ENC[AES256_GCM,data:x]'}}\nsops: {{mac: x}}\n");
        let template = |kind| format!("apiVersion: v1\nkind: {kind}\nmetadata:\n  name: {{{{ name }}}}-x\n");
        for (text, reason) in [
            ("\0GITCRYPT\0\u{1}".to_owned(), "encrypted with git-crypt"),
            ("$ANSIBLE_VAULT;1.1;AES256\n6638\n".to_owned(), "encrypted with Ansible Vault"),
            (sops("'ENC[AES256_GCM,data:y]'"), "encrypted with SOPS"),
            (sops("ConfigMap"), "encrypted with SOPS"),
            (sops("Secret"), ""),
            (template("Service"), "unrendered template"),
            (template("Secret"), ""),
            (template("Secret") + "{{ include \"more\" . }}\n", "unrendered template"),
            (format!("<% if on %>\n{}<% end %>\n", workload("api")), "unrendered template"),
        ] {
            dir.write("plain/hidden.yaml", &text);
            let (names, gaps) = import(&dir, "plain");
            assert!(names == ["/web"] && gaps.contains(reason) && gaps.is_empty() == reason.is_empty(), "{text}{gaps}");
            if reason.starts_with("encrypted") {
                run(&dir, "import plain/web.yaml plain/hidden.yaml").assert_error(2, reason);
            }
        }
    }

    #[test]
    fn exclude_leaves_out_a_damaged_file_and_is_repeated_in_printed_commands() {
        let dir = checkout();
        dir.write("plain/old/api.yaml", "apiVersion: v1\nkind: [\n");
        run(&dir, "run ./plain --seeds 1 --no-out").assert_error(2, "invalid YAML");
        let output = run(&dir, "run ./plain --seeds 1 --no-out --exclude plain/old/*").assert_code(1);
        output.assert_has("advise ./plain --exclude 'plain/old/*'");
    }

    #[test]
    fn overlays_of_one_base_are_named_as_environments() {
        let dir = checkout();
        dir.write("prod/kustomization.yaml", "resources: [../base]\n");
        let output = run(&dir, "run base overlay prod --seeds 1 --no-out").assert_says("environments (overlay, prod)");
        output.assert_has("  rollproof run prod --render\n");
    }

    #[test]
    fn question_in_a_helper_or_a_packed_chart_is_a_gap_if_it_hides_a_workload() {
        let helper = "{{ if include \"common.capabilities.apiVersions.has\" (dict \"version\" \"keda.sh/v1alpha1\") }}";
        for (file, text) in [("chart/templates/more.yaml", helper), ("chart/charts/a-1.0.0.tgz", "")] {
            let dir = checkout();
            dir.write(file, text);
            assert_eq!(import(&dir, "chart --render").1, "");
            dir.write("render.sh", "cat chart.txt\ncase $* in *keda.sh/v1alpha1*) cat plain/web.yaml ;; esac\n");
            assert!(import(&dir, "chart --render").1.contains("other objects if the cluster serves"), "{file}");
        }
    }

    /// Makes the chart render `manifests`, unless the shell commands in `script` answer first.
    fn render_as(dir: &TestDir, manifests: &str, script: &str) {
        dir.write(
            "chart.txt",
            format!("---\n{manifests}").replace("---\n", "---\n# Source: chart/templates/all.yaml\n"),
        );
        dir.write("render.sh", format!("{script}\ncat chart.txt\n"));
    }

    /// The diff with which `input` holds.
    fn advised_diff(dir: &TestDir, input: &str) -> String {
        run(dir, &format!("advise {input} --render --strategy kubectl-drain --seeds 1 --patch fixes --accept assumed"))
            .assert_code(0);
        dir.read("fixes/fixes.diff")
    }

    #[test]
    fn a_release_gets_a_post_renderer_for_a_field_that_its_values_cannot_set() {
        let dir = checkout_with_release();
        dir.write("charts/chart/Chart.yaml", "name: chart\nversion: 1.2.3\n");
        render_as(&dir, &Server { sleep: 0, ..Server::sound("cart") }.yaml(), "");
        let diff = advised_diff(&dir, "apps --charts charts");
        assert!(diff.contains("+  postRenderers:") && diff.contains("preStop:"), "{diff}");
    }

    #[test]
    fn a_fix_without_a_value_withholds_no_other_fix_of_the_release() {
        let dir = checkout_with_release();
        dir.write("charts/chart/Chart.yaml", "name: chart\nversion: 1.2.3\n");
        dir.write("apps/all.yaml", helm_release("cart", "{replicas: 1}"));
        let script = r#"has '"replicas":2' && exec sed 's/replicas: 1/replicas: 2/' chart.txt"#;
        // kustomize rejects a repeated key, so there is no post-renderer.
        let repeated = "---\nkind: ConfigMap\napiVersion: v1\nmetadata: {name: a}\ndata: {}\ndata: {}\n";
        render_as(&dir, &(Server { replicas: 1, sleep: 0, ..Server::sound("cart") }.yaml() + repeated), script);
        run(&dir, "advise apps --render --charts charts --strategy kubectl-drain --seeds 1 --patch fixes")
            .assert_code(1)
            .assert_says("REFUTED with the patch alone");
        assert!(dir.read("fixes/fixes.diff").contains("+  values: {replicas: 2}"));
        assert_eq!(fs::read_dir(dir.join("fixes")).unwrap().count(), 2, "only the diff and the report");
    }

    #[test]
    fn new_values_go_into_the_overlays_patch_of_a_release() {
        let dir = checkout_with_release();
        dir.write("charts/chart/Chart.yaml", "name: chart\nversion: 1.2.3\n");
        dir.write("apps/kustomization.yaml", "resources: [all.yaml]\n");
        dir.write("prod/kustomization.yaml", "resources: [../apps]\npatches: [{path: cart.yaml}]\n");
        dir.write("prod/cart.yaml", helm_release("cart", "{replicas: 1}"));
        let script = r#"[ "$1" = build ] && exec cat "$2/cart.yaml"
has '"replicas":2' && exec sed 's/replicas: 1/replicas: 2/' chart.txt"#;
        render_as(&dir, &Server { replicas: 1, ..Server::sound("cart") }.yaml(), script);
        let diff = advised_diff(&dir, "prod --charts charts");
        assert!(diff.contains("+++ b/prod/cart.yaml") && diff.contains("+  values: {replicas: 2}"), "{diff}");
        assert!(!diff.contains("apps/all.yaml"), "{diff}");

        dir.write("prod-eu/kustomization.yaml", "resources: [../prod]\n");
        run(&dir, "advise prod --charts charts --render --strategy kubectl-drain --seeds 1 --patch again --full")
            .assert_code(1)
            .assert_says("prod-eu also reads prod/cart.yaml");
    }

    #[test]
    fn a_file_with_variables_of_flux_gets_a_diff_that_leaves_them_alone() {
        let dir = checkout();
        let web = workload("web").replace("example.com/web", "'example.com/web:${TAG}'");
        let apps = kustomization("apps", "path: plain, postBuild: {substitute: {TAG: a, COUNT: '1'}}");
        dir.write("all.yaml", GIT_REPOSITORY.to_owned() + &apps);
        dir.write("plain/web.yaml", &web);
        assert!(advised_diff(&dir, "all.yaml").contains("+  replicas: 2"));
        dir.write("plain/web.yaml", web.replace("replicas: 1", "replicas: ${COUNT}"));
        run(&dir, "advise all.yaml --render --strategy kubectl-drain --seeds 1 --patch again --full")
            .assert_code(1)
            .assert_says("the variable COUNT");
    }

    #[test]
    fn a_parameter_is_edited_and_a_guessed_start_up_needs_no_startup_probe() {
        let dir = checkout();
        dir.write("chart/values.yaml", "replicas: 3\n");
        dir.write("app.yaml", application("shop", "path: chart, helm: {parameters: [{name: replicas, value: '1'}]}"));
        let server = Server { replicas: 1, ..Server::sound("cart") }.yaml();
        let server = server.replace("readinessProbe", "livenessProbe: {httpGet: {port: 8080}}, readinessProbe");
        render_as(
            &dir,
            &server,
            "case $* in *--set=replicas=2*) exec sed 's/replicas: 1/replicas: 2/' chart.txt ;; esac",
        );
        let diff = advised_diff(&dir, "app.yaml");
        assert!(diff.contains(r#"helm: {parameters: [{name: replicas, value: "2"}]}"#), "{diff}");
        assert!(!diff.contains("startup") && !diff.contains("By hand"), "{diff}");
    }

    #[test]
    fn a_value_that_excludes_the_fix_is_removed_from_the_release() {
        let dir = checkout_with_release();
        dir.write("charts/chart/Chart.yaml", "name: chart\nversion: 1.2.3\n");
        dir.write("apps/all.yaml", helm_release("cart", "{pdb: {minAvailable: 3}}"));
        let script = r#"has '"pdb":{"maxUnavailable":1}' && exec sed 's/minAvailable: 3/maxUnavailable: 1/' chart.txt"#;
        render_as(&dir, &Server { pdb: Some("minAvailable: 3"), ..Server::sound("cart") }.yaml(), script);
        let diff = advised_diff(&dir, "apps --charts charts");
        assert!(diff.contains("+  values: {pdb: {maxUnavailable: 1}}"), "{diff}");
    }

    #[test]
    fn a_count_with_a_comment_in_the_text_of_an_applications_values_is_not_raised() {
        let dir = checkout();
        dir.write("app.yaml", application("shop", r#"path: chart, helm: {values: "replicas: 1 # must stay 1"}"#));
        let script = r#"has '"replicas":2' && exec sed 's/replicas: 1/replicas: 2/' chart.txt"#;
        render_as(&dir, &Server { replicas: 1, ..Server::sound("cart") }.yaml(), script);
        let result =
            run(&dir, "advise app.yaml --render --strategy kubectl-drain --seeds 1 --patch fixes -o json").json();
        assert_eq!(result["patch"]["included"], serde_json::json!([]));
        assert!(result["patch"]["manual"].to_string().contains("must stay 1"));
    }

    #[test]
    fn a_count_with_a_comment_in_an_overlay_is_not_raised() {
        let merge = r"kind: Deployment\nmetadata: {name: cart}\nspec:\n  replicas: 1 # must stay 1";
        let operation = r"- op: replace\n  path: /spec/replicas\n  value: 1 # must stay 1";
        for setting in [
            "replicas:\n- name: cart\n  count: 1 # must stay 1".to_owned(),
            format!("patches:\n- patch: \"{merge}\""),
            format!("patches:\n- target: {{name: cart}}\n  patch: \"{operation}\""),
        ] {
            let dir = checkout();
            dir.write("prod/cart.yaml", Server { replicas: 1, ..Server::sound("cart") }.yaml());
            dir.write("prod/kustomization.yaml", format!("resources: [cart.yaml]\n{setting}\n"));
            dir.write("render.sh", r#"cat "$2/cart.yaml""#);
            let result =
                run(&dir, "advise prod --render --strategy kubectl-drain --seeds 1 --patch fixes -o json").json();
            assert_eq!(result["patch"]["included"], serde_json::json!([]), "{setting}");
            assert!(result["patch"]["manual"].to_string().contains("must stay 1"), "{setting}");
        }
    }

    #[test]
    fn the_gate_follows_an_unread_release_but_fails_its_change_and_a_blocker_beside_it() {
        let dir = checkout_with_release();
        dir.write("apps/web.yaml", Server::sound("web").yaml());
        let check = |flag: &str| run(&dir, &format!("run apps --seed 1 --no-out --baseline known.json {flag}"));
        check("--update-baseline").assert_code(0);
        fs::remove_file(dir.join("apps/all.yaml")).unwrap();
        dir.write("apps/moved.yaml", helm_release("cart", "{count: 1}"));
        check("").assert_code(3).assert_says("the input behind unrendered:shop/cart:HelmRelease has changed");
        check("--update-baseline").assert_code(0);
        fs::rename(dir.join("apps/moved.yaml"), dir.join("apps/again.yaml")).unwrap();
        check("").assert_code(0);
        let spec = "spec: {maxUnavailable: 0, selector: {matchLabels: {app: cart}}}";
        let pdb = flow_style_manifest("policy/v1", "PodDisruptionBudget", "name: cart, namespace: shop", spec);
        dir.write("apps/pdb.yaml", pdb);
        check("").assert_code(3);
    }
}
