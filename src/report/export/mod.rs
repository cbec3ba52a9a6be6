//! Files for other programs that describe advice and labs.

pub mod class_csv;
pub mod fixed_scenario;
pub mod kustomize;
pub mod lab_json;
