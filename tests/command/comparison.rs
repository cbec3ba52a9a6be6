//! Tests that `compare` shows what decided, in every format.

use std::fs;

use crate::common::servers::{Server, manifests};
use crate::common::{TestDir, assert_contains};
use crate::harness::{collapse_whitespace, first_subdirectory};

const PLAN: &str = "schema = 1
cluster.version = { from = '1.35.4', to = '1.36.2' }
strategy.name = 'gke-surge'
node_pool = [
  { name = 'workers', count = 3 },
  { name = 'clients', count = 1, upgrade = false, runs_apps = false },
]
[app.web]
replicas = 2
pre_stop = '10s'
readiness.period = '5s'
";
const PDB: &str = "pdb.max_unavailable = 1\n";

fn plan(more: &str) -> TestDir {
    TestDir::with_files(&[("plan.toml", &format!("{PLAN}{more}"))])
}

/// The terminal report, the Markdown summary and the HTML page.
fn reports(dir: &TestDir, options: &str) -> [String; 3] {
    let screen = dir.run(&format!("compare plan.toml --out out --write html,markdown {options}")).stdout;
    let folder = first_subdirectory(&first_subdirectory(&dir.join("out")));
    let read = |name: &str| fs::read_to_string(folder.join(name)).expect("the report was written");
    [screen, read("summary.md"), read("report.html")].map(|report| collapse_whitespace(&report))
}

#[test]
fn reports_name_a_variant_in_words_and_json_by_its_key() {
    let dir = plan(PDB);
    for report in reports(&dir, "--strategy none --vary app.web.replicas=2,3 --seeds 1") {
        assert_contains(&report, "3 web replicas");
    }
    let folder = first_subdirectory(&first_subdirectory(&dir.join("out")));
    assert_contains(&dir.read(folder.join("result.json")), "\"app.web.replicas=3\"");
}

#[test]
fn runbooks_that_install_nothing_are_not_blamed_for_an_assumed_target() {
    let manifest = manifests(&[Server::sound("web")]);
    let dir = TestDir::with_files(&[("web.yaml", &manifest), ("a.sh", "sleep 1"), ("b.sh", "sleep 2")]);
    let result = dir.run("compare web.yaml --runbook a.sh --runbook b.sh --from 1.34 --seeds 1 -o json").json();
    assert_eq!([&result["rows"][0]["refuted"], &result["rows"][1]["refuted"]], [0, 0]);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn with_one_fault_a_losing_variant_has_its_flaw_and_the_columns_of_a_proof() {
        let plan = "schema = 1\ncluster.version = { from = '1.35.4', to = '1.36.2' }\nstrategy.name = 'kubeadm'\n\
                    node_pool = [{ name = 'workers', count = 2 }]\n";
        let options =
            "--vary cluster.control_plane.replicas=3,5 --faults 1 --kinds etcd-member-stop --bound 0.2 --seeds 6";
        for report in reports(&TestDir::with_files(&[("plan.toml", plan)]), options) {
            assert_contains(&report, "5 control-plane nodes is the best");
            assert_contains(&report, "etcd loses quorum for up to");
            assert_contains(&report, "quorum lost");
        }
    }

    #[test]
    fn a_flaw_that_both_variants_have_hides_no_flaw_of_one() {
        let dir = plan(&format!("{PDB}on_sigterm = 'drain'\ntraffic.users = {{ from = 'pool:clients', rps = 10 }}\n"));
        let variants = "--strategy kubeadm --set app.web.replicas=3 --vary cluster.control_plane.replicas=3,5";
        let [screen, ..] =
            reports(&dir, &format!("{variants} --faults 1 --kinds etcd-member-stop --bound 0.1 --seeds 6"));
        assert_contains(&screen, "5 control-plane nodes is the best of 2 variants");
    }

    #[test]
    fn a_finding_of_every_variant_has_the_cause_and_the_tested_fix_of_run() {
        let dir = plan("pdb.min_available = 2\n[limits]\nhorizon = '3h'\n");
        let single = dir.run("run plan.toml --no-out -o json").json();
        let finding = &single["findings"][0];
        assert_eq!(finding["fix_status"], "tested");
        let [screen, ..] = reports(&dir, "--vary strategy.max_surge=1,2 --seeds 1");
        for key in ["explanation", "fix"] {
            assert_contains(&screen, finding[key].as_str().expect("a text"));
        }
    }

    #[test]
    fn a_ranking_says_if_the_requested_faults_were_not_injected() {
        let dir = plan("pdb.min_available = 2\n[limits]\nhorizon = '3h'\n");
        for report in reports(&dir, "--vary strategy.max_surge=1,2 --seeds 1 --faults 1") {
            assert_contains(&report, "No fault was injected");
        }
    }

    #[test]
    fn a_row_that_only_its_worst_downtime_refutes_shows_both_figures() {
        let dir = plan("start_up = '30s'\ntraffic.users = { from = 'pool:clients', rps = 10 }\n");
        let options = "--seeds 1 --vary app.web.pdb.max_unavailable=1,2 --max-downtime 5s";
        for report in reports(&dir, options) {
            assert_contains(&report, "0s, worst ");
        }
        let single =
            dir.run("compare plan.toml --seeds 1 --out out --set app.web.replicas=1 --vary strategy.max_surge=1,2");
        assert!(!single.stdout.contains("s, worst "), "the usual downtime refutes: {}", single.stdout);
    }

    #[test]
    fn work_after_the_window_closes_is_an_overrun_and_not_one_window() {
        let dir = plan(PDB);
        let input = "--strategy gke-blue-green --set strategy.maintenance_window_duration=4h";
        let run = format!("run plan.toml --seed 1 --no-out {input}");
        assert!(!dir.run(&run).stdout.contains("overrun"));
        let late = format!("{run} --set strategy.node_pool_soak_duration=6h");
        dir.run(&late).assert_code(0).assert_says("overrun: the upgrade runs 2 h");
        let upgrade = &dir.run(&format!("{late} -o json")).json()["upgrade"];
        let beyond = 60.0 + upgrade["seconds"].as_f64().unwrap() - 4.0 * 3600.0;
        assert!((upgrade["window_overrun_s"].as_f64().unwrap() - beyond).abs() < 1.0, "{upgrade}");
        for report in reports(&dir, &format!("--seeds 1 {input} --vary strategy.node_pool_soak_duration=6h,7h")) {
            assert_contains(&report, "past its maintenance window");
            assert_contains(&report, "m over");
            assert!(!report.contains("1 maintenance window") && !report.contains("indows 1"), "{report}");
        }
    }

    #[test]
    fn an_undecided_variant_gives_its_reason_and_is_not_called_failed() {
        for report in reports(&plan(PDB), "--seeds 1 --set rollback.at=1s --vary strategy.max_surge=1,2") {
            assert_contains(&report, "no winner among 2 variants: 2 are undecided");
            assert_contains(&report, "are undecided: the rollback began before any worker had the new image");
            assert!(!report.contains("meets the objectives"), "{report}");
        }
    }

    #[test]
    fn a_comparison_of_rollbacks_states_their_premise() {
        let dir = plan(&format!("{PDB}traffic.users = {{ from = 'pool:clients', rps = 10 }}\n"));
        let rollback = "--set rollback.after=2m --set rollback.error_rate=5% --set objective.max_lost=any";
        for report in reports(&dir, &format!("--seeds 1 {rollback} --vary strategy.max_surge=1,2")) {
            assert_contains(&report, "pods on new nodes fail 5% of requests, and the rollback begins 2 min after");
        }
    }

    #[test]
    fn an_undecided_variant_is_not_called_tied() {
        let report = plan(PDB).run("compare plan.toml --seeds 1 --out out --vary limits.horizon=5m,6h").assert_code(3);
        let report =
            report.assert_says("2 variants: 1 is undecided").assert_says("horizon 5m is undecided: a run reached");
        assert!(!report.stdout.contains("tied") && !report.stdout.contains("More seeds"), "{}", report.stdout);
    }

    #[test]
    fn the_winner_has_its_drawback_in_capacity() {
        let options = "--set app.web.replicas=6 --set app.web.start_up=1m --set strategy.max_surge=3 --seeds 6";
        for report in reports(&plan(PDB), &format!("{options} --vary app.web.pdb.max_unavailable=1,4")) {
            assert_contains(&report, "of web is Ready, against 83% with web PDB max unavailable 1");
        }
    }

    #[test]
    fn an_error_names_the_variant_that_cannot_start() {
        let variants =
            "[[variant]]\nname = 'small'\n[[variant]]\nname = 'huge'\napp.web = { replicas = 9, cpu = '1500m' }\n";
        plan(variants).run("compare plan.toml --seeds 1").assert_code(2).assert_says("variant `huge`");
    }
}
