//! The fields of Pods and pod templates.

use super::annotations;
use super::common::{BOOKKEEPING_FIELDS, IDENTITY_FIELDS, LABEL_SELECTOR, SELECTOR_REQUIREMENT, TYPE_META};
use super::rule::{FieldRule, Schema, gap, irrelevant, listed_only, nested, simulated};
use crate::import::tree::YamlRef;

pub(super) const POD: Schema = &[TYPE_META, METADATA, nested("spec", POD_SPEC), simulated("status")];
pub(super) const POD_TEMPLATE: Schema = &[METADATA, nested("spec", POD_SPEC)];

/// The toleration that admission adds for unready and unreachable nodes, in seconds.
/// Source: kubernetes `plugin/pkg/admission/defaulttolerationseconds`.
const DEFAULT_TOLERATION_SECONDS: i64 = 300;

const NODE_SELECTOR_FIX: &str =
    "if the pods fit only on some nodes, say so with `node_selector` in the imported scenario";

const METADATA: FieldRule = nested(
    "metadata",
    &[
        IDENTITY_FIELDS,
        BOOKKEEPING_FIELDS,
        simulated("deletionTimestamp"),
        nested("annotations", annotations::POD_ANNOTATIONS),
        gap(
            "finalizers",
            "a drain waits until a controller removes the finalizer from the evicted pod",
            "check that the controller removes it promptly",
        )
        .when(|field| field.is_moved_by_drain() && field.at.items().any(|it| !is_job_tracking(it))),
    ],
);

const POD_SPEC: Schema = &[
    simulated(
        "hostNetwork nodeName nodeSelector overhead preemptionPolicy priorityClassName terminationGracePeriodSeconds",
    ),
    nested("containers initContainers", CONTAINER),
    nested("affinity", AFFINITY),
    nested("resources", RESOURCES),
    nested("tolerations", TOLERATION),
    nested("topologySpreadConstraints", SPREAD_CONSTRAINT),
    nested("volumes", VOLUME),
    listed_only("initContainers", "init containers delay pod startup by an unknown time; add that time to `start_up`")
        .when(|field| {
            field.is_moved_by_drain() && field.at.items().any(|it| it.text_at("restartPolicy") != Some("Always"))
        }),
    gap(
        "readinessGates",
        "a replacement pod is not Ready until a controller sets the gate's condition",
        "add the controller's delay to `start_up` in the imported scenario",
    )
    .when(|field| !field.at.items().all(is_load_balancer_gate)),
    gap("resourceClaims", "a replacement pod needs a node with a free device", NODE_SELECTOR_FIX)
        .when(|field| field.is_moved_by_drain()),
    gap(
        "runtimeClassName",
        "the RuntimeClass can restrict the pods to some nodes and add to their requests",
        NODE_SELECTOR_FIX,
    )
    .when(|field| field.is_moved_by_drain()),
    gap("schedulerName", "another scheduler places the pods, by rules that are not known", NODE_SELECTOR_FIX)
        .when(|field| field.is_moved_by_drain() && !field.is_one_of(&["default-scheduler"])),
    gap(
        "schedulingGates",
        "a replacement pod stays Pending until a controller removes the gate",
        "add the controller's delay to `start_up` in the imported scenario",
    ),
    irrelevant("priority", "admission derives it from the PriorityClass"),
    irrelevant("activeDeadlineSeconds restartPolicy", "they apply with or without an upgrade"),
    irrelevant("ephemeralContainers", "they have no requests, ports or probes"),
    irrelevant("os", "the scheduler ignores it"),
    irrelevant(
        "dnsConfig dnsPolicy enableServiceLinks hostAliases hostname hostnameOverride setHostnameAsFQDN subdomain",
        "names that the pod sees",
    ),
    irrelevant(
        "automountServiceAccountToken hostIPC hostPID hostUsers imagePullSecrets securityContext serviceAccount \
         serviceAccountName shareProcessNamespace",
        "identity and isolation",
    ),
];

const CONTAINER: Schema = &[
    simulated("args command env envFrom image name restartPolicy"),
    nested("lifecycle", LIFECYCLE),
    nested("livenessProbe readinessProbe startupProbe", PROBE),
    nested(
        "ports",
        &[simulated("containerPort hostPort name protocol"), irrelevant("hostIP", "it can only avoid a port conflict")],
    ),
    nested("resources", RESOURCES),
    listed_only("imagePullPolicy", "with `Never`, the pods start only on nodes that already have the image")
        .when(|field| field.is_one_of(&["Never"])),
    irrelevant("resizePolicy restartPolicyRules", "they apply with or without an upgrade"),
    irrelevant(
        "securityContext stdin stdinOnce terminationMessagePath terminationMessagePolicy tty volumeDevices \
         volumeMounts workingDir",
        "the environment of the process",
    ),
];

const LIFECYCLE: Schema = &[
    nested("preStop", &[simulated("exec httpGet sleep tcpSocket")]),
    listed_only("postStart", "the hook delays pod startup by an unknown time; add that time to `start_up`"),
    simulated("stopSignal"),
];

const PROBE: Schema = &[
    simulated("failureThreshold initialDelaySeconds periodSeconds successThreshold timeoutSeconds"),
    irrelevant("exec grpc httpGet tcpSocket", "every kind of probe passes once the process serves"),
    irrelevant("terminationGracePeriodSeconds", "it applies to restarts, not to evictions"),
];

const RESOURCES: Schema =
    &[nested("limits requests", QUANTITIES), irrelevant("claims", "the pod's `resourceClaims` is reported")];

const QUANTITIES: Schema = &[
    simulated("cpu memory"),
    listed_only("ephemeral-storage", "every node is assumed to have enough ephemeral storage"),
    gap("*", "a replacement pod needs a node with enough of this resource", NODE_SELECTOR_FIX)
        .when(|field| field.is_moved_by_drain() && !field.is_one_of(&["0"])),
];

const AFFINITY: Schema = &[
    nested(
        "nodeAffinity",
        &[
            nested(
                REQUIRED_TERMS_KEY,
                &[nested("nodeSelectorTerms", &[nested("matchExpressions matchFields", SELECTOR_REQUIREMENT)])],
            ),
            listed_only(PREFERRED_TERMS_KEY, "preferred node affinity is ignored when pods are scheduled"),
        ],
    ),
    nested(
        "podAffinity",
        &[
            nested(REQUIRED_TERMS_KEY, POD_AFFINITY_TERM),
            listed_only(PREFERRED_TERMS_KEY, "preferred pod affinity is ignored when pods are scheduled"),
        ],
    ),
    nested("podAntiAffinity", &[nested(REQUIRED_TERMS_KEY, POD_AFFINITY_TERM), simulated(PREFERRED_TERMS_KEY)]),
];

const REQUIRED_TERMS_KEY: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED_TERMS_KEY: &str = "preferredDuringSchedulingIgnoredDuringExecution";

const POD_AFFINITY_TERM: Schema = &[
    simulated("matchLabelKeys mismatchLabelKeys namespaces topologyKey"),
    nested("labelSelector namespaceSelector", LABEL_SELECTOR),
];

const SPREAD_CONSTRAINT: Schema = &[
    simulated("matchLabelKeys maxSkew minDomains nodeAffinityPolicy nodeTaintsPolicy topologyKey whenUnsatisfiable"),
    nested("labelSelector", LABEL_SELECTOR),
];

const TOLERATION: Schema = &[
    simulated("effect key value"),
    gap("operator", "only `Equal` and `Exists` are simulated", "set `tolerations` in the imported scenario")
        .when(|field| !field.is_one_of(&["Equal", "Exists"])),
    listed_only(
        "tolerationSeconds",
        "all pods share one value; set it with `cluster.control_plane.controllers.toleration`",
    )
    .when(|field| field.at.as_int() != Some(DEFAULT_TOLERATION_SECONDS)),
];

const VOLUME: Schema = &[
    simulated("emptyDir hostPath name persistentVolumeClaim"),
    listed_only(
        "csi ephemeral",
        "mounting the volume delays pod startup by an unknown time; add that time to `start_up`",
    ),
    gap(
        "awsElasticBlockStore azureDisk cinder fc flexVolume flocker gcePersistentDisk iscsi photonPersistentDisk \
         portworxVolume rbd scaleIO storageos vsphereVolume",
        "a replacement pod waits until the disk is detached from the old node, and may be limited to its zone",
        "mount the disk through a PersistentVolumeClaim",
    )
    .when(|field| field.is_moved_by_drain()),
    irrelevant("configMap downwardAPI gitRepo image projected secret", "the kubelet creates it on any node"),
    irrelevant("azureFile cephfs glusterfs nfs quobyte", "any number of nodes can mount it at once"),
];

fn is_job_tracking(finalizer: YamlRef<'_>) -> bool {
    finalizer.text() == Some("batch.kubernetes.io/job-tracking")
}

/// Whether a readiness gate is that of an AWS or Google Cloud load balancer. Such gates only keep an old pod running
/// until its replacement gets traffic.
fn is_load_balancer_gate(gate: YamlRef<'_>) -> bool {
    let condition = gate.text_at("conditionType").unwrap_or_default();
    condition.starts_with("target-health.") || condition == "cloud.google.com/load-balancer-neg-ready"
}
