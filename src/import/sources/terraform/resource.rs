//! A resource of a Terraform state or plan.

use super::sensitive::JsonWithSensitiveMasks;

/// One instance of a Terraform resource, or a node pool that is defined inside a cluster.
#[derive(Clone, Debug)]
pub(super) struct TerraformResource<'j> {
    pub(super) address: String,
    pub(super) resource_type: &'j str,
    pub(super) is_managed: bool,
    /// The attributes in a state, or those after a plan is applied.
    pub(super) values: JsonWithSensitiveMasks<'j>,
    /// The Terraform resource's attributes before the plan is applied.
    pub(super) values_before_apply: Option<JsonWithSensitiveMasks<'j>>,
}

impl<'j> TerraformResource<'j> {
    /// Looks up an attribute. If a plan does not know its value yet, returns the value before the plan.
    pub(super) fn attribute(&self, path: &str) -> Option<JsonWithSensitiveMasks<'j>> {
        self.values.get(path).or_else(|| self.values_before_apply.as_ref()?.get(path))
    }

    /// The text of an attribute, which may be sensitive. Only for comparisons.
    pub(super) fn unredacted_text(&self, path: &str) -> Option<&'j str> {
        self.attribute(path)?.raw.as_str().filter(|text| !text.is_empty())
    }

    /// Whether one of the nested blocks at the space-separated `paths` is set.
    pub(super) fn has_any_block(&self, paths: &str) -> bool {
        let mut blocks = paths.split_whitespace().filter_map(|path| self.attribute(path));
        blocks.any(|block| block.items().next().is_some())
    }

    /// The resource as it is before the plan.
    pub(super) fn before(&self) -> Option<TerraformResource<'j>> {
        Some(TerraformResource { values: self.values_before_apply.clone()?, values_before_apply: None, ..self.clone() })
    }
}
