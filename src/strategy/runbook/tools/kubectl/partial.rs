//! JSON of which only a part is simulated. `null` is a field that is known to be absent.

use serde_json::Value as Json;

use crate::base::first_some;
use crate::base::json::{entries, items};

/// Stands for what is not simulated: a value, a list's other items, or as a key, an object's other fields.
pub(super) const GAP: &str = "\0";

pub(super) fn is_gap(value: &Json) -> bool {
    value.as_str() == Some(GAP)
}

pub(super) fn has_gap(value: &Json) -> bool {
    is_gap(value) || children(value).any(has_gap)
}

/// Whether it is known what an object has under `key`, which may be nothing.
pub(super) fn knows(object: &Json, key: &str) -> bool {
    !is_gap(first_some([object.get(key), object.get(GAP)]).unwrap_or(object))
}

pub(super) fn children(value: &Json) -> impl Iterator<Item = &Json> {
    let fields = value.as_object().into_iter().flat_map(|fields| fields.values());
    fields.chain(items(value)).filter(|child| !child.is_null())
}

/// The known entries of a map of strings, such as labels.
pub(super) fn pairs(map: &Json) -> Vec<(&str, &str)> {
    let known = entries(map).filter(|(_, value)| !is_gap(value));
    known.filter_map(|(key, value)| Some((key.as_str(), value.as_str()?))).collect()
}

/// Marks those of `keys` that the object lacks as not simulated.
pub(super) fn mark(object: &mut Json, keys: &[&str]) {
    for &key in keys {
        if object[key].is_null() && (object.is_object() || object.is_null()) {
            object[key] = GAP.into();
        }
    }
}

/// Removes what is absent or not simulated.
pub(super) fn prune(value: &mut Json) {
    if let Some(fields) = value.as_object_mut() {
        fields.retain(|_, field| keep(field));
    } else if let Some(items) = value.as_array_mut() {
        items.retain_mut(keep);
    }
}

fn keep(value: &mut Json) -> bool {
    let is_unknown = has_gap(value) && children(value).all(is_gap);
    prune(value);
    !is_unknown && !value.is_null()
}
