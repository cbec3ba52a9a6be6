//! A change is the same however it is typed. `FIRST_SET` and `MANIFEST_SETS` select other cases, as `.ci/soak` does.

use std::collections::BTreeSet;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rayon::prelude::*;
use serde_json::Value as Json;

use crate::common::servers::{SPREAD, Server, manifests};
use crate::common::{TestDir, flow_style_manifest, is_sample, scaled, set_indices};

const INPUT: &str = "app.yaml --from 1.34 --to 1.34 --jobs 1";
const DRAINS: &str = "for n in $(kubectl get nodes -o name); do\n  kubectl drain $n --timeout=10m\n  \
                      kubectl uncordon $n\ndone\n";

fn pick<T: Copy>(rng: &mut ChaCha8Rng, values: &[T]) -> T {
    *values.choose(rng).expect("there are values")
}

fn server(name: &str, rng: &mut ChaCha8Rng) -> Server {
    Server {
        replicas: pick(rng, &[1, 2, 3, 3, 4]),
        pdb: pick(rng, &[None, Some("maxUnavailable: 1"), Some("minAvailable: 1"), Some("minAvailable: 2")]),
        sleep: pick(rng, &[0, 15, 15]),
        placement: pick(rng, &["", "", "", SPREAD]),
        ..Server::sound(name)
    }
}

/// Its minimum is the manifest's replicas. Otherwise, applying the manifest would also scale the workload.
fn autoscaler(web: &Server) -> String {
    let target = "scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}";
    let spec = format!("spec: {{minReplicas: {}, maxReplicas: 6, {target}}}", web.replicas);
    flow_style_manifest("autoscaling/v2", "HorizontalPodAutoscaler", "name: web, namespace: shop", &spec)
}

/// The manifests after a change, and the commands besides `apply` and `replace` that make it.
fn change(web: &Server, rng: &mut ChaCha8Rng) -> (String, Vec<String>) {
    let patches = |object: &str, path: &str, value: &str, merge: &str| {
        let operation = format!(r#"[{{"op": "add", "path": "{path}", "value": {value}}}]"#);
        vec![format!("patch {object} -p '{merge}'"), format!("patch {object} --type json -p '{operation}'")]
    };
    match (rng.random_range(0..4), web.pdb) {
        (0, Some(rule)) => {
            let (field, _) = rule.split_once(':').expect("a rule has a value");
            let value = pick(rng, &["0", "1", "2", "3"]);
            let merge = format!("spec: {{{field}: {value}}}");
            let verbs = patches("pdb/web-deployment", &format!("/spec/{field}"), value, &merge);
            (web.yaml().replace(rule, &format!("{field}: {value}")), verbs)
        }
        (1, _) => {
            let image = pick(rng, &["example.test/app:2", "example.test/other:1"]);
            let merge = format!("spec: {{template: {{spec: {{containers: [{{name: main, image: \"{image}\"}}]}}}}}}");
            let path = "/spec/template/spec/containers/0/image";
            let mut verbs = patches("deploy/web", path, &format!("\"{image}\""), &merge);
            verbs.push(format!("set image deploy/web main={image}"));
            (web.yaml().replace("example.test/app:1", image), verbs)
        }
        (_, _) => {
            let replicas = rng.random_range(0..=5);
            let merge = format!("spec: {{replicas: {replicas}}}");
            let mut verbs = patches("deploy/web", "/spec/replicas", &replicas.to_string(), &merge);
            verbs.push(format!("scale deploy/web --replicas={replicas}"));
            (Server { replicas, ..web.clone() }.yaml(), verbs)
        }
    }
}

fn run(dir: &TestDir, runbook: &str) -> Json {
    dir.write("steps.sh", runbook);
    dir.run(&format!("run {INPUT} --runbook steps.sh --seeds 6 --no-out -o json")).json()
}

fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

/// The verdict, and the ids of the findings and gaps.
fn answer(result: &Json) -> BTreeSet<String> {
    let problems = items(&result["findings"]).chain(items(&result["caveats"]["gaps"]));
    problems.map(|problem| &problem["id"]).chain([&result["verdict"]]).map(Json::to_string).collect()
}

fn disagreement(index: u64) -> Option<String> {
    let rng = &mut ChaCha8Rng::seed_from_u64(index);
    let web = server("web", rng);
    let autoscaler = if index.is_multiple_of(2) { String::new() } else { autoscaler(&web) };
    let (changed, mut verbs) = change(&web, rng);
    verbs.extend(["apply -f new.yaml", "replace -f new.yaml"].map(str::to_owned));
    let dir = TestDir::with_files(&[("app.yaml", &(web.yaml() + &autoscaler)), ("new.yaml", &changed)]);
    let rest = pick(rng, &["", DRAINS]);
    let answer_to = |verb: &String| answer(&run(&dir, &format!("kubectl {verb} -n shop\nsleep 3m\n{rest}")));
    let answers: Vec<_> = verbs.iter().map(|verb| (verb, answer_to(verb))).collect();
    let agree = answers.iter().all(|(_, answer)| *answer == answers[0].1);
    (!agree).then(|| format!("change {index} of {web:?}: {answers:?}"))
}

#[test]
fn every_verb_that_makes_a_change_gives_the_same_answer() {
    let found: Vec<_> = set_indices(scaled(24, 100)).into_par_iter().filter_map(disagreement).collect();
    assert!(found.is_empty(), "{found:#?}");
}

/// What goes wrong once a runbook has applied the set's patch. `None` if there is no patch that holds.
fn harm_after_patch(index: u64) -> Option<Vec<String>> {
    let rng = &mut ChaCha8Rng::seed_from_u64(index);
    let servers = [server("web", rng), server("api", rng)];
    let dir = TestDir::with_files(&[("app.yaml", &manifests(&servers)), ("drains.sh", DRAINS)]);
    let advice = dir.run(&format!("advise {INPUT} --runbook drains.sh --seeds 12 --patch fixes --accept assumed"));
    if advice.code != Some(0) || !dir.join("fixes/apply.sh").exists() {
        return None;
    }
    let script = dir
        .read("fixes/apply.sh")
        .replace("- <\"$folder", "\"$folder")
        .replace("$folder", "fixes")
        .replace("\"$@\"", "");
    let commands: Vec<_> = script.lines().filter(|line| line.starts_with("kubectl")).collect();
    // `rollout status` returns while the last old pod is still terminating.
    let rollouts = "kubectl rollout status deploy/web deploy/api -n shop\nsleep 1m\n";
    let patching = format!("{}\n{rollouts}", commands.join("\n"));
    let mut harm = Vec::new();
    for seed in 1..=3 {
        let [before, after] = ["", DRAINS].map(|rest| {
            dir.write("steps.sh", format!("{patching}{rest}"));
            dir.run(&format!("run {INPUT} --runbook steps.sh --seed {seed} --no-out -o json")).json()
        });
        if after["upgrade"]["result"] != "completed" || after["requests"]["lost"] != before["requests"]["lost"] {
            harm.push(format!("set {index}, seed {seed}: {servers:?}: {}", after["reasons"]));
        }
    }
    Some(harm)
}

#[test]
fn a_patch_that_a_runbook_has_rolled_out_protects_its_drains() {
    let patched: Vec<_> = set_indices(scaled(8, 70)).into_par_iter().filter_map(harm_after_patch).collect();
    assert!(patched.len() >= scaled(4, 50) || is_sample(), "only {} sets have a patch", patched.len());
    assert!(patched.iter().all(Vec::is_empty), "{:#?}", patched.concat());
}
