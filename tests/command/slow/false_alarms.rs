//! What the input leaves open, or what no request depends on, does not refute an upgrade.

use crate::common::servers::{Server, shared_pdb};
use crate::common::{TestDir, flow_style_manifest as manifest};
use crate::harness::CommandOutput;

const HOLDS: i32 = 0;
const REFUTED: i32 = 1;
const UNDECIDED: i32 = 3;

fn run(yaml: &str, options: &str) -> CommandOutput {
    TestDir::with_files(&[("in.yaml", yaml)])
        .run(format!("run in.yaml --seeds 4 --no-out --accept assumed {options}").trim())
}

/// The workload's own object, without its Service.
fn controller(server: &Server) -> String {
    let yaml = server.yaml();
    let service = yaml.find("kind: Service").expect("a Service");
    yaml[..yaml[..service].rfind("---").expect("a separator")].to_owned()
}

/// `main` and `canary` behind one Service and one PodDisruptionBudget.
fn with_canary(main: &Server, canary: &str) -> String {
    let spec = "spec: {selector: {shared: 'true'}, ports: [{port: 8080}]}";
    let service = manifest("v1", "Service", "name: web, namespace: shop", spec);
    controller(main) + canary + &service + &shared_pdb("maxUnavailable: 1")
}

fn canary(sleep: u32) -> Server {
    Server { sleep, ..Server::sharing("canary", 1) }
}

#[test]
fn a_canary_is_no_outage_unless_it_has_a_service_of_its_own() {
    let main = Server::sharing("web", 3);
    let output = run(&with_canary(&main, &controller(&canary(15))), "").assert_code(HOLDS);
    assert!(!output.text().contains("a slow start risks"), "{}", output.text());
    run(&with_canary(&main, &canary(15).yaml()), "").assert_code(REFUTED).assert_has("OUTAGE");
}

#[test]
fn the_fix_of_a_canary_adds_no_replica() {
    let yaml = with_canary(&Server::sharing("web", 3), &controller(&canary(0)));
    let result = run(&yaml, "-o json").assert_code(REFUTED).json();
    assert_eq!(result["findings"][0]["id"], "errors:shop/canary");
    let fix = result["findings"][0]["fix"].to_string();
    assert!(fix.contains("preStop") && !fix.contains("replicas"), "{fix}");
}

#[test]
fn pods_that_a_loose_selector_matches_do_not_stand_in_for_a_server() {
    let cache = controller(&Server::sharing("cache", 3)).replace("8080", "7000").replace("app:1", "other:1");
    run(&with_canary(&Server::sharing("web", 1), &cache), "").assert_code(REFUTED).assert_has("OUTAGE");
}

#[test]
fn pods_that_no_pool_of_the_input_admits_are_a_gap() {
    let spec = "spec: {template: {spec: {nodeClassRef: {group: eks.amazonaws.com, kind: NodeClass, name: own}, \
        taints: [{key: dedicated, value: own, effect: NoSchedule}]}}}";
    let yaml = manifest("karpenter.sh/v1", "NodePool", "name: own", spec) + &Server::sound("web").yaml();
    run(&yaml, "").assert_code(UNDECIDED).assert_says("simulated as fitting any node");
}

#[test]
fn an_operator_has_clients_only_if_a_route_leads_to_it() {
    let operator = Server { placement: "serviceAccountName: widgets,", ..Server::single("widget-operator") };
    let yaml = Server::sound("web").yaml() + &operator.yaml();
    run(&yaml, "").assert_code(HOLDS);
    let spec = "spec: {defaultBackend: {service: {name: widget-operator-deployment, port: {number: 8080}}}}";
    let route = manifest("networking.k8s.io/v1", "Ingress", "name: ui, namespace: shop", spec);
    run(&(yaml + &route), "").assert_code(REFUTED);
}

#[test]
fn a_freeze_on_a_date_only_postpones_the_upgrade() {
    for (schedule, code) in [("0 0 20 12 *", HOLDS), ("0 0 1,8,15,22 * *", UNDECIDED)] {
        let spec = format!(
            "spec: {{disruption: {{budgets: [{{nodes: '0', schedule: '{schedule}', duration: 336h}}]}}, \
             template: {{spec: {{requirements: []}}}}}}"
        );
        let yaml = manifest("karpenter.sh/v1", "NodePool", "name: own", &spec) + &Server::sound("web").yaml();
        run(&yaml, "--strategy karpenter").assert_code(code);
    }
}

#[test]
fn a_traffic_policy_is_a_gap_only_if_it_can_choose_pods() {
    for (fields, code) in [("timeout: {http: {requestTimeout: 60s}}", HOLDS), ("routingType: Service", UNDECIDED)] {
        let spec = format!("spec: {{{fields}}}");
        let policy = manifest("gateway.envoyproxy.io/v1alpha1", "BackendTrafficPolicy", "name: web", &spec);
        run(&(Server::sound("web").yaml() + &policy), "").assert_code(code);
    }
}

#[test]
fn a_sleep_with_less_than_a_second_to_spare_holds_with_a_warning() {
    for (sleep, warns) in [(2, true), (3, false)] {
        let output = run(&Server { sleep, ..Server::sound("web") }.yaml(), "").assert_code(HOLDS);
        assert_eq!(output.text().contains("WARNING"), warns, "{}", output.text());
    }
}

#[test]
fn an_add_on_that_the_tool_rolls_out_is_a_warning() {
    for (strategy, warns) in [("RollingUpdate", true), ("OnDelete", false)] {
        let metadata = "name: node-local-dns, namespace: kube-system, labels: {app.kubernetes.io/managed-by: kops}";
        let spec = format!(
            "spec: {{updateStrategy: {{type: {strategy}}}, selector: {{matchLabels: {{a: b}}}}, \
             template: {{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{name: cache, image: cache}}]}}}}}}"
        );
        let yaml = Server::sound("web").yaml() + &manifest("apps/v1", "DaemonSet", metadata, &spec);
        let output = run(&yaml, "--strategy kops").assert_code(HOLDS);
        assert_eq!(output.text().contains("node-local-dns"), warns, "{}", output.text());
    }
}
