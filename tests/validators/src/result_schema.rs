//! The published JSON Schema of a run's result accepts real results and rejects malformed ones.

use serde_json::Value as Json;

use crate::{run_and_parse_json, shipped_run_result};

fn result_schema_json() -> Json {
    run_and_parse_json(&["schema", "result"])
}

#[test]
fn run_results_conform_to_the_schema() {
    let schema = jsonschema::validator_for(&result_schema_json()).expect("the JSON Schema is valid");
    let hidden = ["strategy={ name = \"gke-surge\" }"];
    let refuted = ["app.web.pre_stop=\"0s\"", "app.web.on_sigterm=\"exit\""];
    let runs =
        [("book-ch18", &[][..]), ("book-ch18", &refuted), ("book-ch18", &hidden), ("stuck-pdb", &[]), ("restore", &[])];
    for (name, overrides) in runs {
        let result = shipped_run_result(name, overrides);
        let wrong: Vec<String> =
            schema.iter_errors(&result).map(|error| format!("{error} at {}", error.instance_path())).collect();
        assert!(wrong.is_empty(), "{name} {overrides:?}: {wrong:?}");
    }
}

#[test]
fn schema_rejects_missing_keys_and_invalid_values() {
    let schema = jsonschema::validator_for(&result_schema_json()).expect("the JSON Schema is valid");
    let sound = shipped_run_result("book-ch18", &[]);
    for key in sound.as_object().expect("an object").keys() {
        let mut without_key = sound.clone();
        without_key.as_object_mut().expect("an object").remove(key);
        // Only the two nullable keys are optional, and those that the results of older releases lack.
        let is_optional = ["etcd", "extra_cost", "minor", "killed_tasks"].contains(&key.as_str());
        assert!(!schema.is_valid(&without_key) || is_optional, "without {key}");
    }
    let mut wrong = sound.clone();
    wrong["verdict"] = "perhaps".into();
    assert!(!schema.is_valid(&wrong));
    wrong = sound;
    wrong["requests"]["sent"] = (-1).into();
    assert!(!schema.is_valid(&wrong));
}
