//! Classifies the fields of Pods and pod templates as simulated, irrelevant or unsupported.

use super::annotations;
use super::common::{
    API_BOOKKEEPING_METADATA_RULE, IDENTITY_METADATA_RULE, LABEL_SELECTOR_FIELD_RULES, REQUIREMENT_FIELD_RULES,
    TYPE_META_RULE,
};
use super::rule::{
    FieldRule, FieldRuleSet, harmless_fields, irrelevant_fields, nested_fields_rule, simulated_fields_rule,
    unsupported_risky_fields,
};
use crate::import::syntax::tree::YamlRef;

pub(super) const POD_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    POD_METADATA_FIELD_RULE,
    nested_fields_rule("spec", POD_SPEC_FIELD_RULES),
    simulated_fields_rule("status"),
];
pub(super) const POD_TEMPLATE_FIELD_RULES: FieldRuleSet =
    &[POD_METADATA_FIELD_RULE, nested_fields_rule("spec", POD_SPEC_FIELD_RULES)];

/// How long pods tolerate unready and unreachable nodes by default, in seconds. Source: kubernetes
/// `plugin/pkg/admission/defaulttolerationseconds`.
const DEFAULT_TOLERATION_SECONDS: i64 = 300;

const NODE_SELECTOR_FIX_HINT: &str =
    "if the pods fit only on some nodes, say so with `node_selector` in the imported scenario";

const POD_METADATA_FIELD_RULE: FieldRule = nested_fields_rule(
    "metadata",
    &[
        IDENTITY_METADATA_RULE,
        API_BOOKKEEPING_METADATA_RULE,
        simulated_fields_rule("deletionTimestamp"),
        nested_fields_rule("annotations", annotations::POD_ANNOTATION_RULES),
        unsupported_risky_fields(
            "finalizers",
            "a drain waits until a controller removes the finalizer from the evicted pod",
            "check that the controller removes it promptly",
        )
        .report_only_when(|field| {
            field.is_on_drained_pod() && field.yaml.list_items().any(|it| !is_job_tracking_finalizer(it))
        }),
    ],
);

const POD_SPEC_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule(
        "hostNetwork nodeName nodeSelector overhead preemptionPolicy priorityClassName terminationGracePeriodSeconds",
    ),
    nested_fields_rule("containers initContainers", CONTAINER_FIELD_RULES),
    nested_fields_rule("affinity", AFFINITY_FIELD_RULES),
    nested_fields_rule("resources", RESOURCES_FIELD_RULES),
    nested_fields_rule("tolerations", TOLERATION_FIELD_RULES),
    nested_fields_rule("topologySpreadConstraints", SPREAD_CONSTRAINT_FIELD_RULES),
    nested_fields_rule("volumes", VOLUME_FIELD_RULES),
    unsupported_risky_fields(
        "readinessGates",
        "a replacement pod is not Ready until a controller sets the gate's condition",
        "add the controller's delay to `start_up` in the imported scenario",
    )
    .report_only_when(|field| !field.yaml.list_items().all(is_load_balancer_gate)),
    unsupported_risky_fields(
        "resourceClaims",
        "a replacement pod needs a node with a free device",
        NODE_SELECTOR_FIX_HINT,
    )
    .report_only_when(|field| field.is_on_drained_pod()),
    unsupported_risky_fields(
        "runtimeClassName",
        "the RuntimeClass can restrict the pods to some nodes and add to their requests",
        NODE_SELECTOR_FIX_HINT,
    )
    .report_only_when(|field| field.is_on_drained_pod()),
    unsupported_risky_fields(
        "schedulerName",
        "another scheduler places the pods, by rules that are not known",
        NODE_SELECTOR_FIX_HINT,
    )
    .report_only_when(|field| field.is_on_drained_pod() && !field.is_one_of(&["default-scheduler"])),
    unsupported_risky_fields(
        "schedulingGates",
        "a replacement pod stays Pending until a controller removes the gate",
        "add the controller's delay to `start_up` in the imported scenario",
    ),
    unsupported_risky_fields(
        "schedulingGroup",
        "a replacement pod may stay Pending until its whole group fits",
        "check that the nodes have room for the group during a drain",
    ),
    unsupported_risky_fields(
        "evictionResponders",
        "a controller decides when the pod leaves, if the drain uses an EvictionRequest",
        "check that the responders let a drain finish",
    )
    .report_only_when(|field| field.is_on_drained_pod()),
    unsupported_risky_fields("podNetwork", "an isolated pod gets no traffic", "check that no Service needs the pod")
        .report_only_when(|field| !field.is_one_of(&["Default"])),
    irrelevant_fields("priority", "admission derives it from the PriorityClass"),
    irrelevant_fields("activeDeadlineSeconds restartPolicy", "they apply with or without an upgrade"),
    irrelevant_fields("ephemeralContainers", "they have no requests, ports or probes"),
    irrelevant_fields("os", "the scheduler ignores it"),
    irrelevant_fields(
        "dnsConfig dnsPolicy enableServiceLinks hostAliases hostname hostnameOverride setHostnameAsFQDN subdomain",
        "names that the pod sees",
    ),
    irrelevant_fields(
        "automountServiceAccountToken hostIPC hostPID hostUsers imagePullSecrets securityContext serviceAccount \
         serviceAccountName shareProcessNamespace",
        "identity and isolation",
    ),
];

const CONTAINER_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule("args command env envFrom image name restartPolicy"),
    nested_fields_rule("lifecycle", LIFECYCLE_FIELD_RULES),
    nested_fields_rule("livenessProbe readinessProbe startupProbe", PROBE_FIELD_RULES),
    nested_fields_rule(
        "ports",
        &[
            simulated_fields_rule("containerPort hostPort name protocol"),
            irrelevant_fields("hostIP", "it can only avoid a port conflict"),
        ],
    ),
    nested_fields_rule("resources", RESOURCES_FIELD_RULES),
    harmless_fields("imagePullPolicy", "with `Never`, the pods start only on nodes that already have the image")
        .report_only_when(|field| field.is_one_of(&["Never"])),
    irrelevant_fields("resizePolicy restartPolicyRules", "they apply with or without an upgrade"),
    irrelevant_fields(
        "hostCgroupNamespace securityContext stdin stdinOnce terminationMessagePath terminationMessagePolicy tty \
         volumeDevices volumeMounts workingDir",
        "the environment of the process",
    ),
];

const LIFECYCLE_FIELD_RULES: FieldRuleSet = &[
    nested_fields_rule("preStop", &[simulated_fields_rule("exec httpGet sleep tcpSocket")]),
    harmless_fields("postStart", "the hook delays pod startup by an unknown time; add that time to `start_up`"),
    simulated_fields_rule("stopSignal"),
];

const PROBE_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule("failureThreshold initialDelaySeconds periodSeconds successThreshold timeoutSeconds"),
    irrelevant_fields("exec grpc httpGet tcpSocket", "every kind of probe passes once the process serves"),
    irrelevant_fields("terminationGracePeriodSeconds", "it applies to restarts, not to evictions"),
];

const RESOURCES_FIELD_RULES: FieldRuleSet = &[
    nested_fields_rule("limits requests", RESOURCE_LIST_FIELD_RULES),
    irrelevant_fields("claims", "the pod's `resourceClaims` is reported"),
];

const RESOURCE_LIST_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule("cpu memory"),
    harmless_fields("ephemeral-storage", "every node is assumed to have enough ephemeral storage"),
    unsupported_risky_fields(
        "*",
        "a replacement pod needs a node with enough of this resource",
        NODE_SELECTOR_FIX_HINT,
    )
    .report_only_when(|field| field.is_on_drained_pod() && !field.is_one_of(&["0"])),
];

const AFFINITY_FIELD_RULES: FieldRuleSet = &[
    nested_fields_rule(
        "nodeAffinity",
        &[
            nested_fields_rule(
                REQUIRED_AFFINITY_TERMS_KEY,
                &[nested_fields_rule(
                    "nodeSelectorTerms",
                    &[nested_fields_rule("matchExpressions matchFields", REQUIREMENT_FIELD_RULES)],
                )],
            ),
            harmless_fields(PREFERRED_AFFINITY_TERMS_KEY, "preferred node affinity is ignored when pods are scheduled"),
        ],
    ),
    nested_fields_rule(
        "podAffinity",
        &[
            nested_fields_rule(REQUIRED_AFFINITY_TERMS_KEY, POD_AFFINITY_TERM_FIELD_RULES),
            harmless_fields(PREFERRED_AFFINITY_TERMS_KEY, "preferred pod affinity is ignored when pods are scheduled"),
        ],
    ),
    nested_fields_rule(
        "podAntiAffinity",
        &[
            nested_fields_rule(REQUIRED_AFFINITY_TERMS_KEY, POD_AFFINITY_TERM_FIELD_RULES),
            simulated_fields_rule(PREFERRED_AFFINITY_TERMS_KEY),
        ],
    ),
];

const REQUIRED_AFFINITY_TERMS_KEY: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED_AFFINITY_TERMS_KEY: &str = "preferredDuringSchedulingIgnoredDuringExecution";

const POD_AFFINITY_TERM_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule("matchLabelKeys mismatchLabelKeys namespaces topologyKey"),
    nested_fields_rule("labelSelector namespaceSelector", LABEL_SELECTOR_FIELD_RULES),
];

const SPREAD_CONSTRAINT_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule(
        "matchLabelKeys maxSkew minDomains nodeAffinityPolicy nodeTaintsPolicy topologyKey whenUnsatisfiable",
    ),
    nested_fields_rule("labelSelector", LABEL_SELECTOR_FIELD_RULES),
];

const TOLERATION_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule("effect key value"),
    unsupported_risky_fields(
        "operator",
        "only `Equal` and `Exists` are simulated",
        "set `tolerations` in the imported scenario",
    )
    .report_only_when(|field| !field.is_one_of(&["Equal", "Exists"])),
    harmless_fields(
        "tolerationSeconds",
        "all pods share one value; set it with `cluster.control_plane.controllers.toleration`",
    )
    .report_only_when(|field| field.yaml.as_int() != Some(DEFAULT_TOLERATION_SECONDS)),
];

const VOLUME_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule("emptyDir hostPath name persistentVolumeClaim"),
    harmless_fields(
        "csi ephemeral",
        "mounting the volume delays pod startup by an unknown time; add that time to `start_up`",
    ),
    unsupported_risky_fields(
        "awsElasticBlockStore azureDisk cinder fc flexVolume flocker gcePersistentDisk iscsi photonPersistentDisk \
         portworxVolume rbd scaleIO storageos vsphereVolume",
        "a replacement pod waits until the disk is detached from the old node, and may be limited to its zone",
        "mount the disk through a PersistentVolumeClaim",
    )
    .report_only_when(|field| field.is_on_drained_pod()),
    irrelevant_fields("configMap downwardAPI gitRepo image projected secret", "the kubelet creates it on any node"),
    simulated_fields_rule("nfs"),
    irrelevant_fields("azureFile cephfs glusterfs quobyte", "any number of nodes can mount it at once"),
];

fn is_job_tracking_finalizer(finalizer: YamlRef<'_>) -> bool {
    finalizer.text() == Some("batch.kubernetes.io/job-tracking")
}

/// Whether a readiness gate is that of an AWS or Google Cloud load balancer. Such gates only keep an old pod running
/// until its replacement gets traffic.
fn is_load_balancer_gate(gate: YamlRef<'_>) -> bool {
    let condition = gate.text_at("conditionType").unwrap_or_default();
    condition.starts_with("target-health.") || condition == "cloud.google.com/load-balancer-neg-ready"
}
