//! Classifies the fields of each imported Kubernetes kind other than Pod as simulated, irrelevant or unsupported.

use super::common::{
    API_BOOKKEEPING_METADATA_RULE, COMMON_METADATA_RULE, DELETION_METADATA_RULE, IDENTITY_METADATA_RULE,
    IGNORED_STATUS_FIELD_RULE, LABEL_SELECTOR_FIELD_RULES, TYPE_META_RULE,
};
use super::rule::{
    FieldRule, FieldRuleSet, ManifestField, harmless_fields, irrelevant_fields, nested_fields_rule,
    simulated_fields_rule, unsupported_risky_fields,
};
use super::{annotations, pod};
use crate::import::objects::kinds::Kind;

/// Returns the field rules for a kind. `None` for third-party kinds, whose importers report unsupported fields
/// themselves.
pub(super) fn field_rules_for_kind(kind: Kind, name: &str) -> Option<FieldRuleSet> {
    Some(match kind {
        Kind::Deployment if name != "Deployment" => DEPLOYMENT_LIKE_FIELD_RULES,
        Kind::Deployment | Kind::ReplicaSet => DEPLOYMENT_FIELD_RULES,
        Kind::StatefulSet => STATEFUL_SET_FIELD_RULES,
        Kind::DaemonSet => DAEMON_SET_FIELD_RULES,
        Kind::Job => JOB_FIELD_RULES,
        Kind::Pod => pod::POD_FIELD_RULES,
        Kind::Pdb => PDB_FIELD_RULES,
        Kind::Service => SERVICE_FIELD_RULES,
        Kind::Ingress if name == "Ingress" => INGRESS_FIELD_RULES,
        Kind::Hpa => HPA_FIELD_RULES,
        Kind::WebhookConfig => WEBHOOK_CONFIG_FIELD_RULES,
        Kind::ApiService => API_SERVICE_FIELD_RULES,
        Kind::PriorityClass => PRIORITY_CLASS_FIELD_RULES,
        Kind::Node => NODE_FIELD_RULES,
        Kind::Pvc => PVC_FIELD_RULES,
        Kind::PersistentVolume => PERSISTENT_VOLUME_FIELD_RULES,
        Kind::StorageClass => STORAGE_CLASS_FIELD_RULES,
        Kind::Namespace => NAMESPACE_FIELD_RULES,
        Kind::LimitRange => LIMIT_RANGE_FIELD_RULES,
        Kind::Quota => RESOURCE_QUOTA_FIELD_RULES,
        Kind::ConfigMap => CONFIG_MAP_FIELD_RULES,
        Kind::Ingress
        | Kind::CronJob
        | Kind::Route
        | Kind::RoutingConfig
        | Kind::ScaledObject
        | Kind::KopsCluster
        | Kind::KopsInstanceGroup
        | Kind::CapiCluster
        | Kind::CapiControlPlane
        | Kind::CapiMachineGroup
        | Kind::MachineTemplate
        | Kind::MachineHealthCheck
        | Kind::Eksctl
        | Kind::TerraformCluster
        | Kind::TerraformPool
        | Kind::KarpenterNodePool
        | Kind::Kubeadm
        | Kind::LocalKindConfig
        | Kind::UpgradePlan
        | Kind::MachineConfigPool
        | Kind::Irrelevant
        | Kind::ManifestGenerator
        | Kind::KnownCustomResource
        | Kind::Other => return None,
    })
}

const POD_TEMPLATE_FIELD_RULE: FieldRule = nested_fields_rule("template", pod::POD_TEMPLATE_FIELD_RULES);
const REVISION_HISTORY_FIELD_RULE: FieldRule =
    irrelevant_fields("revisionHistoryLimit rollbackTo templateGeneration", "it concerns old revisions");
const PAUSED_FIELD_RULE: FieldRule =
    harmless_fields("paused", "rollouts of this workload are simulated as if it were not paused")
        .report_only_when(|it| it.is_enabled());
const GROUP_SCHEDULING_FIELD_RULE: FieldRule = unsupported_risky_fields(
    "scheduling",
    "the pods are scheduled and disrupted as a group",
    "check that the nodes have room for the group during a drain",
);
const UPDATE_STRATEGY_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule("type"),
    nested_fields_rule("rollingUpdate", &[simulated_fields_rule("maxSurge maxUnavailable")]),
];

/// Field rules for Deployment, and for ReplicaSet and ReplicationController, which have a subset of its fields.
const DEPLOYMENT_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    simulated_fields_rule("status"),
    nested_fields_rule(
        "spec",
        &[
            simulated_fields_rule("minReadySeconds progressDeadlineSeconds replicas selector"),
            nested_fields_rule("strategy", UPDATE_STRATEGY_FIELD_RULES),
            GROUP_SCHEDULING_FIELD_RULE,
            POD_TEMPLATE_FIELD_RULE,
            REVISION_HISTORY_FIELD_RULE,
            PAUSED_FIELD_RULE,
        ],
    ),
];

/// Field rules for an Argo Rollout or an OpenShift DeploymentConfig.
const DEPLOYMENT_LIKE_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    simulated_fields_rule("status"),
    nested_fields_rule(
        "spec",
        &[
            simulated_fields_rule("minReadySeconds progressDeadlineSeconds replicas selector"),
            POD_TEMPLATE_FIELD_RULE,
            REVISION_HISTORY_FIELD_RULE,
            PAUSED_FIELD_RULE,
            harmless_fields("strategy triggers", "rollouts of this workload are simulated like those of a Deployment"),
            unsupported_risky_fields(
                "workloadRef",
                "the Rollout runs the pod template of another object",
                "put the pod template in the Rollout, or set the referenced workload's `replicas` with --set",
            ),
        ],
    ),
];

const STATEFUL_SET_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    simulated_fields_rule("status"),
    nested_fields_rule(
        "spec",
        &[
            simulated_fields_rule("minReadySeconds ordinals podManagementPolicy replicas selector"),
            nested_fields_rule("updateStrategy", STATEFUL_UPDATE_FIELD_RULES),
            nested_fields_rule("volumeClaimTemplates", PVC_FIELD_RULES),
            POD_TEMPLATE_FIELD_RULE,
            REVISION_HISTORY_FIELD_RULE,
            irrelevant_fields("persistentVolumeClaimRetentionPolicy", "an eviction never deletes a claim"),
            irrelevant_fields("serviceName", "it only gives the pods DNS names"),
        ],
    ),
];

const STATEFUL_UPDATE_FIELD_RULES: FieldRuleSet = &[
    unsupported_risky_fields(
        "type",
        "with `Recreate`, a rollout stops all pods at once, but a rolling update is simulated",
        "check that nothing changes the pod template during the upgrade",
    )
    .report_only_when(|field| field.is_one_of(&["Recreate"])),
    nested_fields_rule("rollingUpdate", &[simulated_fields_rule("partition maxUnavailable")]),
];

const DAEMON_SET_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    IGNORED_STATUS_FIELD_RULE,
    nested_fields_rule(
        "spec",
        &[
            simulated_fields_rule("minReadySeconds selector"),
            nested_fields_rule("updateStrategy", UPDATE_STRATEGY_FIELD_RULES),
            POD_TEMPLATE_FIELD_RULE,
            REVISION_HISTORY_FIELD_RULE,
        ],
    ),
];

const JOB_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    simulated_fields_rule("status"),
    nested_fields_rule(
        "spec",
        &[
            simulated_fields_rule("backoffLimit backoffLimitPerIndex parallelism podFailurePolicy selector"),
            GROUP_SCHEDULING_FIELD_RULE,
            POD_TEMPLATE_FIELD_RULE,
            irrelevant_fields(
                "activeDeadlineSeconds completionMode completions managedBy manualSelector maxFailedIndexes \
                 podReplacementPolicy successPolicy suspend ttlSecondsAfterFinished",
                "a Job is simulated as running for the whole upgrade",
            ),
        ],
    ),
];

const PDB_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    IGNORED_STATUS_FIELD_RULE,
    nested_fields_rule(
        "spec",
        &[
            simulated_fields_rule("maxUnavailable minAvailable"),
            nested_fields_rule("selector", LABEL_SELECTOR_FIELD_RULES),
            unsupported_risky_fields(
                "unhealthyPodEvictionPolicy",
                "the eviction API may refuse to evict unready pods under a policy that it does not know",
                "use `IfHealthyBudget` or `AlwaysAllow`",
            )
            .report_only_when(|field| !field.is_one_of(&["IfHealthyBudget", "AlwaysAllow"])),
        ],
    ),
];

const SERVICE_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    nested_fields_rule(
        "metadata",
        &[
            IDENTITY_METADATA_RULE,
            API_BOOKKEEPING_METADATA_RULE,
            DELETION_METADATA_RULE,
            nested_fields_rule("annotations", annotations::SERVICE_ANNOTATION_RULES),
        ],
    ),
    IGNORED_STATUS_FIELD_RULE,
    nested_fields_rule("spec", SERVICE_SPEC_FIELD_RULES),
];

const SERVICE_SPEC_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule("externalName externalTrafficPolicy loadBalancerClass selector type"),
    nested_fields_rule(
        "ports",
        &[
            simulated_fields_rule("name port targetPort"),
            irrelevant_fields("appProtocol nodePort protocol", "all ports share endpoints"),
        ],
    ),
    harmless_fields("clusterIP", "how long the clients of this headless Service keep pod addresses is assumed")
        .report_only_when(is_headless),
    harmless_fields(
        "sessionAffinity",
        "to approximate clients that stay on one pod, set `connections = \"keep-alive\"`",
    )
    .report_only_when(|field| !field.is_one_of(&["None"])),
    harmless_fields(
        "topologyKeys trafficDistribution",
        "the real Service prefers endpoints that are close to the client",
    ),
    unsupported_risky_fields(
        "externalIPs",
        "traffic to an external IP stops while the node that holds the address is down",
        "check that the address fails over to another node",
    ),
    simulated_fields_rule("internalTrafficPolicy publishNotReadyAddresses"),
    irrelevant_fields(
        "allocateLoadBalancerNodePorts clusterIPs healthCheckNodePort ipFamilies ipFamily ipFamilyPolicy \
         loadBalancerIP loadBalancerSourceRanges sessionAffinityConfig",
        "addresses and access control",
    ),
];

fn is_headless(field: &ManifestField<'_>) -> bool {
    field.object.yaml.text_at("spec.clusterIP") == Some("None")
}

const INGRESS_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    nested_fields_rule(
        "metadata",
        &[
            IDENTITY_METADATA_RULE,
            API_BOOKKEEPING_METADATA_RULE,
            DELETION_METADATA_RULE,
            nested_fields_rule("annotations", annotations::INGRESS_ANNOTATION_RULES),
        ],
    ),
    IGNORED_STATUS_FIELD_RULE,
    nested_fields_rule(
        "spec",
        &[
            simulated_fields_rule("backend defaultBackend ingressClassName rules"),
            irrelevant_fields("tls", "certificates"),
        ],
    ),
];

const HPA_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    IGNORED_STATUS_FIELD_RULE,
    nested_fields_rule(
        "spec",
        &[
            simulated_fields_rule("maxReplicas metrics minReplicas scaleTargetRef targetCPUUtilizationPercentage"),
            harmless_fields("behavior", "the autoscaler is simulated with the default scaling policies"),
        ],
    ),
];

const WEBHOOK_CONFIG_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    nested_fields_rule(
        "webhooks",
        &[
            simulated_fields_rule("clientConfig failurePolicy name namespaceSelector objectSelector timeoutSeconds"),
            // `matchConditions` is not evaluated. It is marked as simulated here only to avoid a duplicate report:
            // `apps::webhooks` reports it for each simulated webhook.
            simulated_fields_rule("matchConditions"),
            nested_fields_rule("rules", WEBHOOK_RULE_FIELD_RULES),
            irrelevant_fields(
                "admissionReviewVersions matchPolicy reinvocationPolicy sideEffects",
                "they do not change whether a write needs the webhook",
            ),
        ],
    ),
];

const WEBHOOK_RULE_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule("apiGroups operations scope"),
    // Warn only about a webhook rule that matches nothing but `pods/eviction`, because it is meant to block evictions.
    // A general policy engine lists evictions among many other resources.
    unsupported_risky_fields(
        "resources",
        "this webhook exists to refuse or delay evictions, but the simulated one allows them all",
        "check that this admission webhook does not deny the evictions of a node drain",
    )
    .report_only_when(|field| field.yaml.list_items().all(|resource| resource.text() == Some("pods/eviction"))),
    irrelevant_fields("apiVersions", "the resources that an upgrade writes have one version"),
];

const API_SERVICE_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    IGNORED_STATUS_FIELD_RULE,
    nested_fields_rule(
        "spec",
        &[
            simulated_fields_rule("group service"),
            irrelevant_fields(
                "caBundle groupPriorityMinimum insecureSkipTLSVerify version versionPriority",
                "discovery and certificates",
            ),
        ],
    ),
];

const PRIORITY_CLASS_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    simulated_fields_rule("globalDefault preemptionPolicy value"),
    irrelevant_fields("description", "documentation"),
];

const NODE_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    nested_fields_rule(
        "metadata",
        &[
            IDENTITY_METADATA_RULE,
            API_BOOKKEEPING_METADATA_RULE,
            DELETION_METADATA_RULE,
            nested_fields_rule("annotations", annotations::NODE_ANNOTATION_RULES),
        ],
    ),
    nested_fields_rule(
        "spec",
        &[
            simulated_fields_rule("providerID unschedulable"),
            nested_fields_rule(
                "taints",
                &[simulated_fields_rule("effect key value"), irrelevant_fields("timeAdded", "it is in the past")],
            ),
            irrelevant_fields("configSource externalID", "the kubelet no longer reads them"),
            irrelevant_fields("podCIDR podCIDRs", "addresses"),
            irrelevant_fields("podPreemptionPolicy", "it applies only when a running pod is resized"),
        ],
    ),
    // Ignore unknown fields in a Node's `status`: it configures nothing, so they cannot change an upgrade.
    nested_fields_rule(
        "status",
        &[
            simulated_fields_rule("allocatable capacity nodeInfo"),
            unsupported_risky_fields(
                "conditions",
                "the node is not Ready, so a drain may wait forever for its pods to stop",
                "repair or remove the node",
            )
            .report_only_when(is_not_ready),
            simulated_fields_rule("images"),
            irrelevant_fields("*", "addresses and other reports of the kubelet"),
        ],
    ),
];

fn is_not_ready(conditions: &ManifestField<'_>) -> bool {
    conditions.yaml.list_items().any(|it| it.text_at("type") == Some("Ready") && it.text_at("status") != Some("True"))
}

const PVC_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    IGNORED_STATUS_FIELD_RULE,
    nested_fields_rule(
        "spec",
        &[
            simulated_fields_rule("accessModes resources selector storageClassName volumeName"),
            irrelevant_fields(
                "dataSource dataSourceRef volumeAttributesClassName volumeMode",
                "they apply when the volume is provisioned",
            ),
        ],
    ),
];

const PERSISTENT_VOLUME_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    IGNORED_STATUS_FIELD_RULE,
    nested_fields_rule(
        "spec",
        &[
            simulated_fields_rule(
                "awsElasticBlockStore azureDisk csi fc gcePersistentDisk hostPath iscsi local nfs nodeAffinity rbd",
            ),
            harmless_fields(
                "cinder flexVolume flocker photonPersistentDisk portworxVolume scaleIO storageos vsphereVolume",
                "the time to detach and attach this kind of volume is not simulated",
            ),
            irrelevant_fields("azureFile cephfs glusterfs quobyte", "it does not restrict scheduling"),
            simulated_fields_rule("accessModes capacity claimRef storageClassName"),
            irrelevant_fields(
                "mountOptions persistentVolumeReclaimPolicy volumeAttributesClassName volumeMode",
                "format and deletion",
            ),
        ],
    ),
];

const STORAGE_CLASS_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    simulated_fields_rule("allowedTopologies parameters provisioner"),
    irrelevant_fields(
        "allowVolumeExpansion mountOptions reclaimPolicy volumeBindingMode",
        "they apply when a volume is provisioned",
    ),
];

const NAMESPACE_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    nested_fields_rule(
        "metadata",
        &[
            IDENTITY_METADATA_RULE,
            API_BOOKKEEPING_METADATA_RULE,
            DELETION_METADATA_RULE,
            nested_fields_rule("annotations", annotations::NAMESPACE_ANNOTATION_RULES),
        ],
    ),
    irrelevant_fields("spec status", "they concern the deletion of the namespace"),
];

const LIMIT_RANGE_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    nested_fields_rule("spec", &[nested_fields_rule("limits", LIMIT_RANGE_ITEM_FIELD_RULES)]),
];

const LIMIT_RANGE_ITEM_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule("default defaultRequest max min type"),
    irrelevant_fields("maxLimitRequestRatio", "it applies to a replacement pod as it did to the original"),
];

const RESOURCE_QUOTA_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    simulated_fields_rule("status"),
    nested_fields_rule("spec", &[simulated_fields_rule("hard scopeSelector scopes")]),
];

const CONFIG_MAP_FIELD_RULES: FieldRuleSet = &[
    TYPE_META_RULE,
    COMMON_METADATA_RULE,
    simulated_fields_rule("data"),
    irrelevant_fields("binaryData immutable", "they contain no Service address"),
];
