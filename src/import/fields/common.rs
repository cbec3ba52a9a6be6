//! Field classification rules that many Kubernetes kinds share: type and object metadata, and label selectors.

use super::rule::{
    FieldRule, FieldRuleSet, irrelevant_fields, nested_fields_rule, simulated_fields_rule, unsupported_risky_fields,
};

pub(super) const TYPE_META_RULE: FieldRule = simulated_fields_rule("apiVersion kind");

pub(super) const IDENTITY_METADATA_RULE: FieldRule =
    simulated_fields_rule("name namespace labels ownerReferences uid creationTimestamp selfLink");

pub(super) const API_BOOKKEEPING_METADATA_RULE: FieldRule = irrelevant_fields(
    "clusterName deletionGracePeriodSeconds generateName generation initializers managedFields resourceVersion",
    "bookkeeping of the API server",
);

pub(super) const DELETION_METADATA_RULE: FieldRule =
    irrelevant_fields("deletionTimestamp finalizers", "the object is simulated as it is until its deletion completes");

/// The field rule for `metadata` of kinds whose annotations need no rules of their own.
pub(super) const COMMON_METADATA_RULE: FieldRule = nested_fields_rule(
    "metadata",
    &[
        IDENTITY_METADATA_RULE,
        API_BOOKKEEPING_METADATA_RULE,
        DELETION_METADATA_RULE,
        simulated_fields_rule("annotations"),
    ],
);

pub(super) const IGNORED_STATUS_FIELD_RULE: FieldRule =
    irrelevant_fields("status", "a controller derives it from what is simulated");

pub(super) const REQUIREMENT_FIELD_RULES: FieldRuleSet = &[
    simulated_fields_rule("key values"),
    unsupported_risky_fields(
        "operator",
        "Kubernetes has no such operator",
        "use `In`, `NotIn`, `Exists` or `DoesNotExist`",
    )
    .report_only_when(|field| !field.is_one_of(&["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt"])),
];

pub(super) const LABEL_SELECTOR_FIELD_RULES: FieldRuleSet =
    &[simulated_fields_rule("matchLabels"), nested_fields_rule("matchExpressions", REQUIREMENT_FIELD_RULES)];
