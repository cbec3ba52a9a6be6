//! Tests the kubectl commands that write Deployments, PDBs and Services.

use crate::common::{TestDir, assert_contains};
use crate::harness::collapse_whitespace;

const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  minReadySeconds: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - {name: web, image: 'nginx:1', ports: [{containerPort: 80}], env: [{name: A, value: VALUE}]}
";
const SECRET: &str = "---\napiVersion: v1\nkind: Secret\nmetadata: {name: key}\nstringData: {a: one}\n";

fn input() -> TestDir {
    TestDir::with_files(&[("web.yaml", WEB)])
}

/// Types each line `$ ARGUMENTS` of the script after `kubectl`, and expects the other lines in the answers.
#[track_caller]
fn check(dir: &TestDir, version: &str, script: &str) {
    let (commands, answers): (Vec<_>, Vec<_>) = script.lines().map(str::trim).partition(|line| line.starts_with('$'));
    let typed = commands.join("\n").replace("$ ", "kubectl ");
    let output = dir.run_with_stdin(&format!("shell web.yaml --from {version}"), typed).text();
    let printed: Vec<_> = output.lines().filter(|line| !line.starts_with('$')).collect();
    let printed = collapse_whitespace(&printed.join("\n"));
    for answer in answers {
        assert_contains(&printed, answer);
    }
}

#[test]
fn apply_removes_only_what_the_last_manifest_had() {
    let dir = input();
    dir.write("new.yaml", WEB.replace("  minReadySeconds: 3\n", "").replace("VALUE", "new"));
    let script = r#"
        $ set env deploy/web C=1
        $ scale deploy web --replicas=3
        $ apply -f new.yaml
        deployment.apps/web configured
        $ get deploy web -o jsonpath='<{.spec.minReadySeconds}> {.spec.replicas}'
        <> 2
        $ get deploy web -o jsonpath='env: {.spec.template.spec.containers[0].env[*].value}.'
        env: new 1."#;
    check(&dir, "1.34", script);
}

#[test]
fn values_that_the_import_does_not_need_are_still_compared() {
    let dir = TestDir::new();
    let manifest = WEB.replace("VALUE", &"x".repeat(5_000)) + SECRET;
    dir.write("web.yaml", &manifest);
    dir.write("secret.yaml", manifest.replace("one", "two"));
    dir.write("long.yaml", WEB.replace("VALUE", &"y".repeat(5_000)));
    let script = r#"
        $ apply -f web.yaml
        deployment.apps/web unchanged secret/key unchanged
        $ apply -f secret.yaml
        changing Secret key in secret.yaml is not supported
        $ apply -f long.yaml
        $ rollout history deploy/web
        CHANGE-CAUSE 1 <none> 2 <none> [time"#;
    check(&dir, "1.34", script);
}

#[test]
fn undo_returns_to_an_earlier_template_under_a_new_revision() {
    let script = r#"
        $ rollout undo deploy/web
        no rollout history found
        $ set image deploy/web web=nginx:2
        $ annotate deploy web kubernetes.io/change-cause=two
        $ rollout restart deploy/web
        $ rollout undo deploy/web --to-revision=1
        $ rollout history deploy/web
        CHANGE-CAUSE 2 two 3 two 4 <none>
        $ get deploy web -o jsonpath='is {.spec.template.spec.containers[0].image}'
        is nginx:1"#;
    check(&input(), "1.34", script);
}

#[test]
fn each_type_of_patch_treats_a_list_in_its_own_way() {
    let script = r#"
        $ create service clusterip web --tcp=80 --tcp=81
        $ patch svc web -p '{"spec":{"ports":[{"port":82,"name":"a"},{"port":80,"$patch":"delete"}]}}'
        $ get svc web -o jsonpath='strategic {.spec.ports[*].port}.'
        strategic 82 81.
        $ patch svc web --type=json -p '[{op: remove, path: /spec/ports/0}]'
        $ get svc web -o jsonpath='json {.spec.ports[*].port}.'
        json 81.
        $ patch svc web --type=merge -p 'spec: {ports: [{port: 80}]}'
        $ get svc web -o jsonpath='merge {.spec.ports[*].targetPort}.'
        merge 80."#;
    check(&input(), "1.34", script);
}

#[test]
fn a_mistake_gets_the_error_of_the_api_server() {
    let script = r#"
        $ patch deploy web -p 'spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}}}'
        field is immutable
        $ set image deploy/web web=
        spec.template.spec.containers[0].image: Required value
        $ create deploy api --image=nginx -n shop
        namespaces "shop" not found
        $ create svc nodeport web --tcp=80 --node-port=30080
        $ create svc nodeport api --tcp=80 --node-port=30080
        provided port is already allocated"#;
    check(&input(), "1.34", script);
}

#[test]
fn an_old_cluster_lacks_newer_fields_and_cannot_change_a_pdb() {
    let script = r#"
        $ create pdb web --selector=app=web --min-available=1 -o yaml
        apiVersion: policy/v1beta1
        $ patch pdb web -p 'spec: {minAvailable: 0}'
        updates to poddisruptionbudget spec are forbidden
        $ patch pdb web -p 'spec: {unhealthyPodEvictionPolicy: AlwaysAllow}'
        before 1.27"#;
    check(&input(), "1.14", script);
}

#[test]
fn a_namespace_takes_its_objects_with_it() {
    let script = r#"
        $ create ns shop
        $ create deploy api --image=nginx -n shop
        deployment.apps/api created
        $ delete ns shop default
        this namespace may not be deleted
        $ delete deploy api -n shop
        deployments.apps "api" not found"#;
    check(&input(), "1.34", script);
}

#[test]
fn bad_input_a_refusal_and_a_dry_run_change_nothing() {
    let dir = input();
    let scaled = WEB.replace("replicas: 2", "replicas: 3");
    dir.write("broken.yaml", format!("{scaled}---\na: [\n"));
    dir.write("mixed.yaml", format!("{scaled}{SECRET}"));
    dir.write("wide.yaml", format!("{scaled}a: [{}]\n", "1,".repeat(1_001)));
    let copies: Vec<_> = (0..40).map(|it| format!("- {{op: copy, from: /spec, path: /spec/a{it}}}\n")).collect();
    dir.write("copies.yaml", copies.concat());
    let script = r#"
        $ apply -f broken.yaml
        error parsing broken.yaml
        $ apply -f mixed.yaml
        changing Secret key
        $ apply -f wide.yaml
        limit of 1000 entries
        $ patch deploy web --type=json --patch-file copies.yaml
        limit of 1 MiB
        $ patch deploy web -p 'spec: {replicas: 2000000000}'
        limit of 10000 replicas
        $ patch deploy web -p 'spec: {paused: true}'
        setting `spec.paused` is not supported
        $ delete deploy web --cascade=orphan
        $ delete deploy web --dry-run=server
        $ get deploy web -o jsonpath='{.spec.replicas} replicas in generation {.metadata.generation}'
        2 replicas in generation 1"#;
    check(&dir, "1.34", script);
}
