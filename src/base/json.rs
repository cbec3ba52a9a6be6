//! Reads and edits JSON of any shape without a panic.

use serde_json::{Map, Value as Json};

use super::IntOrPercent;

/// The value at a dotted path, or null.
pub(crate) fn at<'a>(json: &'a Json, path: &str) -> &'a Json {
    path.split('.').fold(json, |json, key| &json[key])
}

pub(crate) fn text<'a>(json: &'a Json, path: &str) -> &'a str {
    at(json, path).as_str().unwrap_or_default()
}

pub(crate) fn items(json: &Json) -> &[Json] {
    json.as_array().map_or(&[], Vec::as_slice)
}

/// The items of the list at a JSON pointer.
pub(crate) fn items_mut<'a>(json: &'a mut Json, pointer: &str) -> &'a mut [Json] {
    json.pointer_mut(pointer).and_then(Json::as_array_mut).map_or(&mut [], Vec::as_mut_slice)
}

pub(crate) fn entries(json: &Json) -> impl Iterator<Item = (&String, &Json)> {
    json.as_object().into_iter().flatten()
}

/// The value of `key`, which is added as null if it is absent. Any other value than a mapping becomes one.
pub(crate) fn entry<'a>(json: &'a mut Json, key: &str) -> &'a mut Json {
    if !json.is_object() {
        *json = Map::new().into();
    }
    &mut json[key]
}

/// Like [`entry`], for a dotted path.
pub(crate) fn place<'a>(json: &'a mut Json, path: &str) -> &'a mut Json {
    path.split('.').fold(json, entry)
}

/// Sets `key`, or removes it if the value is null.
pub(crate) fn set(json: &mut Json, key: &str, value: Json) {
    if value.is_null() {
        remove(json, key);
    } else {
        *entry(json, key) = value;
    }
}

/// Sets `key` unless it has a value.
pub(crate) fn fill(json: &mut Json, key: &str, value: Json) {
    if json[key].is_null() {
        set(json, key, value);
    }
}

pub(crate) fn remove(json: &mut Json, key: &str) -> Json {
    json.as_object_mut().and_then(|map| map.remove(key)).unwrap_or_default()
}

/// A count or a percentage as the API writes it.
pub(crate) fn amount(value: IntOrPercent) -> Json {
    match value {
        IntOrPercent::Int(count) => count.into(),
        IntOrPercent::Percent(_) => value.to_string().into(),
    }
}
