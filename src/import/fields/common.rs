//! Rules that many kinds share: type and object metadata, and label selectors.

use super::rule::{FieldRule, Schema, gap, irrelevant, nested, simulated};

pub(super) const TYPE_META: FieldRule = simulated("apiVersion kind");

pub(super) const IDENTITY_FIELDS: FieldRule =
    simulated("name namespace labels ownerReferences uid creationTimestamp selfLink");

pub(super) const BOOKKEEPING_FIELDS: FieldRule = irrelevant(
    "clusterName deletionGracePeriodSeconds generateName generation initializers managedFields resourceVersion",
    "bookkeeping of the API server",
);

pub(super) const DELETION_FIELDS: FieldRule =
    irrelevant("deletionTimestamp finalizers", "the object is simulated as it is until its deletion completes");

/// The metadata of a kind that has no annotation with an effect on an upgrade, other than those the import reads.
pub(super) const METADATA: FieldRule =
    nested("metadata", &[IDENTITY_FIELDS, BOOKKEEPING_FIELDS, DELETION_FIELDS, simulated("annotations")]);

pub(super) const DERIVED_STATUS: FieldRule = irrelevant("status", "a controller derives it from what is simulated");

pub(super) const SELECTOR_REQUIREMENT: Schema = &[
    simulated("key values"),
    gap("operator", "Kubernetes has no such operator", "use `In`, `NotIn`, `Exists` or `DoesNotExist`")
        .when(|field| !field.is_one_of(&["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt"])),
];

pub(super) const LABEL_SELECTOR: Schema = &[simulated("matchLabels"), nested("matchExpressions", SELECTOR_REQUIREMENT)];
