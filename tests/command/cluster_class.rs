//! A Cluster API topology gets its nodes from its ClusterClass, and what is not read of the class is a gap.

use crate::common::servers::Server;
use crate::common::{TestDir, flow_style_manifest};

fn object(api_version: &str, kind: &str, name: &str, spec: &str) -> String {
    flow_style_manifest(api_version, kind, &format!("name: {name}"), &format!("spec: {{{spec}}}"))
}

fn with_server(objects: &str) -> TestDir {
    TestDir::with_files(&[("all/web.yaml", &Server::sound("web").yaml()), ("all/cluster.yaml", objects)])
}

fn imported_without_gaps(objects: &str) -> String {
    let scenario = with_server(objects).run("import all").assert_code(0).stdout;
    assert!(!scenario.contains("[[gap]]"), "{scenario}");
    scenario
}

/// A Cluster with the groups `east` and `west`, and its class. `patch` changes the machines' template.
fn cluster_with_class(patch: &str) -> String {
    let selector = "{kind: AWSMachineTemplate, matchResources: {machineDeploymentClass: {names: [worker]}}}";
    let class = format!(
        "controlPlane: {{templateRef: {{kind: KubeadmControlPlaneTemplate, name: plane}}}}, \
         workers: {{machineDeployments: [{{class: worker, deletion: {{nodeDrainTimeoutSeconds: 77}}, \
           infrastructure: {{templateRef: {{kind: AWSMachineTemplate, name: machine}}}}}}]}}, \
         patches: [{{name: own, definitions: [{{selector: {selector}, jsonPatches: [{{{patch}}}]}}]}}]"
    );
    let topology = "topology: {classRef: {name: standard}, version: v1.35.2, controlPlane: {replicas: 3}, \
        variables: [{name: size, value: m5.xlarge}], workers: {machineDeployments: [\
        {class: worker, name: east, replicas: 2}, \
        {class: worker, name: west, replicas: 2, deletion: {nodeDrainTimeoutSeconds: 88}, \
         variables: {overrides: [{name: size, value: m5.4xlarge}]}}]}}";
    let plane = "template: {spec: {kubeadmConfigSpec: {}, rollout: {strategy: {rollingUpdate: {maxSurge: 0}}}}}";
    let machine = "template: {spec: {instanceType: t3.small}}";
    object("cluster.x-k8s.io/v1beta2", "ClusterClass", "standard", &class)
        + &object("cluster.x-k8s.io/v1beta2", "Cluster", "demo", topology)
        + &object("controlplane.cluster.x-k8s.io/v1beta2", "KubeadmControlPlaneTemplate", "plane", plane)
        + &object("infrastructure.cluster.x-k8s.io/v1beta2", "AWSMachineTemplate", "machine", machine)
}

const SIZE_PATCH: &str = "path: /spec/template/spec/instanceType, valueFrom: {variable: size}";

#[test]
fn a_topology_takes_its_defaults_and_machine_types_from_its_class() {
    let scenario = with_server(&cluster_with_class(SIZE_PATCH)).run("import all").assert_code(0).stdout;
    for part in ["77s", "88s", "m5.xlarge", "m5.4xlarge", "control_plane_max_surge = 0"] {
        assert!(scenario.contains(part), "{part}: {scenario}");
    }
    assert!(!scenario.contains("[[gap]]") && !scenario.contains("t3.small"), "{scenario}");
    let unsized_plane = cluster_with_class(SIZE_PATCH).replace("replicas: 3", "");
    with_server(&unsized_plane).run("import all").assert_stdout_has("control_plane.replicas = 1");
}

#[test]
fn what_is_not_read_of_a_class_is_a_gap() {
    let whole = cluster_with_class(SIZE_PATCH);
    let templated = "path: /spec/template/spec/instanceType, valueFrom: {template: '{{ lower .size }}'}";
    let flags = cluster_with_class("path: /spec/template/spec/args, valueFrom: {variable: size}");
    for (objects, reason) in [
        (cluster_with_class("path: /spec/template/spec/taints, value: []"), "changes /spec/template/spec/taints"),
        (flags.replace("m5.4xlarge", "{max-pods: 9}"), "the variable `size`"),
        (cluster_with_class(templated), "the machine type"),
        (whole.replace("name: own,", "name: own, enabledIf: '{{ lt .a .b }}',"), "the machine type"),
        (whole.replace("name: machine}}", "name: other}}"), "AWSMachineTemplate other is not in the input"),
        (whole.replace("name: east,", "name: east, version: v1.33.0,"), "field:default/demo:version"),
        (whole.replace("name: plane}}", "name: other}}"), "no control-plane template"),
        (whole.replace("class: worker, name: east", "class: gpu, name: east"), "no worker class `gpu`"),
        (whole.replace("Kubeadm", "Talos"), "as if TalosControlPlane"),
    ] {
        with_server(&objects).run("import all").assert_stdout_has(reason);
    }
}

#[test]
fn a_patch_of_the_machine_type_is_applied_if_it_selects_the_group() {
    let whole = cluster_with_class(SIZE_PATCH);
    let declared = "variables: [{name: other, schema: {openAPIV3Schema: {default: c5.large}}}], patches:";
    let with_default = cluster_with_class(&SIZE_PATCH.replace("size", "other")).replace("patches:", declared);
    let enabled_if = |name: &str| format!("name: own, enabledIf: '{{{{ if .{name} }}}}true{{{{ end }}}}',");
    for (objects, machine_type) in [
        (whole.replace("[worker]", "['*ker']"), "m5.xlarge"),
        (whole.replace("[worker]", "['work*']"), "m5.xlarge"),
        (whole.replace("[worker]", "['*-gpu']"), "t3.small"),
        (cluster_with_class("path: /spec/template, value: {spec: {instanceType: c5.large}}"), "c5.large"),
        (with_default, "c5.large"),
        (whole.replace("name: own,", &enabled_if("size")), "m5.xlarge"),
        (whole.replace("name: own,", &enabled_if("other")), "t3.small"),
    ] {
        assert!(imported_without_gaps(&objects).contains(machine_type), "{objects}");
    }
}

#[test]
fn a_variable_or_patch_that_reaches_no_template_is_no_gap() {
    let whole = cluster_with_class(SIZE_PATCH);
    imported_without_gaps(&whole.replace("variables: [", "variables: [{name: taints, value: [a]}, "));
    imported_without_gaps(&cluster_with_class("path: /spec/taints, value: []").replace("[worker]", "[gpu]"));
}

#[test]
fn an_inline_template_gives_its_taints_unless_a_patch_may_remove_them() {
    let registration = "nodeRegistration: {taints: [{key: gpu, value: a100, effect: NoSchedule}]}";
    let spec = format!("spec: {{template: {{spec: {{joinConfiguration: {{{registration}}}}}}}}}");
    let inline = format!("bootstrap: {{template: {{kind: KubeadmConfigTemplate, {spec}}}}}, infrastructure:");
    let with_inline = |patch: &str| cluster_with_class(patch).replace("infrastructure:", &inline);
    with_server(&with_inline(SIZE_PATCH)).run("import all").assert_stdout_has("a100");
    let removed = with_inline("op: remove, path: /spec/template/spec/joinConfiguration")
        .replace("selector: {kind: AWSMachineTemplate", "selector: {kind: KubeadmConfigTemplate");
    with_server(&removed).run("import all").assert_stdout_has("field:default/demo:topology");
}

#[test]
fn a_group_without_its_bootstrap_configuration_is_a_gap() {
    let spec = "replicas: 3, template: {spec: {bootstrap: {configRef: {kind: KubeadmConfigTemplate, name: a}}}}";
    let group = object("cluster.x-k8s.io/v1beta2", "MachineDeployment", "a", spec);
    with_server(&group).run("import all").assert_stdout_has("field:default/a:bootstrap");
}
