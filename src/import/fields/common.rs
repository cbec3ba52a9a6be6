//! Rules that many kinds share: type and object metadata, and label selectors.

use super::rule::{FieldRule, Schema, irrelevant_fields, nested_fields, simulated_fields, unsupported_risky_fields};

pub(super) const TYPE_META: FieldRule = simulated_fields("apiVersion kind");

pub(super) const IDENTITY_FIELDS: FieldRule =
    simulated_fields("name namespace labels ownerReferences uid creationTimestamp selfLink");

pub(super) const BOOKKEEPING_METADATA_RULE: FieldRule = irrelevant_fields(
    "clusterName deletionGracePeriodSeconds generateName generation initializers managedFields resourceVersion",
    "bookkeeping of the API server",
);

pub(super) const DELETION_FIELDS: FieldRule =
    irrelevant_fields("deletionTimestamp finalizers", "the object is simulated as it is until its deletion completes");

/// The metadata of a kind that has no annotation with an effect on an upgrade, other than those the import reads.
pub(super) const COMMON_METADATA_RULE: FieldRule = nested_fields(
    "metadata",
    &[IDENTITY_FIELDS, BOOKKEEPING_METADATA_RULE, DELETION_FIELDS, simulated_fields("annotations")],
);

pub(super) const IGNORED_STATUS_FIELD_RULE: FieldRule =
    irrelevant_fields("status", "a controller derives it from what is simulated");

pub(super) const SELECTOR_REQUIREMENT_FIELD_RULES: Schema = &[
    simulated_fields("key values"),
    unsupported_risky_fields(
        "operator",
        "Kubernetes has no such operator",
        "use `In`, `NotIn`, `Exists` or `DoesNotExist`",
    )
    .only_when(|field| !field.is_one_of(&["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt"])),
];

pub(super) const LABEL_SELECTOR_FIELD_RULES: Schema =
    &[simulated_fields("matchLabels"), nested_fields("matchExpressions", SELECTOR_REQUIREMENT_FIELD_RULES)];
