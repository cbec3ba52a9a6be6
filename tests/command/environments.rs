//! The diff for one environment leaves each other one unchanged, or names it and makes it no worse.
//!
//! The ignored tests need the real helm and kustomize. `.ci/run` installs them.
#![cfg(unix)]

use std::collections::BTreeMap;
use std::process::Command;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use crate::common::{TestDir, assert_contains, scaled, set_indices};
use crate::harness::{CommandOutput, output_of, read_tree};

/// One drain shows the flaws of these workloads, in a fraction of the time of an upgrade.
const OPTIONS: &str = "--render --to 1.36 --strategy kubectl-drain --accept assumed";
const NAMES: [&str; 4] = ["staging", "prod", "edge", "dev"];
const SEVERITIES: [&str; 4] = ["blocks", "outage", "errors", "violation"];

const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: shop
spec:
  replicas: 1
  selector:
    matchLabels:
      app: web
  template:
    metadata:
      labels:
        app: web
    spec:
      containers:
      - name: web
        image: shop/web:1
        ports:
        - containerPort: 80
        readinessProbe:
          httpGet: {path: /, port: 80}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop}
spec: {selector: {app: web}, ports: [{port: 80}]}
";
const HPA: &str = "\
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web, namespace: shop}
spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, minReplicas: 3, maxReplicas: 6}
";
const PDB: &str = "\
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: own, namespace: shop}
spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}
";
const NAMESPACE: &str = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n";
const GIT_REPOSITORY: &str = "\
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: own, namespace: flux-system}
spec: {url: 'https://example.com/shop.git', ref: {branch: main}}
";
const RELEASE: &str = "\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: web
  namespace: shop
spec:
  chart:
    spec: {chart: ./chart, reconcileStrategy: Revision,
      sourceRef: {kind: GitRepository, name: own, namespace: flux-system}}
";

/// How a repository deploys its environments.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Layout {
    /// Applications in one file, each with a common directory and its own. This needs no tool.
    ArgoDirectories,
    ArgoChart,
    Overlays,
    /// A Flux Kustomization for each overlay.
    FluxOverlays,
    /// A common HelmRelease, and a ConfigMap of values in each overlay.
    FluxConfigMaps,
    FluxGenerators,
    /// A chart with a values file for each environment but the first.
    ValuesFiles,
}

/// What an environment adds to the common files.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Extra {
    Nothing,
    Autoscaler,
    Budget,
    /// Only charts and overlays can set a count.
    Replicas,
}

struct Repository {
    dir: TestDir,
    layout: Layout,
    extras: Vec<Extra>,
}

fn application(name: &str, sources: &[&str]) -> String {
    let source = |fields: &&str| format!("  - {{repoURL: 'https://example.com/shop.git', {fields}}}\n");
    format!(
        "---\napiVersion: argoproj.io/v1alpha1\nkind: Application\n\
         metadata: {{name: {name}, namespace: argocd}}\nspec:\n  \
         destination: {{name: {name}, namespace: shop}}\n  sources:\n{}",
        sources.iter().map(source).collect::<String>()
    )
}

fn flux_cluster(path: &str, fields: &str) -> String {
    format!(
        "{GIT_REPOSITORY}---\napiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
         metadata: {{name: apps, namespace: flux-system}}\n\
         spec: {{path: ./{path}, sourceRef: {{kind: GitRepository, name: own}}, {fields}}}\n"
    )
}

fn checkout() -> TestDir {
    let dir = TestDir::new();
    tool(&dir, "git init --quiet --initial-branch main");
    tool(&dir, "git remote add origin https://example.com/shop.git");
    dir
}

fn add_chart(dir: &TestDir) {
    let web = WEB.replace("replicas: 1", "replicas: {{ .Values.replicaCount }}");
    let web = web.replace("shop/web:1", "{{ .Values.image }}");
    dir.write("chart/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n");
    dir.write("chart/values.yaml", "image: shop/web:1\nreplicaCount: 1\nautoscaling: false\npdb:\n  enabled: false\n");
    dir.write("chart/templates/web.yaml", web);
    dir.write("chart/templates/hpa.yaml", format!("{{{{- if .Values.autoscaling }}}}\n{HPA}{{{{- end }}}}\n"));
    dir.write("chart/templates/pdb.yaml", format!("{{{{- if .Values.pdb.enabled }}}}\n{PDB}{{{{- end }}}}\n"));
}

fn tool(dir: &TestDir, line: &str) -> String {
    let words: Vec<_> = line.split(' ').collect();
    output_of(Command::new(words[0]).args(&words[1..]).current_dir(dir.path())).assert_code(0).stdout
}

fn advise(dir: &TestDir, input: &str) -> CommandOutput {
    dir.run(&format!("advise {input} {OPTIONS} --seeds 1 --patch fixes"))
}

fn patch_json(dir: &TestDir, input: &str) -> Value {
    advise(dir, &format!("{input} -o json")).json()["patch"].take()
}

impl Extra {
    const fn manifest(self) -> &'static str {
        match self {
            Extra::Nothing | Extra::Replicas => NAMESPACE,
            Extra::Autoscaler => HPA,
            Extra::Budget => PDB,
        }
    }

    const fn values(self) -> &'static str {
        match self {
            Extra::Nothing => "image: shop/web:2\n",
            Extra::Autoscaler => "autoscaling: true\n",
            Extra::Budget => "pdb:\n  enabled: true\n",
            Extra::Replicas => "replicaCount: 5\n",
        }
    }
}

impl Repository {
    fn new(layout: Layout, extras: &[Extra]) -> Repository {
        let repository = Repository { dir: checkout(), layout, extras: extras.to_vec() };
        let dir = &repository.dir;
        match layout {
            Layout::ArgoDirectories => {
                dir.write("base/web.yaml", WEB);
                // A small cluster is quicker to simulate.
                dir.write(
                    "rollproof-facts.toml",
                    "pool.workers = { count = 2, zones = 1 }\ncluster.control_plane.replicas = 1\n",
                );
            }
            Layout::ArgoChart | Layout::ValuesFiles => add_chart(dir),
            Layout::Overlays | Layout::FluxOverlays => {
                dir.write("base/web.yaml", WEB);
                dir.write("base/kustomization.yaml", "resources:\n- web.yaml\n");
            }
            Layout::FluxConfigMaps | Layout::FluxGenerators => {
                add_chart(dir);
                dir.write("base/web.yaml", format!("{RELEASE}  valuesFrom:\n  - {{kind: ConfigMap, name: values}}\n"));
                dir.write("base/kustomization.yaml", "resources:\n- web.yaml\n");
            }
        }
        dir.write("apps.yaml", "");
        NAMES.iter().zip(extras).for_each(|(name, extra)| repository.add(name, *extra));
        repository
    }

    fn add(&self, name: &str, extra: Extra) {
        let dir = &self.dir;
        let own = |file: &str, text: &str| drop(dir.write(format!("envs/{name}/{file}"), text));
        let deploy =
            |sources: &[&str]| drop(dir.write("apps.yaml", dir.read("apps.yaml") + &application(name, sources)));
        let overlay = "resources:\n- ../../base\n- own.yaml\n";
        match self.layout {
            Layout::ArgoDirectories => {
                own("own.yaml", extra.manifest());
                return deploy(&["path: base", &format!("path: envs/{name}")]);
            }
            Layout::ArgoChart => {
                own("values.yaml", extra.values());
                return deploy(&[&format!("path: chart, helm: {{valueFiles: [../envs/{name}/values.yaml]}}")]);
            }
            Layout::ValuesFiles if name == NAMES[0] => return,
            Layout::ValuesFiles => return own("values.yaml", extra.values()),
            Layout::Overlays | Layout::FluxOverlays => {
                let count = if extra == Extra::Replicas { "replicas:\n- name: web\n  count: 5\n" } else { "" };
                own("own.yaml", extra.manifest());
                own("kustomization.yaml", &format!("{overlay}{count}"));
            }
            Layout::FluxConfigMaps => {
                let values: String = extra.values().lines().map(|line| format!("    {line}\n")).collect();
                let header = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: values, namespace: shop}\n";
                own("own.yaml", &format!("{header}data:\n  values.yaml: |\n{values}"));
                own("kustomization.yaml", overlay);
            }
            Layout::FluxGenerators => {
                own("values.yaml", extra.values());
                let generator =
                    "- {name: values, namespace: shop, files: [values.yaml], options: {disableNameSuffixHash: true}}";
                own("kustomization.yaml", &format!("resources:\n- ../../base\nconfigMapGenerator:\n{generator}\n"));
            }
        }
        if self.layout != Layout::Overlays {
            dir.write(
                format!("clusters/{name}/sync.yaml"),
                flux_cluster(&format!("envs/{name}"), "targetNamespace: shop"),
            );
        }
    }

    /// The arguments that select an environment.
    fn input(&self, name: &str) -> String {
        match self.layout {
            Layout::ArgoDirectories | Layout::ArgoChart => format!("apps.yaml --destination {name}"),
            Layout::Overlays => format!("envs/{name}"),
            Layout::FluxOverlays | Layout::FluxConfigMaps | Layout::FluxGenerators => format!("clusters/{name}"),
            Layout::ValuesFiles if name == NAMES[0] => "chart".to_owned(),
            Layout::ValuesFiles => format!("chart --values envs/{name}/values.yaml"),
        }
    }

    /// What the tools deploy to an environment, without rollproof's help.
    fn rendering(&self, name: &str) -> String {
        let dir = &self.dir;
        let build = || tool(dir, &format!("kustomize build envs/{name}"));
        let chart = |values: &str| tool(dir, &format!("helm template web chart --values {values}"));
        match self.layout {
            Layout::ArgoDirectories => {
                let files = ["base".to_owned(), format!("envs/{name}")].map(|path| read_tree(&dir.join(path)));
                files.iter().flat_map(BTreeMap::values).map(|bytes| String::from_utf8_lossy(bytes)).collect()
            }
            Layout::Overlays | Layout::FluxOverlays => build(),
            Layout::ValuesFiles if name == NAMES[0] => chart("chart/values.yaml"),
            Layout::ArgoChart | Layout::ValuesFiles => chart(&format!("envs/{name}/values.yaml")),
            Layout::FluxConfigMaps | Layout::FluxGenerators => {
                let index = NAMES.iter().position(|own| *own == name).unwrap();
                dir.write(".values", self.extras[index].values());
                build() + &chart(".values")
            }
        }
    }

    /// The rank of the environment's worst finding. 0 is the worst.
    fn severity(&self, name: &str) -> usize {
        let result = self.dir.run(&format!("run {} {OPTIONS} --seeds 2 --no-out -o json", self.input(name))).json();
        let findings = result["findings"].as_array().expect("a result");
        let rank = |finding: &Value| SEVERITIES.iter().position(|name| finding["severity"] == *name);
        findings.iter().filter_map(rank).min().unwrap_or(SEVERITIES.len())
    }

    /// Applies the diff for one environment, and checks the others. Returns the report.
    fn assert_contained(&self, name: &str) -> String {
        let others: Vec<_> = NAMES.iter().zip(&self.extras).filter(|(other, _)| **other != name).collect();
        let before: Vec<_> = others.iter().map(|(other, _)| self.rendering(other)).collect();
        let report = advise(&self.dir, &self.input(name)).stdout;
        assert_contains(&report, "PATCH");
        if !self.dir.join("fixes/fixes.diff").exists() {
            return report;
        }
        let context = format!(
            "{:?} {:?}, for {name}:\n{report}\n{}",
            self.layout,
            self.extras,
            self.dir.read("fixes/fixes.diff")
        );
        for ((other, extra), old) in others.into_iter().zip(before) {
            tool(&self.dir, "git apply fixes/fixes.diff");
            let new = self.rendering(other);
            let severity = (new != old).then(|| self.severity(other));
            tool(&self.dir, "git apply --reverse fixes/fixes.diff");
            let Some(severity) = severity else { continue };
            let named = report.split_once("The diff also changes").map(|(_, rest)| rest.split("simulated").next());
            assert!(named.flatten().is_some_and(|names| names.contains(other)), "{other} is not named: {context}");
            assert!(severity >= self.severity(other), "{other} is worse: {context}");
            assert!(count(&new) >= count(&old), "{other} is smaller: {context}");
            assert!(*extra != Extra::Autoscaler || count(&new) == count(&old), "{other} is scaled: {context}");
        }
        report
    }
}

fn count(rendering: &str) -> Option<u32> {
    rendering.lines().find_map(|line| line.strip_prefix("  replicas: ")?.parse().ok())
}

fn check_generated(layouts: &[Layout], sets: u64) {
    for index in set_indices(sets) {
        let rng = &mut ChaCha8Rng::seed_from_u64(index);
        let layout = layouts[index as usize % layouts.len()];
        let all = [Extra::Nothing, Extra::Autoscaler, Extra::Budget, Extra::Replicas];
        let mut extras: Vec<_> = (0..rng.random_range(2..=4)).map(|_| *all.choose(rng).unwrap()).collect();
        // The defaults of a chart are no environment that a checkout shows, unless they are the input.
        let own = if layout == Layout::ValuesFiles { 0 } else { rng.random_range(0..extras.len()) };
        extras[own] = *[Extra::Nothing, Extra::Nothing, Extra::Budget].choose(rng).unwrap();
        Repository::new(layout, &extras).assert_contained(NAMES[own]);
    }
}

#[test]
fn a_diff_of_a_common_directory_harms_no_other_destination() {
    check_generated(&[Layout::ArgoDirectories], 1);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    const WITH_TOOLS: [Layout; 6] = [
        Layout::ArgoChart,
        Layout::Overlays,
        Layout::FluxOverlays,
        Layout::FluxConfigMaps,
        Layout::FluxGenerators,
        Layout::ValuesFiles,
    ];

    #[test]
    fn a_common_file_gets_no_count_beside_the_autoscaler_of_another_destination() {
        let repository = Repository::new(Layout::ArgoDirectories, &[Extra::Nothing, Extra::Autoscaler]);
        let patch = patch_json(&repository.dir, &repository.input("staging"));
        assert_eq!(patch["manual"][0]["path"], "app.web.replicas");
        assert_eq!(patch["diff"]["readers"], json!(["prod"]));
        assert!(!repository.dir.read("fixes/fixes.diff").contains("+  replicas"));
    }

    #[test]
    fn a_count_that_argo_cd_ignores_is_a_step_by_hand() {
        let dir = checkout();
        dir.write("base/web.yaml", WEB);
        let ignored = "  ignoreDifferences: [{group: apps, kind: Deployment, jsonPointers: [/spec/replicas]}]\n  \
                   syncPolicy: {syncOptions: [RespectIgnoreDifferences=true]}\n";
        dir.write("apps.yaml", application("prod", &["path: base"]) + ignored);
        let result = advise(&dir, "apps.yaml -o json").assert_code(1).json();
        assert_eq!(result["patch"]["manual"][0]["path"], "app.web.replicas");
    }

    #[test]
    fn a_second_replica_of_a_pod_that_may_have_to_stay_alone_is_a_step_by_hand() {
        let role = "---\napiVersion: rbac.authorization.k8s.io/v1\nkind: Role\n\
            metadata: {name: writer, namespace: shop}\n\
        rules: [{apiGroups: [apps], resources: [deployments], verbs: [patch]}]\n---\n\
        apiVersion: rbac.authorization.k8s.io/v1\nkind: RoleBinding\nmetadata: {name: writer, namespace: shop}\n\
        roleRef: {kind: Role, name: writer}\nsubjects: [{kind: ServiceAccount, name: web}]\n";
        let writer = WEB.replace("      containers:", "      serviceAccountName: web\n      containers:") + role;
        for manifests in [writer, WEB.replace("shop/web:1", "shop/monitor:1")] {
            let dir = TestDir::with_files(&[("web.yaml", &manifests)]);
            assert_eq!(patch_json(&dir, "web.yaml")["included"], json!([]));
        }
    }

    #[test]
    #[ignore = "needs helm and kustomize"]
    fn the_release_of_a_chart_from_a_repository_gets_a_post_renderer_and_a_pdb() {
        let dir = checkout();
        dir.write("store/web/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n");
        dir.write("store/web/templates/web.yaml", WEB);
        let (header, _) = RELEASE.split_once("    spec: {").unwrap();
        let chart = "    spec: {chart: web, version: 1.0.0, sourceRef: {kind: HelmRepository, name: theirs}}\n";
        dir.write("release.yaml", format!("{header}{chart}"));
        assert_eq!(patch_json(&dir, "release.yaml --charts store")["diff"]["files"], json!(["release.yaml"]));
        tool(&dir, "git apply fixes/fixes.diff");
        dir.run(&format!("run release.yaml --charts store {OPTIONS} --seeds 2 --no-out")).assert_code(0);
    }

    #[test]
    #[ignore = "needs helm and kustomize"]
    fn a_diff_harms_no_other_environment() {
        check_generated(&[&WITH_TOOLS[..], &[Layout::ArgoDirectories]].concat(), scaled(7, 70));
    }

    #[test]
    #[ignore = "needs helm and kustomize"]
    fn an_environment_with_files_of_its_own_gets_every_fix_there() {
        for layout in WITH_TOOLS {
            let repository = Repository::new(layout, &[Extra::Replicas, Extra::Nothing, Extra::Autoscaler]);
            let report = repository.assert_contained("prod");
            assert!(
                report.contains("HOLDS with the edited files") && !report.contains("also changes"),
                "{layout:?}: {report}"
            );
            tool(&repository.dir, "git apply fixes/fixes.diff");
            assert_eq!(repository.severity("prod"), SEVERITIES.len(), "{layout:?}");
            assert!(!repository.dir.read("fixes/fixes.diff").contains("b/base/"), "{layout:?}");
        }
    }

    #[test]
    #[ignore = "needs kustomize"]
    fn an_overlay_that_renames_its_objects_gets_patches_and_a_pdb_that_fit() {
        let dir = checkout();
        dir.write("base/web.yaml", WEB.replace(", namespace: shop", "").replace("  namespace: shop\n", ""));
        dir.write("base/kustomization.yaml", "resources: [web.yaml]\nnamePrefix: shop-\nnamespace: shop\n");
        dir.write("prod/kustomization.yaml", "resources: [../base]\n");
        let labels = "labels: [{pairs: {env: staging}, includeSelectors: true}]";
        dir.write("staging/kustomization.yaml", format!("resources: [../base]\nnamePrefix: eu-\n{labels}\n"));
        let files = ["staging/kustomization.yaml", "staging/shop-web-pdb.yaml", "staging/web-deployment-patch.yaml"];
        assert_eq!(patch_json(&dir, "staging")["diff"]["files"], json!(files));
        tool(&dir, "git apply fixes/fixes.diff");
        dir.run(&format!("run staging {OPTIONS} --seeds 2 --no-out")).assert_code(0);
    }

    #[test]
    #[ignore = "needs kustomize"]
    fn an_overlay_that_builds_on_another_environment_leaves_that_one_alone() {
        let repository = Repository::new(Layout::Overlays, &[Extra::Nothing, Extra::Nothing]);
        repository.dir.write("envs/staging/kustomization.yaml", "resources:\n- ../prod\n");
        let report = repository.assert_contained("staging");
        assert!(report.contains("HOLDS with the edited files") && !report.contains("also changes"), "{report}");
    }

    #[test]
    #[ignore = "needs kustomize"]
    fn an_overlay_that_sets_the_namespace_by_a_patch_gets_a_diff() {
        let repository = Repository::new(Layout::Overlays, &[Extra::Nothing, Extra::Nothing]);
        let patch = |kind| {
            format!("- {{target: {{kind: {kind}}}, patch: '- {{op: add, path: /metadata/namespace, value: eu}}'}}\n")
        };
        let kustomization = format!("resources:\n- ../../base\npatches:\n{}{}", patch("Deployment"), patch("Service"));
        repository.dir.write("envs/staging/kustomization.yaml", kustomization);
        assert_contains(&repository.assert_contained("staging"), "HOLDS with the edited files");
    }

    #[test]
    #[ignore = "needs helm"]
    fn a_common_values_file_gets_no_fix_even_if_it_comes_last() {
        let dir = checkout();
        add_chart(&dir);
        dir.write("deploy/staging.yaml", "replicaCount: 1\n");
        dir.write("deploy/prod.yaml", "replicaCount: 20\n");
        dir.write("deploy/release.yaml", "image: shop/web:2\n");
        let patch = patch_json(&dir, "chart --values deploy/staging.yaml --values deploy/release.yaml");
        let files = patch["diff"]["files"].to_string();
        assert!(files.contains("deploy/staging.yaml") && !files.contains("release.yaml"), "{files}");
    }

    #[test]
    #[ignore = "needs helm"]
    fn the_defaults_of_a_chart_get_no_pdb_that_blocks_the_release_of_another_values_file() {
        let dir = checkout();
        add_chart(&dir);
        dir.write("chart/values.yaml", dir.read("chart/values.yaml").replace("replicaCount: 1", "replicaCount: 2"));
        dir.write("chart/values-staging.yaml", "replicaCount: 1\n");
        advise(&dir, "chart");
        assert_contains(&dir.read("fixes/report.txt"), "values-staging.yaml");
        assert!(!dir.read("fixes/fixes.diff").contains("+  enabled: true"));
    }

    #[test]
    #[ignore = "needs helm and kustomize"]
    fn a_value_from_a_variable_is_a_step_by_hand_that_names_the_variable() {
        let dir = checkout();
        add_chart(&dir);
        dir.write("apps/web.yaml", format!("{RELEASE}  values:\n    replicaCount: ${{COUNT}}\n"));
        dir.write("sync.yaml", flux_cluster("apps", "postBuild: {substitute: {COUNT: '1'}}"));
        let result = advise(&dir, "sync.yaml -o json").assert_code(1).json();
        assert_contains(&result["patch"]["manual"][0]["instruction"].to_string(), "COUNT");
    }

    #[test]
    #[ignore = "needs helm"]
    fn a_new_value_goes_beside_those_of_its_workload_and_is_declared() {
        let dir = checkout();
        add_chart(&dir);
        dir.write(
            "chart/templates/web.yaml",
            dir.read("chart/templates/web.yaml").replace(".Values.", ".Values.nodejs."),
        );
        dir.write("chart/values.yaml", "nodejs:\n  image: shop/web:1\n  replicaCount: 2\npdb:\n  enabled: true\n");
        dir.write("prod.yaml", "nodejs:\n  image: shop/web:2\n");
        advise(&dir, "chart --values prod.yaml").assert_code(0);
        tool(&dir, "git apply fixes/fixes.diff");
        assert_contains(&dir.read("prod.yaml"), "  image: shop/web:2\n  lifecycle:\n");
        assert_contains(&dir.read("chart/values.yaml"), "  replicaCount: 2\n  lifecycle: {}\n");
    }
}
