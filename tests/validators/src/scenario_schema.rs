//! Tests the scenario JSON Schema with a third-party validator, as an editor would apply it.

use serde_json::Value as Json;

use crate::{run_and_parse_json, run_rollproof};

fn scenario_schema_json() -> Json {
    run_and_parse_json(&["schema"])
}

fn toml_to_json(text: &str) -> Json {
    toml::from_str(text).expect("the text is TOML")
}

fn is_accepted_by_parser(text: &str) -> bool {
    let file = tempfile::Builder::new().suffix(".toml").tempfile().expect("a temporary file");
    std::fs::write(&file, text).expect("the file is written");
    run_rollproof(&["check", &file.path().to_string_lossy()]).status.code() != Some(2)
}

#[test]
fn schema_errors_name_the_wrong_key_in_tagged_tables() {
    let schema = jsonschema::validator_for(&scenario_schema_json()).expect("the JSON Schema is valid");
    let told = |table: &str| -> Vec<String> {
        let text = format!("schema = 1\ncluster.version = {{ from = '1.14.10', to = '1.15.7' }}\n{table}");
        schema.iter_errors(&toml_to_json(&text)).map(|error| format!("{}: {error}", error.instance_path())).collect()
    };
    let strategy = "strategy.name = 'kops'\n";
    for (table, place, wrong) in [
        ("strategy = { name = 'kops', max_surgee = 1 }", "/strategy", "'max_surgee' was unexpected"),
        ("strategy = { name = 'kops', max_surge = true }", "/strategy/max_surge", "true is not valid"),
        ("strategy.name = 'kosp'", "/strategy/name", "\"kosp\" is not one of"),
        (&format!("{strategy}app.web.readiness = {{ perod = '2s' }}"), "/app/web/readiness", "'perod' was unexpected"),
        (&format!("{strategy}app.web.readiness = 'non'"), "/app/web/readiness", "\"non\" is not one of"),
        (&format!("{strategy}app.web.pdb = {{ max_unavailabel = 1 }}"), "/app/web/pdb", "'max_unavailabel' was"),
        (&format!("{strategy}app.web.rollout = {{ max_surg = 1 }}"), "/app/web/rollout", "'max_surg' was unexpected"),
        (
            &format!("{strategy}app.web = {{ kind = 'StatefulSet', rollout.max_surge = 1 }}"),
            "/app/web/rollout",
            "'max_surge' was",
        ),
        (
            &format!("{strategy}app.web = {{ kind = 'DaemonSet', rollout.partition = 1 }}"),
            "/app/web/rollout",
            "'partition' was",
        ),
        (&format!("{strategy}actor = [{{ name = 'descheduler', evry = '5m' }}]"), "/actor/0", "'evry' was unexpected"),
        (&format!("{strategy}fault = [{{ kind = 'api-cut', att = '5m' }}]"), "/fault/0", "'att' was unexpected"),
    ] {
        let told = told(table);
        assert!(told.iter().any(|one| one.starts_with(&format!("{place}: ")) && one.contains(wrong)), "{told:?}");
    }
    assert_eq!(told("strategy = { name = 'kops', max_surgee = 1 }").len(), 1, "exactly one error is reported");
    let daemon = format!("{strategy}app.web = {{ kind = 'DaemonSet', rollout.max_unavailable = 1 }}");
    assert_eq!(told(&daemon), Vec::<String>::new());
}

#[test]
fn schema_accepts_the_same_versions_as_the_parser() {
    let schema = jsonschema::validator_for(&scenario_schema_json()).expect("the JSON Schema is valid");
    for to in ["1.15.7", "1.15", "v1.15.7", "1.15.7-eks-113cf36", "v1.15.7+k3s1", "1", "1.15.x", "latest", ""] {
        let text = format!("schema = 1\ncluster.version = {{ from = '1.14.10', to = '{to}' }}\nstrategy.name = 'kops'");
        assert_eq!(schema.is_valid(&toml_to_json(&text)), is_accepted_by_parser(&text), "{to}");
    }
}
