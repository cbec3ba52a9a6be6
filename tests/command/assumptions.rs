//! An open assumption makes a pass UNDECIDED, and the report prints the step that closes it.

use crate::common::servers::{APART, Server};
use crate::common::{TestDir, answers, scaled, set_indices};
use crate::harness::{CommandOutput, output_of};

const RUN: &str = "run apps --to 1.35 --strategy eks --seeds 4 --no-out";
const FACTS: &str = "apps/rollproof-facts.toml";
const WINDOW: &str = "schema = 1\ncluster.version = { from = '1.34', to = '1.35' }\nstrategy.name = 'gke-surge'\n\
                      node_pool = [{ name = 'workers', count = 6 }]\nobjective.max_duration = '45m'\n";

fn project(servers: &[Server]) -> TestDir {
    TestDir::with_files(&[("apps/all.yaml", &servers.iter().map(Server::yaml).collect::<String>())])
}

fn sound() -> TestDir {
    project(&[Server::sound("web")])
}

fn with_sleep_program(server: &Server) -> String {
    server.yaml().replace("{sleep: {seconds: 15}}", "{exec: {command: [sleep, '15']}}")
}

/// The printed questions, with the answers under which a sound workload holds.
fn printed(report: &CommandOutput) -> String {
    answers::favourable(&answers::printed(&report.stdout))
}

#[test]
fn favourable_answers_make_careful_manifests_hold() {
    let dir = sound();
    let report = dir.run(RUN).assert_code(3).assert_says("UNDECIDED: the manifests have no flaw, but");
    let report = report.assert_says("If clients keep connections open, web drops a few requests.");
    dir.write(FACTS, printed(&report.assert_says(&format!("State the real values in {FACTS}:"))));
    assert!(!dir.run(RUN).assert_code(0).stdout.contains("ASSUMED"));
}

#[test]
fn an_input_without_a_place_for_facts_gets_the_option_that_names_them() {
    let (dir, command) = (TestDir::new(), RUN.replace("apps", "-"));
    let report = dir.run_with_stdin(&command, Server::sound("web").yaml()).assert_code(3);
    report.assert_has("rollproof run - --to 1.35").assert_says("--facts rollproof-facts.toml");
}

#[test]
fn a_scenario_that_fits_its_window_by_an_estimate_gets_the_option_that_states_it() {
    let dir = TestDir::with_files(&[("plan.toml", WINDOW)]);
    let report = dir.run("run plan.toml --seeds 3 --no-out").assert_code(3);
    let lines = printed(&report);
    let option = lines.lines().find_map(|line| line.strip_prefix("# --set ")?.split(' ').next()).expect("an option");
    dir.run(&format!("run plan.toml --seeds 3 --no-out --set {option}")).assert_code(0);
}

#[test]
fn a_baseline_lets_its_topics_pass_and_no_other() {
    let dir = sound();
    let gate = format!("{RUN} --baseline known.json");
    dir.run(&format!("{gate} --update-baseline")).assert_code(0);
    dir.write("apps/api.yaml", Server::sound("api").yaml());
    dir.run(&gate).assert_code(0);
    dir.write("apps/api.yaml", with_sleep_program(&Server::sound("api")));
    dir.run(&gate).assert_code(3).assert_has("has_sleep = true");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_comparison_names_its_winner_and_what_is_open() {
        let report = sound().run("compare apps --to 1.35 --strategies eks,gke --seeds 6").assert_code(0);
        report.assert_has("is the best").assert_has("ASSUMED").assert_has("connections = ");
    }

    #[test]
    fn a_large_cluster_does_not_hold_on_a_guess_that_harms_only_packed_pods() {
        let others = (0..112).map(|index| Server::sound(&format!("a{index}")));
        let dir = project(&others.collect::<Vec<_>>());
        let web = Server { replicas: 4, ..Server::sound("web") }.yaml();
        dir.write("apps/web.yaml", web.replace("readinessProbe: {httpGet: {port: 8080}, periodSeconds: 2}, ", ""));
        dir.write(FACTS, "[pool.workers]\ncount = 8\n");
        let accepted = "errors:shop/web,assumed:keep-alive,assumed:latency";
        let report = dir.run(&format!("run apps --to 1.35 --strategy eks --no-out --accept {accepted}"));
        report.assert_code(3).assert_has("start_up = ");
    }

    #[test]
    fn accepting_or_allowing_the_harm_closes_an_assumption() {
        let dir = sound();
        dir.run(&format!("{RUN} --accept assumed")).assert_code(0).assert_has("HOLDS").assert_has("ASSUMED");
        dir.run(&format!("{RUN} --accept assumed:latency")).assert_code(3).assert_says("1 unknown fact");
        dir.run(&format!("{RUN} --accept assumed:latency,assumed:keep-alive")).assert_code(0);
        dir.run(&format!("{RUN} --accept assumed:keepalive")).assert_code(2);
        dir.run(&format!("{RUN} --max-downtime 5s")).assert_code(0);
        dir.run(&format!("{RUN} --fail-on outage")).assert_code(0).assert_has("UNDECIDED");
        dir.run(&format!("{RUN} --fail-on errors")).assert_code(3);
    }

    #[test]
    fn a_sound_workload_passes_a_baseline_whose_flaws_hid_its_question() {
        let dir = project(&[Server::single("admin")]);
        let gate = format!("{RUN} --baseline known.json");
        dir.run(&format!("{gate} --update-baseline")).assert_code(0);
        dir.write("apps/web.yaml", Server::sound("web").yaml());
        dir.run(&gate).assert_code(0).assert_says("have hidden assumed:keep-alive");
    }

    #[test]
    fn advice_prefers_a_pace_that_fits_at_the_slow_end() {
        let dir = TestDir::with_files(&[("plan.toml", &WINDOW.replace("count = 6", "count = 12"))]);
        dir.run("advise plan.toml --seeds 3").assert_code(0).assert_has("strategy.max_surge");
    }

    #[test]
    fn the_load_balancer_is_asked_for_together_with_the_strategy() {
        let balanced = Server { service_type: "LoadBalancer", sleep: 60, ..Server::sound("web") };
        let dir = project(&[balanced, Server { placement: APART, ..Server::sound("api") }]);
        let run = RUN.replace("--strategy eks ", "");
        let lines = printed(&dir.run(&run).assert_code(3).assert_has("ASSUMED Load balancers"));
        assert!(lines.contains("strategy = ") && lines.contains("load_balancer"), "{lines}");
        dir.write(FACTS, lines);
        dir.run(&run).assert_code(0);
    }

    /// A fix turns a failure into a pass, whose assumptions the baseline could not have.
    #[test]
    fn applying_the_advice_never_fails_the_gate() {
        for index in set_indices(scaled(2, 24)) {
            let flawed = match index % 3 {
                0 => Server { sleep: 0, ..Server::sound("web") },
                1 => Server::single("web"),
                _ => Server { pdb: Some("maxUnavailable: 0"), ..Server::sound("web") },
            };
            let others = (0..index % 2).map(|_| Server { replicas: 2 + index as u32 % 5, ..Server::sound("api") });
            let dir = project(&others.chain([flawed]).collect::<Vec<_>>());
            let strategy = ["eks", "gke", "kubeadm", "aks"][index as usize / 6 % 4];
            let input = format!("--to 1.35 --strategy {strategy} --seeds 4");
            let gate = format!("{input} --no-out --baseline known.json");
            dir.run(&format!("run apps {gate} --update-baseline")).assert_code(0);
            dir.run(&format!("advise apps {input} --apply fixed.toml")).assert_has("CHANGE");
            dir.run(&format!("run fixed.toml {gate}")).assert_code(0);
        }
    }

    /// The related strategy blocks only if two replicas share a node, which the first runs do not show.
    #[test]
    fn a_guess_that_moves_pods_is_tested_on_more_placements_before_a_pass() {
        let dir = sound();
        dir.write(FACTS, "[workload.'*']\nconnections = 'new'\n");
        dir.run("run apps --to 1.35 --seeds 4 --no-out").assert_code(0);
        dir.run("run apps --to 1.35 --seeds 40 --no-out").assert_code(3).assert_says("strategy = \"eks-managed\"");
    }

    #[test]
    fn the_printed_proof_command_has_each_gate_option_once() {
        let command = "prove - --to 1.35 --strategy gke --faults 0 --seeds 8 --bound 0.5 --fail-on errors --out saved";
        let report = TestDir::new().run_with_stdin(command, Server::sound("web").yaml());
        let command = report.stdout.split("\n\n").find(|part| part.contains("rollproof prove")).expect("a next step");
        assert_eq!(command.matches("--fail-on").count(), 1, "{command}");
    }

    #[test]
    fn answering_one_question_lets_no_new_guess_pass_the_gate() {
        let dir = sound();
        let gate = format!("{RUN} --baseline known.json");
        dir.run(&format!("{gate} --update-baseline")).assert_code(0);
        dir.write(FACTS, "[workload.'*']\nconnections = 'new'\n");
        dir.write("apps/all.yaml", with_sleep_program(&Server::sound("web")));
        dir.run(&gate).assert_code(3).assert_has("has_sleep = true");
    }

    #[test]
    fn only_the_keys_are_printed_for_a_table_that_the_file_has() {
        let dir = sound();
        let first = "[workload.'*']\nlatency = '20ms'\n";
        dir.write(FACTS, first);
        let lines = printed(&dir.run(RUN).assert_code(3).assert_says("in [workload.\"*\"]"));
        assert!(lines.contains("connections = ") && !lines.contains("[workload.\"*\"]\n"), "{lines}");
        dir.write(FACTS, format!("{first}{lines}"));
        dir.run(RUN).assert_code(0);
    }

    #[test]
    fn every_format_has_the_open_assumption() {
        let dir = sound();
        let command = RUN.replace("--no-out", "--out out --write markdown,sarif,junit,html -o json");
        let result = dir.run(&command).assert_code(3).json();
        assert!(result["gaps"].as_array().unwrap().iter().any(|gap| gap["id"] == "assumed:keep-alive"), "{result:#}");
        let folder = crate::harness::first_subdirectory(&dir.join("out/imported"));
        for file in ["summary.md", "result.sarif", "junit.xml", "report.html", "report.txt"] {
            assert!(dir.read(folder.join(file)).contains("connections = "), "{file}");
        }
    }

    #[test]
    fn a_guessed_load_balancer_is_no_question_about_the_strategy() {
        let dir = project(&[Server { service_type: "LoadBalancer", sleep: 60, ..Server::sound("web") }]);
        let lines = printed(&dir.run(&RUN.replace("--strategy eks ", "")).assert_code(3));
        assert!(lines.contains("load_balancer.preset") && !lines.contains("strategy"), "{lines}");
    }

    #[test]
    fn the_size_of_an_assumption_leaves_out_accepted_harm() {
        let dir = project(&[Server::sound("web"), Server::single("admin")]);
        let report = dir.run(&format!("{RUN} --accept outage:shop/admin")).assert_code(3);
        report.assert_says("If clients keep connections open, web drops a few requests.");
    }

    #[test]
    fn the_action_is_given_inputs_instead_of_options() {
        let dir = sound();
        let report = output_of(dir.command(RUN).env("ROLLPROOF_IN_ACTION", "1")).assert_code(3);
        assert!(!report.assert_says("give the Action `accept: assumed`").stdout.contains("--accept"));
    }
}
