//! What the import skips or cannot judge is a gap or an error, and a baseline exempts only what it saw.

use crate::common::servers::Server;
use crate::common::{TestDir, flow_style_manifest};
use crate::harness::CommandOutput;

const RUN: &str = "run app --strategy eks --seed 1 --no-out --accept assumed";
const GATE: &str = "run app --strategy eks --seeds 2 --no-out --accept assumed --baseline known.json";

fn web() -> String {
    Server::sound("web").yaml()
}

fn app_with(yaml: &str) -> TestDir {
    TestDir::with_files(&[("app/web.yaml", &web()), ("app/more.yaml", yaml)])
}

fn run_with(yaml: &str, options: &str) -> CommandOutput {
    app_with(yaml).run(&format!("{RUN} {options}"))
}

fn with_variable_count(server: &Server) -> String {
    server.yaml().replace("replicas: 3", "replicas: '${COUNT}'")
}

fn release(version: &str, replicas: u32) -> String {
    let spec =
        format!("spec: {{chart: {{spec: {{chart: cart, version: {version}}}}}, values: {{replicas: {replicas}}}}}");
    flow_style_manifest("helm.toolkit.fluxcd.io/v2", "HelmRelease", "name: cart, namespace: shop", &spec)
}

#[test]
fn a_manifest_in_the_script_of_a_pipeline_is_no_gap() {
    let script = "steps:\n- run: |\n    kubectl apply -f - <<E\n    apiVersion: apps/v1\n    kind: Deployment\n    E\n";
    TestDir::with_files(&[("app/web.yaml", &web()), ("app/.github/ci.yml", script)]).run(RUN).assert_code(0);
}

/// The ids of the gaps of a directory with a sound workload and these files.
fn gaps_with(files: &[(&str, &str)]) -> Vec<String> {
    let dir = TestDir::with_files(&[&[("app/web.yaml", &*web())], files].concat());
    let scenario = dir.run("import app").assert_code(0).stdout;
    let gaps = scenario.split("[[gap]]\nid = \"").skip(1);
    gaps.map(|gap| gap.split('"').next().unwrap().to_owned()).collect()
}

const BUDGET: &str = "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: a}, spec: {minAvailable: 9}}";

#[test]
fn what_a_failed_command_or_a_checkout_leaves_is_a_gap() {
    for text in [
        "",
        "\n",
        "null\n",
        "Error: repo shop not found\n",
        "Error: template: a/b.yaml:3:4: executing \"b\"\n\nUse --debug flag to render out invalid YAML\n",
        "WARNING: the configuration file is group-readable. Location: /a\nError: no chart\n",
        "error: You must be logged in to the server (Unauthorized)\n",
        "Unable to connect to the server: dial tcp: i/o timeout\n",
        "The connection to the server localhost:8080 was refused - did you specify the right host or port?\n",
        "bash: helm: command not found\n",
        "404: Not Found",
        "Not Found",
        "<!DOCTYPE html>\n<html><style>a {b: c}</style></html>\n",
        "{\"message\": \"Not Found\", \"status\": \"404\"}",
        "{\"kind\": \"Status\", \"apiVersion\": \"v1\", \"status\": \"Failure\", \"code\": 403}",
        "apiVersion: v1\nkind: Namespace\nmetadata: {name: a}\n---\nError: no chart\n",
        "../../base/api.yaml",
        "version https://git-lfs.github.com/spec/v1\noid sha256:4d7a\nsize 12345\n",
    ] {
        assert_eq!(gaps_with(&[("app/api.yaml", text)]), ["unread:app/api.yaml"], "{text}");
    }
    app_with("404: Not Found").run("import app/web.yaml app/more.yaml").assert_code(2);
    run_with("", "--exclude app/more.yaml").assert_code(0);
}

#[test]
fn objects_that_are_nested_in_other_data_are_a_gap() {
    let block = "apiVersion: policy/v1\n      kind: PodDisruptionBudget\n      spec:\n        minAvailable:";
    for text in [
        format!("shop: {{budget: {BUDGET}}}"),
        format!("- hosts: all\n  tasks:\n  - kubernetes.core.k8s: {{definition: {BUDGET}}}\n"),
        format!("- k8s:\n    definition: |\n      {block} 9\n      # {}\n", "long ".repeat(1000)),
        format!("- k8s:\n    definition: |\n      {block} {{{{ count }}}}\n"),
        "- k8s: {api_version: apps/v1, kind: Deployment, name: a, definition: {spec: {replicas: 1}}}".to_owned(),
        format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: a}}\n---\nbudget: {BUDGET}\n"),
    ] {
        assert_eq!(gaps_with(&[("app/api.yaml", &text)]), ["unread:app/api.yaml"], "{text}");
    }
}

#[test]
fn a_link_that_is_written_as_text_is_a_gap_unless_its_target_is_read() {
    let api = Server::sound("api").yaml();
    let target = ("base/api.yaml", api.as_str());
    assert_eq!(gaps_with(&[target, ("app/api.yaml", "../base/api.yaml")]), ["unread:app/api.yaml"]);
    assert_eq!(gaps_with(&[target, ("app/base", "../base")]), ["unread:app/base"]);
    assert_eq!(gaps_with(&[("app/base", "../base")]), ["unread:app/base"]);
    assert!(gaps_with(&[("app/again.yaml", "web.yaml")]).is_empty());
}

#[test]
fn the_files_of_other_tools_are_no_gap() {
    let files = [
        ("app/package.json", "{\"name\": \"shop\"}"),
        ("app/tsconfig.json", "// Not JSON.\n{\"strict\": true,}\n"),
        ("app/values-test.yaml", ""),
        ("app/role/defaults/main.yml", ""),
        ("app/later.yaml", "---\n# Nothing yet.\n"),
        ("app/none.json", "{}"),
        ("app/version.yaml", "v1.2.3\n"),
        ("app/en.yaml", "error: Page not found\nhome: Home\n"),
        ("app/target.yaml", "target: {apiVersion: apps/v1, kind: Deployment, name: web}\n"),
        ("app/extra.yaml", "extra: [{apiVersion: v1, kind: Secret, metadata: {name: a}, data: {}}]\n"),
        ("app/VERSION", "1.2.3"),
        ("app/export.yaml", "Warning: a is deprecated\n---\napiVersion: v1\nkind: Namespace\nmetadata: {name: a}\n"),
    ];
    assert_eq!(gaps_with(&files), [""; 0]);
}

#[cfg(unix)]
#[test]
fn a_linked_directory_is_a_gap_unless_its_files_are_read() {
    let dir = TestDir::with_files(&[("app/web.yaml", &web()), ("shared/api.yaml", &Server::sound("api").yaml())]);
    std::os::unix::fs::symlink(dir.join("app"), dir.join("app/again")).unwrap();
    dir.run(RUN).assert_code(0);
    std::os::unix::fs::symlink(dir.join("shared"), dir.join("app/more")).unwrap();
    dir.run(RUN).assert_code(3).assert_says("unread:app/more");
}

#[test]
fn a_budget_that_never_opens_blocks_at_any_count() {
    let closed = with_variable_count(&Server { pdb: Some("maxUnavailable: 0"), ..Server::sound("api") });
    run_with(&closed, "--accept unrendered:app/more.yaml").assert_code(1).assert_has("BLOCKS");
    run_with(&with_variable_count(&Server::sound("api")), "--accept unrendered:app/more.yaml").assert_code(0);
}

#[test]
fn a_budget_that_never_opens_is_a_gap_without_pods() {
    let budget = |rule: &str| {
        let spec = format!("spec: {{{rule}, selector: {{matchLabels: {{role: build}}}}}}");
        flow_style_manifest("policy/v1", "PodDisruptionBudget", "name: builds", &spec)
    };
    run_with(&budget("maxUnavailable: 0"), "").assert_code(3).assert_says("task_time");
    run_with(&budget("maxUnavailable: 1"), "").assert_code(0);
}

#[test]
fn a_misspelt_kind_of_a_cluster_definition_is_refused() {
    let config = flow_style_manifest("eksctl.io/v1alpha5", "Clusterconfig", "name: prod", "nodeGroups: []");
    run_with(&config, "").assert_code(2).assert_says("did you mean `ClusterConfig`");
}

#[test]
fn a_node_pool_s_expiry_and_spot_capacity_are_named() {
    let requirement = "{key: karpenter.sh/capacity-type, operator: In, values: [spot]}";
    let spec = format!("spec: {{template: {{spec: {{expireAfter: 24h, requirements: [{requirement}]}}}}}}");
    let dir = app_with(&flow_style_manifest("karpenter.sh/v1", "NodePool", "name: general", &spec));
    dir.run("run app --seed 1 --no-out --full").assert_says("spot of node pool general").assert_says("expireAfter");
}

#[test]
fn a_tiny_node_is_imported_with_its_unit() {
    let status = "status: {allocatable: {cpu: 50m, memory: 10Mi, pods: 110}, nodeInfo: {kubeletVersion: v1.34.1}}";
    let dir = app_with(&flow_style_manifest("v1", "Node", "name: tiny", status));
    dir.run("import app").assert_stdout_has("memory = \"10Mi\"");
}

#[test]
fn workloads_without_pods_leave_the_verdict_undecided() {
    let dir = TestDir::with_files(&[("app/web.yaml", &Server { replicas: 0, ..Server::sound("web") }.yaml())]);
    dir.run(RUN).assert_code(3).assert_says("every workload has 0 replicas");
    dir.run(&format!("{RUN} --accept no-pods:all")).assert_code(0);
}

#[test]
fn a_strategy_that_drains_nothing_says_so() {
    let dir = TestDir::with_files(&[("app/web.yaml", &Server::single("web").yaml())]);
    let output = dir.run(&RUN.replace("eks", "talos-k8s")).assert_code(0).assert_says("no node is drained");
    assert!(!output.stdout.contains("a slow start risks"), "{}", output.stdout);
}

#[test]
fn a_rule_that_rests_on_an_assumed_version_only_warns() {
    let yaml =
        Server { placement: "volumes: [{name: a, glusterfs: {endpoints: a, path: a}}],", ..Server::sound("api") };
    run_with(&yaml.yaml(), "").assert_code(0).assert_says("glusterfs");
    run_with(&yaml.yaml(), "--to 1.35").assert_code(1);
}

#[test]
fn kops_1_37_refuses_gossip_and_a_classic_load_balancer() {
    let run = |name: &str, class: &str, to: &str| {
        let spec =
            format!("spec: {{kubernetesVersion: 1.35.2, cloudProvider: aws, api: {{loadBalancer: {{{class}}}}}}}");
        let cluster = flow_style_manifest("kops.k8s.io/v1alpha2", "Cluster", &format!("name: {name}"), &spec);
        app_with(&cluster).run(&format!("check app --to {to}")).text()
    };
    assert!(run("a.example.test", "type: Public", "1.37").contains("Classic"));
    assert!(run("a.k8s.local", "class: Network", "1.37").contains("gossip"));
    assert!(!run("a.example.test", "class: Network", "1.37").contains("refuses"));
    assert!(!run("a.k8s.local", "class: Classic", "1.36").contains("refuses"));
}

#[test]
fn a_misspelt_rolling_update_field_of_a_kops_cluster_is_a_gap() {
    let run = |field: &str| {
        let spec = format!("spec: {{kubernetesVersion: 1.34.2, cloudProvider: aws, rollingUpdate: {{{field}: 3}}}}");
        let cluster = flow_style_manifest("kops.k8s.io/v1alpha2", "Cluster", "name: a.example.test", &spec);
        app_with(&format!("{}{cluster}", web())).run("import app --output json").text()
    };
    assert!(run("maxUnavailible").contains("pool:defaults:spec.rollingUpdate.maxUnavailible"));
    assert!(!run("maxUnavailable").contains("pool:defaults"));
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn hidden_manifests_are_a_gap_until_they_are_read_or_excluded() {
        for (path, argument) in [("app/.k8s/api.yaml", "app/.k8s"), ("app/.api.yaml", "app/.api.yaml")] {
            let dir = TestDir::with_files(&[("app/web.yaml", &web()), (path, &Server::sound("api").yaml())]);
            dir.run(RUN).assert_code(3).assert_says(&format!("unread:{argument}"));
            dir.run(&format!("{RUN} {argument}")).assert_code(0);
            dir.run(&format!("{RUN} --exclude {argument}")).assert_code(0);
        }
    }

    #[test]
    fn a_known_chart_or_kustomization_covers_no_change_of_its_files() {
        let patch = |replicas| {
            format!("{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: x}}, spec: {{replicas: {replicas}}}}}")
        };
        let kustomization =
            "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\npatches: [{path: patch.yaml}]\n";
        for (root, text, file, [before, after]) in [
            ("Chart.yaml", "name: cart\n", "values.yaml", ["replicas: 3\n".to_owned(), "replicas: 1\n".to_owned()]),
            ("kustomization.yaml", kustomization, "patch.yaml", [patch(3), patch(1)]),
        ] {
            let dir = TestDir::with_files(&[("app/web.yaml", &web()), (&format!("app/cart/{root}"), text)]);
            dir.write(format!("app/cart/{file}"), before);
            dir.run(&format!("{GATE} --update-baseline")).assert_code(0);
            dir.run(GATE).assert_code(0);
            dir.write(format!("app/cart/{file}"), after);
            dir.run(GATE).assert_code(3);
        }
    }

    #[test]
    fn a_known_variable_count_covers_no_other_workload_of_its_file() {
        let api = with_variable_count(&Server::sound("api"));
        let dir = app_with(&api);
        dir.run(&format!("{GATE} --update-baseline")).assert_code(0);
        dir.write("app/more.yaml", api.replace("app:1", "app:2"));
        dir.run(GATE).assert_code(0);
        dir.write("app/more.yaml", api.replace("maxUnavailable: 1", "minAvailable: 5"));
        dir.run(GATE).assert_code(3);
        dir.write("app/more.yaml", api + &with_variable_count(&Server::sound("cart")));
        dir.run(GATE).assert_code(3).assert_says("unrendered:shop/cart:Deployment");
    }

    #[test]
    fn a_preflight_problem_refutes_is_a_gap_or_warns_by_its_level() {
        let with = |old, new| run_with(&Server::sound("api").yaml().replace(old, new), "");
        let root = "name: main, securityContext: {runAsNonRoot: true, runAsUser: 0},";
        with("name: main,", root).assert_code(1).assert_says("runAsNonRoot");
        with("name: main,", "name: main, imagePullPolicy: Never,")
            .assert_code(3)
            .assert_says("pod-start:shop/api:image");
        with("example.test/app:1", "bitnami/nginx:1.25")
            .assert_code(3)
            .assert_says("retired-registry:shop/api:bitnami");
        with("example.test/app:1", "k8s.gcr.io/echo:1").assert_code(0).assert_has("WARNING");
    }

    #[test]
    fn a_variable_count_is_a_gap_in_any_kind_of_object() {
        for (api, kind, fields) in [
            ("postgresql.cnpg.io/v1", "Cluster", "spec: {instances: '${N}'}"),
            ("rabbitmq.com/v1beta1", "RabbitmqCluster", "spec: {replicas: '${N:=3}'}"),
            ("eksctl.io/v1alpha5", "ClusterConfig", "managedNodeGroups: [{name: a, desiredCapacity: '${N}'}]"),
        ] {
            let output = run_with(&flow_style_manifest(api, kind, "name: x, namespace: shop", fields), "");
            output.assert_code(3).assert_says(&format!("unrendered:shop/x:{kind}"));
        }
    }

    #[test]
    fn a_second_result_leaves_no_file_of_the_first() {
        let dir = app_with(&Server::sound("api").yaml());
        let run = "run app --seed 1 --out saved";
        dir.run(&format!("{run} --write junit"));
        let has_junit = || crate::harness::read_tree(&dir.join("saved")).keys().any(|path| path.ends_with("junit.xml"));
        assert!(has_junit());
        dir.run(run);
        assert!(!has_junit());
    }

    #[test]
    fn a_known_gap_covers_a_new_chart_version_and_no_other_change() {
        let dir = app_with(&release("1.2.3", 3));
        dir.run(&format!("{GATE} --update-baseline")).assert_code(0);
        dir.write("app/more.yaml", release("1.3.0", 3));
        dir.run(GATE).assert_code(0);
        dir.write("app/more.yaml", release("1.3.0", 1));
        dir.run(GATE).assert_code(3).assert_says("has changed");
    }

    #[test]
    fn a_gateway_is_judged_without_a_route_that_resolves_to_it() {
        let gateway = |metadata, class| {
            let spec =
                format!("spec: {{gatewayClassName: {class}, listeners: [{{name: a, port: 80, protocol: HTTP}}]}}");
            flow_style_manifest("gateway.networking.k8s.io/v1", "Gateway", metadata, &spec)
        };
        let spec = "spec: {parentRefs: [{name: edge, namespace: ingress}], \
                    rules: [{backendRefs: [{name: web-deployment, port: 8080}]}]}";
        let route =
            flow_style_manifest("gateway.networking.k8s.io/v1", "HTTPRoute", "name: web, namespace: shop", spec);
        run_with(&gateway("name: edge", "istio"), "").assert_code(1).assert_has("edge");
        run_with(&gateway("name: edge", "other"), "").assert_code(3).assert_says("gateway:default/edge");
        run_with(&(gateway("name: edge", "gke-l7-rilb") + &route), "")
            .assert_code(3)
            .assert_says("--default-namespace");
    }

    #[test]
    fn a_merge_key_that_contradicts_an_earlier_key_is_a_gap() {
        let with = |rule| Server { pdb: Some(rule), ..Server::sound("api") }.yaml();
        run_with(&with("minAvailable: 2, <<: {minAvailable: 3}"), "").assert_code(3).assert_says("merge key");
        run_with(&with("<<: {minAvailable: 3}, minAvailable: 2"), "").assert_code(0);
    }
}
