//! The published JSON Schemas of results accept real results and reject malformed ones.

use serde_json::Value as Json;

use crate::{run_and_parse_json, schema_errors, shipped_run_result};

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

#[test]
fn proofs_and_comparisons_conform_to_their_schemas() {
    for (kind, command) in [
        ("proof", "prove book-ch18 --faults 0 --bound 0.2"),
        ("proof", "prove book-ch18 --kinds etcd-member-stop --bound 0.2"),
        ("proof", "prove stuck-pdb --faults 0 --bound 0.2"),
        ("proof", "prove shop --to 1.36 --strategy eks --kinds pod-delete --bound 0.5"),
        ("comparison", "compare book-ch18 --vary app.web.pre_stop=0s,10s --seeds 4"),
        ("comparison", "compare book-ch18 --vary app.web.pre_stop=0s..20s --seeds 4"),
        ("comparison", "compare stuck-pdb --vary app.web.grace=30s,60s --advise --seeds 4"),
        ("comparison", "compare book-ch18 --vary app.web.replicas=2,3 --faults 1 --kinds pod-delete --seeds 4"),
    ] {
        let out = tempfile::tempdir().expect("a temporary directory");
        let out = out.path().to_string_lossy();
        let arguments: Vec<&str> = command.split(' ').chain(["--out", &out, "-o", "json"]).collect();
        let mut result = run_and_parse_json(&arguments);
        assert_eq!(schema_errors(kind, &result), [""; 0], "{command}");
        result["model_version"] = false.into();
        assert!(!schema_errors(kind, &result).is_empty(), "{command}");
    }
}
