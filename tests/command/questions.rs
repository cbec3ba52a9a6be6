//! The questions about open assumptions reward a true answer, and an answer covers only what it was given for.

use std::collections::BTreeSet;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use crate::common::answers::{chosen, favourable, printed};
use crate::common::servers::Server;
use crate::common::{TestDir, by_tier, flow_style_manifest, is_sample, scaled, set_indices};

const FACTS: &str = "apps/rollproof-facts.toml";
const RUN: &str = by_tier("run apps --to 1.35 --seed 1 --no-out", "run apps --to 1.35 --seeds 4 --no-out");
const SLOW_CLIENTS: &str = "[workload.'*']\nconnections = 'keep-alive'\nlatency = '3s'\n";
const FAST_CLIENTS: &str = "[workload.'*']\nconnections = 'new'\nlatency = '20ms'\n";
const CLAIM: &str = "volumes: [{name: data, persistentVolumeClaim: {claimName: NAME}}],";

fn with_command(server: &Server, command: &str) -> String {
    server.yaml().replace("name: main,", &format!("name: main, command: [{command}],"))
}

fn with_claim(name: &str) -> String {
    Server { placement: CLAIM, ..Server::sound(name) }.yaml().replace("NAME", name)
}

fn with_ingress(metadata: &str, class: &str) -> String {
    let spec =
        format!("spec: {{{class} defaultBackend: {{service: {{name: web-deployment, port: {{number: 8080}}}}}}}}");
    let metadata = format!("name: web, namespace: shop, {metadata}");
    Server { sleep: 10, ..Server::sound("web") }.yaml()
        + &flow_style_manifest("networking.k8s.io/v1", "Ingress", &metadata, &spec)
}

fn project(yaml: &str, facts: &str) -> TestDir {
    TestDir::with_files(&[("apps/all.yaml", yaml), (FACTS, facts)])
}

/// Manifests without a flaw, whose workloads each leave other things to a guess.
struct Case {
    dir: TestDir,
    command: String,
    rng: ChaCha8Rng,
}

impl Case {
    /// `facts` are those that the user has already stated.
    fn generate(index: u64, facts: &[&str]) -> Case {
        let mut rng = ChaCha8Rng::seed_from_u64(index);
        let mut yaml = String::new();
        for name in ["api", "web"] {
            let server = Server { replicas: rng.random_range(2..=3), ..Server::sound(name) };
            yaml += &match rng.random_range(0..9) {
                0 => server.yaml().replace("{sleep: {seconds: 15}}", "{exec: {command: [sleep, '15']}}"),
                1 => with_command(&server, "gunicorn, --threads, '4', app"),
                2 => with_command(&server, "node, server.js"),
                3 => with_command(&server, "uvicorn, app"),
                4 => with_claim(name),
                5 => Server { service_type: "NodePort", ..server }.yaml(),
                6 => Server { sleep: 5, ..server }.yaml(),
                _ => server.yaml(),
            };
        }
        let strategy =
            ["--strategy eks", "--strategy gke", "--strategy aks", "--strategy kubeadm", ""].choose(&mut rng);
        let allowance = ["", "", "--max-downtime 1s"].choose(&mut rng);
        let command = format!("{RUN} {} {}", strategy.unwrap(), allowance.unwrap());
        Case { dir: project(&yaml, facts.choose(&mut rng).unwrap()), command, rng }
    }

    fn result(&self, options: &str) -> Value {
        self.dir.run(&format!("{} {options} -o json", self.command)).json()
    }

    /// What the report tells the user to add to the facts file.
    fn questions(&self) -> String {
        self.questions_with("")
    }

    fn questions_with(&self, options: &str) -> String {
        let report = self.dir.run(&format!("{} --full {options}", self.command));
        if report.code == Some(3) { printed(&report.stdout) } else { String::new() }
    }

    fn append(&self, text: &str) {
        self.dir.write(FACTS, self.dir.read(FACTS) + text);
    }
}

fn list<'a>(result: &'a Value, key: &str) -> impl Iterator<Item = &'a Value> {
    result[key].as_array().into_iter().flatten()
}

fn ids(result: &Value, key: &str) -> BTreeSet<String> {
    list(result, key).map(|it| it["id"].as_str().unwrap().to_owned()).collect()
}

/// Each key that the result asks for, with its table.
fn asked(result: &Value) -> BTreeSet<String> {
    let open = ids(result, "gaps");
    let is_open = |it: &&Value| open.contains(&format!("assumed:{}", it["id"].as_str().unwrap()));
    let assumptions = list(result, "assumptions").filter(|it| !it["consequence"].is_null()).filter(is_open);
    let path = |answer: &Value| {
        let parts = list(answer, "table").chain(list(answer, "key"));
        parts.map(|part| part.as_str().unwrap()).collect::<Vec<_>>().join(" ")
    };
    assumptions.flat_map(|it| list(it, "answers")).map(path).collect()
}

/// The quick tier tries only the set `telling`, on which the property's mutant fails.
fn indices(telling: u64) -> std::ops::Range<u64> {
    let is_quick = by_tier(true, false) && !is_sample();
    if is_quick { telling..telling + 1 } else { set_indices(scaled(12, 200)) }
}

#[test]
fn pasting_the_printed_lines_changes_no_verdict() {
    for index in indices(0) {
        let case = Case::generate(index, &["", SLOW_CLIENTS]);
        let before = case.result("");
        case.append(&case.questions());
        let after = case.result("");
        assert_eq!((&after["verdict"], asked(&after)), (&before["verdict"], asked(&before)), "set {index}");
    }
}

#[test]
fn no_choice_among_the_answers_raises_a_further_question() {
    for index in indices(4) {
        let mut case = Case::generate(index, &["", "", SLOW_CLIENTS, "[workload.'*']\nlatency = '3s'\n"]);
        let stated = case.dir.read(FACTS);
        let questions = case.questions();
        for round in 0..by_tier(1, 3) {
            let answers =
                chosen(&questions, |values| if round == 0 { 0 } else { case.rng.random_range(0..values.len()) });
            case.dir.write(FACTS, format!("{stated}{answers}"));
            let result = case.result("");
            assert_eq!(asked(&result), BTreeSet::new(), "set {index}:\n{stated}{answers}");
        }
    }
}

#[test]
fn an_answer_about_one_workload_closes_no_question_of_another() {
    // The habits of the clients are meant for all workloads.
    let is_habit = |text: &str| text.contains("connections") || text.contains("latency");
    let mut answered = 0;
    for index in indices(9) {
        let case = Case::generate(index, &["", "", FAST_CLIENTS]);
        let before = asked(&case.result("--exclude shop/api"));
        let text = case.questions_with("--exclude shop/web");
        let tables = text.split_inclusive('\n').skip_while(|line| !line.starts_with("[workload"));
        let own: String = tables.filter(|line| !is_habit(line)).collect();
        answered += usize::from(own.contains(" = "));
        case.append(&favourable(&own));
        let after = asked(&case.result(""));
        let closed: Vec<_> =
            before.difference(&after).filter(|key| key.starts_with("workload ") && !is_habit(key)).collect();
        assert!(closed.is_empty(), "set {index}: {closed:?} are closed by\n{own}");
    }
    assert!(answered > 0 || is_sample());
}

#[test]
fn accepting_a_guess_never_hides_a_finding_that_it_causes() {
    let mut caused = 0;
    for index in indices(0) {
        let case = Case::generate(index, &[SLOW_CLIENTS]);
        let open = case.result("");
        let guessed: Vec<_> = list(&open, "findings").filter(|it| it.get("rests_on").is_some()).collect();
        if guessed.is_empty() {
            continue;
        }
        caused += 1;
        assert_ne!(open["verdict"], "holds", "set {index}");
        let accepted = case.result("--accept assumed");
        assert_eq!(
            (&accepted["verdict"], ids(&accepted, "findings")),
            (&"refuted".into(), ids(&open, "findings")),
            "set {index}"
        );
    }
    assert!(caused > 0 || is_sample());
}

#[test]
fn a_finding_that_only_a_guess_causes_is_a_question() {
    let dir = project(&Server::sound("web").yaml(), SLOW_CLIENTS);
    let run = format!("{RUN} --strategy gke");
    let result = dir.run(&format!("{run} -o json")).assert_code(3).json();
    assert_eq!(result["findings"][0]["rests_on"], serde_json::json!(["sigterm"]));
    assert_eq!(asked(&result), BTreeSet::from(["workload shop/web on_sigterm".to_owned()]));
    dir.run(&format!("{run} --accept assumed:sigterm")).assert_code(1).assert_says("(on_sigterm)");
    for (reaction, code) in [("drain", 0), ("exit", 1)] {
        dir.write(FACTS, format!("{SLOW_CLIENTS}[workload.'shop/web']\non_sigterm = '{reaction}'\n"));
        dir.run(&run).assert_code(code);
    }
}

#[test]
fn a_missing_sleep_and_a_launcher_that_exits_still_refute() {
    for yaml in [Server { sleep: 0, ..Server::sound("web") }.yaml(), with_command(&Server::sound("web"), "npm, start")]
    {
        project(&yaml, SLOW_CLIENTS).run(&format!("{RUN} --strategy gke")).assert_code(1);
    }
}

#[test]
fn the_size_of_an_assumed_control_plane_is_a_question() {
    let dir = project(&Server::sound("web").yaml(), FAST_CLIENTS);
    let result = dir.run("run apps --to 1.35 --seed 1 --no-out --strategy kubeadm -o json").assert_code(3).json();
    assert_eq!(asked(&result), BTreeSet::from(["cluster control_plane replicas".to_owned()]));
}

#[test]
fn an_ingress_without_a_class_on_gke_is_a_guess_unless_its_annotations_name_a_proxy() {
    let run = format!("{RUN} --strategy gke -o json");
    let result = project(&with_ingress("", ""), FAST_CLIENTS).run(&run).assert_code(3).json();
    assert_eq!(result["findings"][0]["rests_on"], serde_json::json!(["ingress-class"]));
    let annotated = with_ingress("annotations: {traefik.ingress.kubernetes.io/router.entrypoints: web}", "");
    project(&annotated, FAST_CLIENTS).run(&run).assert_code(0);
}

#[test]
fn the_load_balancer_in_front_of_an_absent_proxy_is_a_question() {
    let dir = project(&with_ingress("", "ingressClassName: nginx,"), FAST_CLIENTS);
    let result = dir.run(&format!("{RUN} --strategy eks -o json")).assert_code(3).json();
    assert!(ids(&result, "gaps").contains("assumed:load-balancer"));
    assert!(!dir.run(&format!("{RUN} --strategy aks --full")).stdout.contains("elb-classic"));
}

#[test]
fn a_hook_is_asked_for_with_a_reaction_that_uses_up_a_part_of_the_allowance() {
    let yaml = Server::sound("api").yaml().replace("{sleep: {seconds: 15}}", "{exec: {command: [sleep, '15']}}");
    let run = "run apps --to 1.35 --seeds 4 --no-out --strategy gke --max-downtime 1s -o json";
    let result = project(&yaml, SLOW_CLIENTS).run(run).assert_code(3).json();
    assert!(asked(&result).contains("workload shop/api has_sleep"), "{:?}", asked(&result));
}

#[test]
fn a_baseline_covers_a_question_that_could_block_only_for_its_workloads() {
    let dir = project(&with_claim("files"), FAST_CLIENTS);
    let gate = format!("{RUN} --strategy eks --baseline known.json");
    dir.run(&format!("{gate} --update-baseline")).assert_code(0);
    dir.write("apps/web.yaml", Server::sound("web").yaml());
    dir.run(&gate).assert_code(0);
    dir.write("apps/reports.yaml", with_claim("reports"));
    dir.run(&gate).assert_code(3).assert_has("[workload.\"shop/reports\"]");
}

#[test]
fn a_workload_that_shares_only_its_image_with_a_deleted_one_is_new() {
    let dir = project(&Server { namespace: "tools", ..Server::single("admin") }.yaml(), FAST_CLIENTS);
    let gate = format!("{RUN} --strategy eks --baseline known.json");
    dir.run(&format!("{gate} --update-baseline")).assert_code(0);
    dir.write("apps/all.yaml", Server { sleep: 5, ..Server::single("checkout") }.yaml());
    dir.run(&gate).assert_code(1);
}

#[test]
fn the_gap_of_a_shared_claim_stays_known_if_an_environment_variable_is_added() {
    let spec = "spec: {accessModes: [ReadWriteOnce]}";
    let claim = flow_style_manifest("v1", "PersistentVolumeClaim", "name: data, namespace: shop", spec);
    let users = ["api", "web"].map(|name| Server { placement: CLAIM, ..Server::single(name) }.yaml());
    let yaml = users.concat().replace("NAME", "data") + &claim;
    let dir = project(&yaml, FAST_CLIENTS);
    let gate = "run apps --to 1.35 --seeds 2 --no-out --strategy gke --baseline known.json -o json";
    assert!(!ids(&dir.run(&format!("{gate} --update-baseline")).json(), "gaps").is_empty());
    dir.write("apps/all.yaml", yaml.replace("name: main,", "name: main, env: [{name: LEVEL, value: debug}],"));
    dir.run(gate).assert_code(0);
}

#[test]
fn each_topic_has_a_page() {
    let dir = TestDir::new();
    for name in ["keep-alive", "assumed:keep-alive", "connections"] {
        dir.run(&format!("show {name}")).assert_code(0).assert_has("keep-alive (assumption)");
    }
    dir.run("list assumptions").assert_code(0).assert_has("sigterm");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    const NLB: &str = "schema = 1\ncluster.version = { from = '1.35', to = '1.36' }\nstrategy.name = 'eks-managed'\n\
        node_pool = [{ name = 'workers', count = 6 }]\n[app.ingress]\nreplicas = 3\nspread = 'hosts'\n\
        pdb.max_unavailable = 1\npre_stop = '15s'\nreadiness.period = '5s'\non_sigterm = 'drain'\n\
        service = 'LoadBalancer'\nload_balancer = 'nlb'\ntraffic.users = { from = 'outside', rps = 100 }\n";

    #[test]
    fn the_estimated_deregistration_of_an_nlb_is_a_question() {
        let dir = TestDir::with_files(&[("plan.toml", NLB)]);
        let run = "run plan.toml --seeds 4 --no-out -o json";
        assert_eq!(
            dir.run(run).assert_code(3).json()["findings"][0]["rests_on"],
            serde_json::json!(["deregistration"])
        );
        dir.run(&format!("{run} --set app.ingress.load_balancer.deregistration=2m")).assert_code(1);
    }

    #[test]
    fn every_command_is_undecided_on_a_finding_that_rests_on_a_guess() {
        let dir = project(&Server::sound("web").yaml(), SLOW_CLIENTS);
        let proof = dir.run("prove apps --to 1.35 --strategy gke --seeds 8 --out saved").assert_code(3);
        proof.assert_has("# on_sigterm = ");
        let comparison = dir.run("compare apps --to 1.35 --strategies gke,aks --seeds 4 -o json").json();
        let accepted = dir.run("compare apps --to 1.35 --strategies gke,aks --seeds 4 -o json --accept assumed");
        let column = |result: &Value, key: &str| list(result, "rows").map(|row| row[key].clone()).collect::<Vec<_>>();
        assert_eq!(column(&comparison, "verdict"), ["undecided", "undecided"]);
        assert_eq!(column(&comparison, "name"), column(&accepted.json(), "name"));
    }

    #[test]
    fn the_playground_writes_the_chosen_answers_into_a_facts_file() {
        let answers = serde_json::json!([
            { "table": ["workload", "*"], "key": ["connections"], "choices": ["\"keep-alive\""] },
            { "table": ["workload", "shop/web"], "key": ["load_balancer", "preset"], "choices": ["nlb"] },
        ]);
        let facts = "# Ours.\n[workload.'*']\nrps = 3\n";
        let merged = TestDir::new().run_args(&["init", "--answer", facts, &answers.to_string()]).assert_code(0).stdout;
        let added = "connections = \"keep-alive\"\n\n[workload.\"shop/web\"]\nload_balancer.preset = \"nlb\"\n";
        assert_eq!(merged, format!("{facts}{added}"));
    }

    #[test]
    fn advice_for_open_connections_keeps_the_sleep() {
        let dir = project(&Server { sleep: 10, ..Server::pair("web") }.yaml(), SLOW_CLIENTS);
        let advice = dir.run("advise apps --to 1.35 --strategy gke --seeds 8 -o json").json();
        assert_eq!(list(&advice, "changes").map(|it| &it["path"]).collect::<Vec<_>>(), ["app.web.on_sigterm"]);
        assert_eq!(advice["fixes"][0]["rests_on"], serde_json::json!(["sigterm"]));
    }

    #[test]
    fn advice_shows_each_question_on_its_first_screen() {
        let servers = (0..12).map(|index| Server { sleep: 0, ..Server::sound(&format!("app{index}")) }.yaml());
        let report = project(&servers.collect::<String>(), "").run("advise apps --to 1.35 --strategy gke --seeds 4");
        report.assert_code(3).assert_has("# connections = ").assert_has("# latency = ").assert_has("# on_sigterm = ");
    }

    #[test]
    fn a_gate_asks_about_a_new_finding_unless_its_baseline_has_accepted_the_guess() {
        let dir = project(&Server::sound("web").yaml(), FAST_CLIENTS);
        let gate = format!("{RUN} --strategy gke --baseline known.json");
        for (stated, code) in [(FAST_CLIENTS, 3), ("", 1)] {
            dir.write(FACTS, stated);
            dir.run(&format!("{gate} --update-baseline")).assert_code(0);
            dir.write(FACTS, SLOW_CLIENTS);
            dir.run(&gate).assert_code(code);
        }
    }

    #[test]
    fn a_gate_asks_nothing_about_estimated_nodes() {
        let sized = |replicas| {
            let server = Server { replicas, ..Server::sound("web") }.yaml();
            server.replace("name: main,", "name: main, resources: {requests: {cpu: 1}},")
        };
        let dir = project(&sized(6), FAST_CLIENTS);
        let gate = format!("{RUN} --strategy gke --baseline known.json -o json");
        dir.run(&format!("{gate} --update-baseline")).assert_code(0);
        let mut open = BTreeSet::new();
        for replicas in 9..=11 {
            dir.write("apps/all.yaml", sized(replicas));
            open.extend(ids(&dir.run(&gate).assert_code(0).json(), "gaps"));
        }
        assert!(open.contains("assumed:node-size") || open.contains("assumed:node-count"), "{open:?}");
    }
}
