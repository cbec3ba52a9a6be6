//! Each scenario in `scenarios/flaws` has one deliberate misconfiguration. A proof must fail it with a causal chain
//! that names the misconfiguration, and must pass its `-repaired` version. Static checks are disabled, so the
//! simulation has to find the problem.

use std::collections::BTreeSet;

use rollproof::{Proof, ProveOptions, Scenario, Verdict};

use crate::common::{exec_options, load, prove, repository_root, scaled};

/// A planted flaw: its scenario, the number of faults that expose it, the violated invariant, and text that its causal
/// chain must contain.
struct PlantedFlaw {
    name: &'static str,
    fault_count: u32,
    invariant: &'static str,
    expected_text: &'static str,
}

const fn planted_flaw(name: &'static str, invariant: &'static str, expected_text: &'static str) -> PlantedFlaw {
    PlantedFlaw { name, fault_count: 0, invariant, expected_text }
}

const PLANTED_FLAWS: &[PlantedFlaw] = &[
    planted_flaw("no-pre-stop", "no-exposure", "(refused)"),
    planted_flaw("too-short-pre-stop", "no-exposure", "(refused)"),
    planted_flaw("pre-stop-fills-grace", "no-exposure", "was killed with SIGKILL"),
    planted_flaw("deaf-to-sigterm", "no-exposure", "was killed with SIGKILL"),
    planted_flaw("exits-at-sigterm", "no-exposure", "(reset)"),
    planted_flaw("single-replica", "no-exposure", "(no-endpoint)"),
    planted_flaw("all-on-one-node", "no-exposure", "(no-endpoint)"),
    planted_flaw("ready-before-warm", "no-exposure", "was added to the Service endpoints"),
    planted_flaw("no-drain", "no-exposure", "began shutting down"),
    planted_flaw("budget-equals-replicas", "completion", "blocks eviction"),
    planted_flaw("one-node-less", "completion", "blocks eviction"),
    planted_flaw("workers-at-once", "no-exposure", "was marked terminating in the Service endpoints"),
    planted_flaw("kubelets-before-masters", "version-skew", "a 1.15.7 component connected to the"),
    planted_flaw("masters-at-once", "etcd-quorum", "1 of 3 etcd voting members are up"),
    planted_flaw("no-backup", "completion", "the API server is not responding"),
    planted_flaw("surge-without-quota", "completion", "instance quota is exhausted"),
    planted_flaw("webhook-on-lost-node", "completion", "rejects CREATE pods"),
    planted_flaw("ingress-exits", "no-exposure", "received SIGTERM"),
    planted_flaw("ingress-on-host-ports", "no-exposure", "began shutting down"),
    planted_flaw("recreate", "no-exposure", "began terminating"),
    planted_flaw("masters-without-surge", "etcd-quorum", "fault 1 was injected"),
    planted_flaw("short-post-drain-delay", "no-exposure", "(black-hole)"),
    planted_flaw("metrics-drained", "no-exposure", "(overload)"),
    planted_flaw("leader-killed", "api-path", "lost leadership"),
    planted_flaw("tcp-health-check", "api-path", "began shutting down"),
    planted_flaw("drained-without-controllers", "no-exposure", "drain of"),
    planted_flaw("surge-in-another-zone", "completion", "Pending"),
    planted_flaw("pools-share-a-budget", "completion", "error when evicting pod web"),
    PlantedFlaw { name: "no-spare-voter", fault_count: 1, invariant: "etcd-quorum", expected_text: "etcd-member-stop" },
];

fn load_flaw_scenario(name: &str) -> Scenario {
    load(&format!("flaws/{name}"), &[])
}

fn run_proof(scenario: &Scenario, flaw: &PlantedFlaw) -> Proof {
    // Inject only `etcd-member-stop`, which is fast and exposes every misconfiguration that needs a fault.
    let ask = ProveOptions::default().kinds(&["etcd-member-stop"]).expect("a kind");
    let mut ask = ask.faults(flaw.fault_count).seeds(50).bound(0.1).static_checks(false);
    if flaw.fault_count > 0 {
        ask = ask.invariants(&[flaw.invariant]).expect("a built-in invariant");
    }
    prove(scenario, &ask, &mut exec_options(2)).unwrap_or_else(|failed| panic!("{}: {failed}", flaw.name))
}

#[test]
fn every_misconfigured_scenario_fails_and_its_repaired_version_passes() {
    for flaw in PLANTED_FLAWS {
        let proof = run_proof(&load_flaw_scenario(flaw.name), flaw);
        assert_eq!(proof.verdict, Verdict::Refuted, "{}: {}", flaw.name, proof.finding);
        let found = proof.counterexample.unwrap_or_else(|| panic!("{}: no counterexample", flaw.name));
        assert_eq!(found.invariant, flaw.invariant, "{}", flaw.name);
        assert_eq!(found.faults as u32, flaw.fault_count, "{}", flaw.name);
        assert!(
            found.chain.iter().any(|line| line.text.contains(flaw.expected_text)),
            "{}: {:#?}",
            flaw.name,
            found.chain
        );
        let twin = run_proof(&load_flaw_scenario(&format!("{}-repaired", flaw.name)), flaw);
        assert_eq!(twin.verdict, Verdict::Holds, "{}-repaired: {}", flaw.name, twin.finding);
    }
}

/// A missing preStop hook is harmless if the application itself keeps serving after SIGTERM until every kube-proxy has
/// updated its rules.
#[test]
fn no_prestop_is_harmless_if_the_app_outwaits_the_slowest_kube_proxy() {
    let proof = |changes: &[&str]| {
        let scenario = load("flaws/no-pre-stop", changes);
        run_proof(&scenario, &planted_flaw("no-pre-stop", "no-exposure", "")).verdict
    };
    let waits = "app.web.reaction='2s'";
    assert_eq!(proof(&["app.web.reaction='10s'"]), Verdict::Holds, "the app serves seconds longer than needed");
    assert_eq!(proof(&[waits]), Verdict::Holds, "kube-proxy syncs within 2 s");
    assert_eq!(proof(&[waits, "cluster.timings.proxy_sync='4s'"]), Verdict::Refuted, "kube-proxy is too slow");
}

#[test]
fn flaws_folder_contains_exactly_the_flawed_and_repaired_pairs() {
    let folder = repository_root().join("scenarios/flaws");
    let files = std::fs::read_dir(folder).expect("the folder is readable").flatten();
    let found: BTreeSet<String> =
        files.filter_map(|file| file.path().file_stem().map(|stem| stem.to_string_lossy().into_owned())).collect();
    let twins = |flaw: &PlantedFlaw| [flaw.name.to_owned(), format!("{}-repaired", flaw.name)];
    assert_eq!(found, PLANTED_FLAWS.iter().flat_map(twins).collect());
}

/// Property tests that mutate a correct scenario at random until it has a given misconfiguration, then shrink it to a
/// short scenario with no other.
mod shrinking {
    use super::*;
    use proptest::prelude::Strategy;
    use proptest::test_runner::TestCaseError;
    use rollproof::PropertyTest;
    use rollproof::cases::{Case, seeds};
    use toml::{Table, Value};

    const PROPERTY_TEST_CASE_COUNT: u32 = 1_000;
    const MAX_SHRUNK_SCENARIO_LINES: usize = 25;

    /// Whether a misconfiguration shows without a fault, in a small scenario that runs in milliseconds.
    /// `metrics-drained` does not: with its autoscaler, load and metrics server, its scenario has 28 lines and runs a
    /// hundred times as long.
    fn is_cheap_to_find_by_random_search(flaw: &PlantedFlaw) -> bool {
        flaw.fault_count == 0 && flaw.name != "metrics-drained"
    }

    /// A scenario key's path and its value, or `None` if the key is absent.
    type TomlKeyChange = (Vec<String>, Option<Value>);

    fn flatten_toml_table(table: &Table, path: &[String]) -> Vec<TomlKeyChange> {
        let within = |(key, value): (&String, &Value)| {
            let path = [path, std::slice::from_ref(key)].concat();
            match value {
                Value::Table(table) => flatten_toml_table(table, &path),
                value => vec![(path, Some(value.clone()))],
            }
        };
        table.iter().flat_map(within).collect()
    }

    fn diff_keys(from: &Table, to: &Table) -> Vec<TomlKeyChange> {
        let (old, new) = (flatten_toml_table(from, &[]), flatten_toml_table(to, &[]));
        let gone = old.iter().filter(|(path, _)| new.iter().all(|(other, _)| other != path));
        let gone: Vec<TomlKeyChange> = gone.map(|(path, _)| (path.clone(), None)).collect();
        let given = new.into_iter().filter(|leaf| !old.contains(leaf));
        given.chain(gone).filter(|(path, _)| path != &["name"] && path != &["about"]).collect()
    }

    fn set_or_remove_toml_key(table: &mut Table, path: &[String], value: Option<&Value>) {
        match (path, value) {
            ([key], Some(value)) => drop(table.insert(key.clone(), value.clone())),
            ([key], None) => drop(table.remove(key)),
            ([key, rest @ ..], _) => {
                let inner = table.entry(key.clone()).or_insert_with(|| Value::Table(Table::new()));
                let Value::Table(inner) = inner else { return };
                set_or_remove_toml_key(inner, rest, value);
                if value.is_none() && inner.is_empty() {
                    table.remove(key);
                }
            }
            ([], _) => {}
        }
    }

    fn scenario_with_key_changes<'l>(
        table: &Table,
        changes: impl IntoIterator<Item = &'l TomlKeyChange>,
    ) -> Option<Scenario> {
        let mut table = table.clone();
        changes.into_iter().for_each(|(path, value)| set_or_remove_toml_key(&mut table, path, value.as_ref()));
        crate::common::try_parse("near.toml", &table.to_string(), &[]).ok()
    }

    fn scenario_table(name: &str) -> Table {
        rollproof::internals::scenario::document(&load_flaw_scenario(name)).parse().expect("the text is TOML")
    }

    /// Generates valid mutations of the correct (`-repaired`) scenario for `flaw`. Each key change that introduces
    /// `flaw` is applied with probability 0.5, and each other one in `all_changes` with probability 0.05.
    fn any_mutation_of_repaired_scenario(
        flaw: &PlantedFlaw,
        all_changes: &[TomlKeyChange],
    ) -> impl Strategy<Value = Case> + use<> {
        let repaired = scenario_table(&format!("{}-repaired", flaw.name));
        let own = diff_keys(&repaired, &scenario_table(flaw.name));
        let others = all_changes
            .iter()
            .filter(|leaf| !own.contains(leaf) && scenario_with_key_changes(&repaired, [*leaf]).is_some());
        let chances = own.iter().map(|_| 0.5).chain(others.clone().map(|_| 0.05));
        let which: Vec<_> = chances.map(proptest::bool::weighted).collect();
        let leaves: Vec<TomlKeyChange> = own.iter().chain(others).cloned().collect();
        (which, seeds()).prop_filter_map("it is valid", move |(which, seed)| {
            let taken = leaves.iter().zip(which).filter(|(_, taken)| *taken).map(|(leaf, _)| leaf);
            scenario_with_key_changes(&repaired, taken).map(|scenario| Case { scenario, seed })
        })
    }

    /// Fails the property test if the generated scenario violates the invariant of `flaw`, but passes once the key
    /// changes in `repairs` are applied.
    fn fail_if_scenario_needs_the_repairs(
        flaw: &PlantedFlaw,
        repairs: &[TomlKeyChange],
        case: &Case,
    ) -> Result<(), TestCaseError> {
        let breaks =
            case.run().is_ok_and(|outcome| outcome.reasons.iter().any(|reason| reason.invariant == flaw.invariant));
        let whole: Table = case.toml().parse().expect("the text is TOML");
        let mended = || {
            scenario_with_key_changes(&whole, repairs)
                .and_then(|scenario| Case { scenario, seed: case.seed }.run().ok())
        };
        match breaks && mended().is_some_and(|outcome| outcome.verdict == Verdict::Holds) {
            true => Err(TestCaseError::fail(format!("{} is to blame", flaw.name))),
            false => Ok(()),
        }
    }

    #[test]
    fn random_search_finds_each_misconfiguration_and_shrinks_it_to_a_short_scenario() {
        let of = |flaw: &PlantedFlaw| {
            diff_keys(&scenario_table(&format!("{}-repaired", flaw.name)), &scenario_table(flaw.name))
        };
        let all: Vec<TomlKeyChange> = PLANTED_FLAWS.iter().flat_map(of).collect();
        for flaw in PLANTED_FLAWS.iter().filter(|flaw| is_cheap_to_find_by_random_search(flaw)).step_by(scaled(4, 1)) {
            let repairs = diff_keys(&scenario_table(flaw.name), &scenario_table(&format!("{}-repaired", flaw.name)));
            let search = PropertyTest::new(flaw.name)
                .cases(PROPERTY_TEST_CASE_COUNT)
                .folder(env!("CARGO_TARGET_TMPDIR"))
                .fewest_keys();
            let searched = search.find(&any_mutation_of_repaired_scenario(flaw, &all), |case| {
                fail_if_scenario_needs_the_repairs(flaw, &repairs, case)
            });
            let found = match searched {
                Ok(drawn) => panic!("{}: not found in {drawn} cases", flaw.name),
                Err(unsound) => unsound.found().unwrap_or_else(|| panic!("{}: no case was generated", flaw.name)),
            };
            let toml = found.case.toml();
            let lines = toml.lines().filter(|line| !line.is_empty()).count();
            assert!(lines <= MAX_SHRUNK_SCENARIO_LINES, "{}: {lines} lines\n{toml}", flaw.name);
        }
    }
}
