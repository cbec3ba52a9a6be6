//! What a pull request may and may not do to a baseline, on generated manifests.
//!
//! `FIRST_SET` and `MANIFEST_SETS` select other sets, as `.ci/soak` does.

use std::collections::BTreeSet;
use std::process::Command;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rayon::prelude::*;
use serde_json::Value as Json;

use crate::common::servers::Server;
use crate::common::{TestDir, set_indices};
use crate::harness::{CommandOutput, output_of};

const STRATEGIES: [&str; 5] = ["eks-managed", "gke-surge", "aks-rolling", "kubeadm", "karpenter-drift"];
const NAMES: [&str; 6] = ["web", "api", "cart", "search", "auth", "orders"];
const PROBE: &str = "readinessProbe: {httpGet: {port: 8080}, periodSeconds: 2}";
const RUN: &str = "run --no-out --seeds 40";
const PROVE: &str = "prove --kinds pod-crash --bound 0.5 --out .out";
const BRANCHES: [&str; 2] = ["ours.json", "theirs.json"];
const UPDATE: &str = "--update-baseline";

#[derive(Clone)]
struct Workload {
    server: Server,
    has_probe: bool,
    /// The name of the workload that it calls.
    calls: Option<String>,
}

/// A repository with a file for each workload, and their baseline.
struct Repository {
    workloads: Vec<Workload>,
    strategy: &'static str,
    command: &'static str,
    home: TestDir,
    baseline: String,
    /// The ids of the findings in the baseline.
    findings: BTreeSet<String>,
}

fn pick<T: Copy>(rng: &mut ChaCha8Rng, values: &[T]) -> T {
    *values.choose(rng).expect("there are values")
}

/// Puts each top-level key of an object on a line of its own, so that `advise` can edit it.
fn block_style(line: &str) -> String {
    let fields = line.strip_prefix('{').and_then(|it| it.strip_suffix('}')).unwrap_or(line);
    let fields = fields.replacen(", kind: ", "\nkind: ", 1).replacen(", metadata: ", "\nmetadata: ", 1);
    fields.replacen(", spec: ", "\nspec: ", 1) + "\n"
}

impl Workload {
    fn generate(name: &str, rng: &mut ChaCha8Rng) -> Workload {
        let mut server = Server { replicas: pick(rng, &[2, 3, 3]), ..Server::sound(name) };
        server.kind = pick(rng, &["Deployment", "Deployment", "StatefulSet"]);
        server.sleep = pick(rng, &[0, 0, 15]);
        match rng.random_range(0..6) {
            0 => (server.replicas, server.pdb) = (1, None),
            1 => server.pdb = None,
            2 => server.pdb = Some("maxUnavailable: 0"),
            _ => {}
        }
        Workload { server, has_probe: !rng.random_ratio(1, 5), calls: None }
    }

    fn yaml(&self) -> String {
        let address = |name| format!("env: [{{name: URL, value: 'http://{name}:8080'}}], ports: [{{containerPort");
        let calling = self.calls.as_ref().map_or_else(|| "ports: [{containerPort".to_owned(), address);
        let yaml = self.server.yaml().lines().map(block_style).collect::<String>();
        let yaml = yaml.replace("ports: [{containerPort", &calling);
        if self.has_probe { yaml } else { yaml.replace(PROBE, "stdin: false") }
    }

    fn service(&self) -> String {
        format!("{}-{}", self.server.name, self.server.kind.to_lowercase())
    }

    /// The workload with what `advise` recommends for its flaws.
    fn fixed(&self) -> Workload {
        let replicas = self.server.replicas.max(2);
        let server = Server { replicas, pdb: Some("maxUnavailable: 1"), sleep: 15, ..self.server.clone() };
        Workload { server, has_probe: true, ..self.clone() }
    }

    /// The workload with one more flaw, unless an outage would outweigh it.
    fn flawed(&self) -> Option<Workload> {
        let Server { replicas, pdb, sleep, .. } = self.server;
        let mut flawed = self.clone();
        match (replicas, pdb) {
            (1, _) => flawed.server.pdb = Some("maxUnavailable: 0"),
            (_, None) => flawed.server.replicas = 1,
            _ if sleep > 0 => flawed.server.sleep = 0,
            _ if self.has_probe => flawed.has_probe = false,
            _ => return None,
        }
        Some(flawed)
    }
}

impl Repository {
    fn generate(number: u64, command: &'static str) -> Repository {
        let rng = &mut ChaCha8Rng::seed_from_u64(number);
        let count = rng.random_range(2..=if command == PROVE { 2 } else { 4 });
        let names: Vec<_> = NAMES.sample(rng, count).collect();
        let mut workloads: Vec<_> = names.into_iter().map(|name| Workload::generate(name, rng)).collect();
        workloads[0].calls = rng.random_bool(0.5).then(|| workloads[1].service());
        let mut repository = Repository {
            workloads,
            strategy: pick(rng, &STRATEGIES),
            command,
            home: TestDir::new(),
            baseline: String::new(),
            findings: BTreeSet::new(),
        };
        let result = repository.judge(&repository.workloads, UPDATE).assert_code(0).json();
        let ids = result["findings"].as_array().expect("a list").iter().filter_map(|it| it["id"].as_str());
        repository.findings = ids.map(str::to_owned).collect();
        repository.baseline = repository.home.read("known.json");
        repository
    }

    fn write(&self, workloads: &[Workload]) {
        let _ = std::fs::remove_dir_all(self.home.join("apps"));
        for workload in workloads {
            self.home.write(format!("apps/{}.yaml", workload.server.name), workload.yaml());
        }
    }

    fn judge(&self, workloads: &[Workload], options: &str) -> CommandOutput {
        self.write(workloads);
        self.judge_files(options)
    }

    fn judge_files(&self, options: &str) -> CommandOutput {
        let Repository { command, strategy, .. } = self;
        let input = format!("apps --to 1.35 --strategy {strategy} --jobs 1");
        self.home.run(&format!("{command} {input} --baseline known.json -o json {options}"))
    }

    fn with(&self, changes: &[(usize, Workload)]) -> Vec<Workload> {
        let mut workloads = self.workloads.clone();
        changes.iter().for_each(|(index, workload)| workloads[*index] = workload.clone());
        workloads
    }

    /// The workloads that have a finding, by index.
    fn harmed(&self) -> Vec<usize> {
        let is_harmed = |name: &str| self.findings.iter().any(|id| id.ends_with(&format!("/{name}")));
        (0..self.workloads.len()).filter(|index| is_harmed(&self.workloads[*index].server.name)).collect()
    }

    fn advice_passes(&self) -> Vec<String> {
        self.write(&self.workloads);
        let advise = format!("advise apps --to 1.35 --strategy {} --jobs 1 --seeds 8 --patch fixes", self.strategy);
        let patch = self.home.run(&format!("{advise} -o json")).json()["patch"].take();
        let mut violations = Vec::new();
        let files: Vec<_> = patch["diff"]["files"].as_array().into_iter().flatten().filter_map(Json::as_str).collect();
        let is_fixable = |index: &usize| self.workloads[*index].server.kind == "Deployment";
        if files.is_empty() && self.harmed().iter().any(is_fixable) {
            violations.push(format!("there is no diff: {patch}"));
        }
        for file in files {
            self.write(&self.workloads);
            self.git(&["apply", &format!("--include={file}"), "fixes/fixes.diff"]).assert_code(0);
            violations.extend(unless_exits(0, &format!("the advice for {file}"), &self.judge_files("")));
        }
        violations
    }

    fn renaming_passes(&self) -> Option<String> {
        let mut renamed = self.workloads.clone();
        renamed[1].server.name = "renamed".to_owned();
        renamed[0].calls = renamed[0].calls.as_ref().map(|_| renamed[1].service());
        if renamed[0].calls.is_none() {
            renamed[0].server.namespace = "moved";
        }
        unless_exits(0, "renaming", &self.judge(&renamed, ""))
    }

    fn a_new_cause_fails(&self) -> Option<String> {
        let (index, flawed) = self.workloads.iter().enumerate().find_map(|(at, it)| Some((at, it.flawed()?)))?;
        let change = format!("a flaw in {}", flawed.server.name);
        unless_exits(1, &change, &self.judge(&self.with(&[(index, flawed)]), ""))
    }

    fn fixes_merge(&self) -> Option<String> {
        let [first, second, ..] = self.harmed()[..] else { return None };
        let fixes = [first, second].map(|index| (index, self.workloads[index].fixed()));
        for (fix, branch) in fixes.iter().zip(BRANCHES) {
            self.judge(&self.with(std::slice::from_ref(fix)), UPDATE).assert_code(0);
            if let Some(violation) = unless_exits(0, "a fix with its updated baseline", &self.judge_files("")) {
                return Some(violation);
            }
            self.home.write(branch, self.home.read("known.json"));
            self.home.write("known.json", &self.baseline);
        }
        let merged = self.git(&["merge-file", "--stdout", BRANCHES[0], "known.json", BRANCHES[1]]);
        self.home.write("known.json", &merged.stdout);
        if merged.code != Some(0) {
            if [first, second] != [0, 1] || !self.both_changed_the_callee() {
                return Some(format!("two fixes conflict:\n{}\nbefore:\n{}", merged.stdout, self.baseline));
            }
            self.judge(&self.with(&fixes), UPDATE).assert_code(0);
        }
        unless_exits(0, "the merge of two fixes", &self.judge(&self.with(&fixes), ""))
    }

    /// A caller sends no requests while it is down, so its fix can change the entries of the workload that it calls.
    fn both_changed_the_callee(&self) -> bool {
        let callee = format!("shop/{}", self.workloads[1].server.name);
        let entries = |text: &str| -> Vec<String> {
            let lines = text.lines().filter(|line| line.contains(&callee));
            lines.map(|line| line.trim_end_matches(',').to_owned()).collect()
        };
        let has_changed = |branch: &&str| entries(&self.home.read(branch)) != entries(&self.baseline);
        self.workloads[0].calls.is_some() && BRANCHES.iter().all(has_changed)
    }

    fn git(&self, arguments: &[&str]) -> CommandOutput {
        output_of(Command::new("git").args(arguments).current_dir(self.home.path()))
    }

    fn violations(&self) -> Vec<String> {
        if self.findings.contains("blocks:completion") {
            return Vec::new();
        }
        let others = [self.renaming_passes(), self.a_new_cause_fails()];
        self.advice_passes().into_iter().chain(others.into_iter().flatten()).chain(self.fixes_merge()).collect()
    }
}

fn unless_exits(code: i32, change: &str, output: &CommandOutput) -> Option<String> {
    (output.code != Some(code)).then(|| format!("{change} exits {:?}: {}", output.code, output.json()["gate"]))
}

fn check_sets(default: u64, command: &'static str) {
    let found = set_indices(default).into_par_iter().flat_map_iter(|number| {
        let violations = Repository::generate(number, command).violations();
        violations.into_iter().map(move |violation| format!("set {number}: {violation}"))
    });
    let all: Vec<String> = found.collect();
    assert!(all.is_empty(), "{}", all.join("\n"));
}

#[test]
fn the_gate_of_run_passes_fixes_renames_and_merges_but_no_new_cause() {
    check_sets(2, RUN);
}

#[test]
fn the_gate_of_prove_passes_fixes_renames_and_merges_but_no_new_cause() {
    check_sets(1, PROVE);
}

/// Without a probe, a new pod is Ready before it listens. A crash of the other pod then fails all requests.
#[test]
fn accepted_errors_do_not_hide_the_brief_outage_that_a_crash_adds() {
    for (replicas, code) in [(2, 1), (4, 0)] {
        let server = Server { replicas, ..Server::sound("orders") };
        let workload = Workload { server, has_probe: false, calls: None };
        let home = TestDir::with_files(&[("app.yaml", &workload.yaml())]);
        let input = "app.yaml --to 1.35 --strategy karpenter-drift --accept errors:shop/orders,assumed";
        let output = home.run(&format!("{PROVE} {input} -o json"));
        assert_eq!(output.stdout.contains("total-outage/orders"), code == 1, "{}", output.text());
        output.assert_code(code);
    }
}
