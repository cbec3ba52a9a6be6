//! Tests that span the configuration modules: malformed input and properties.

mod bad_inputs;
mod properties;
