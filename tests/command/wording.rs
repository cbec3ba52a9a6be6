//! What short reports say about their figures, and what they leave to `--full`.

use crate::common::TestDir;

const CLUSTER: &str = "schema = 1
cluster.version = { from = '1.35.4', to = '1.36.2' }
strategy.name = 'kubeadm'
node_pool = [{ name = 'workers', count = 2 }]
";
const SINGLE_REPLICA: &str = "[app.web]\nreplicas = 1\ntraffic.users = { from = 'pool:workers', rps = 5 }\n";

fn project(plan: &str) -> TestDir {
    TestDir::with_files(&[("plan.toml", plan)])
}

#[test]
fn a_report_about_a_workload_leaves_a_healthy_control_plane_to_the_full_one() {
    let dir = project(&format!("{CLUSTER}{SINGLE_REPLICA}"));
    let short = dir.run("run plan.toml --seed 1 --no-out").assert_code(1).stdout;
    assert!(!short.contains("API outage") && !short.contains("etcd"), "{short}");
    dir.run("run plan.toml --seed 1 --no-out --full").assert_says("longest API outage").assert_says("tolerance 0");
}

#[test]
fn a_pass_states_the_tolerance_of_etcd_but_no_brief_api_outage() {
    let report = project(CLUSTER).run("run plan.toml --seed 1 --no-out").assert_says("etcd failure tolerance 0");
    assert!(!report.stdout.contains("API outage"), "{}", report.stdout);
}

#[test]
fn a_tool_whose_cluster_definition_is_in_the_input_is_not_assumed() {
    let strategy_line = |yaml: &str| {
        let scenario = TestDir::with_files(&[("cluster.yaml", yaml)]).run("import cluster.yaml").assert_code(0).stdout;
        scenario.lines().skip_while(|line| *line != "[strategy]").nth(1).expect("a strategy").to_owned()
    };
    let eksctl = "apiVersion: eksctl.io/v1alpha5\nkind: ClusterConfig\nmetadata: {name: prod, version: '1.35'}\n\
                  managedNodeGroups: [{name: workers, instanceType: m5.large, desiredCapacity: 3}]\n";
    let kind = "apiVersion: kind.x-k8s.io/v1alpha4\nkind: Cluster\nnodes: [{role: control-plane}, {role: worker}]\n";
    assert!(!strategy_line(eksctl).contains("assumed"));
    assert!(strategy_line(kind).contains("assumed"));
}

#[cfg(feature = "slow")]
mod slow {
    use super::{CLUSTER, project};
    use crate::common::files_under;

    const PROVE: &str = "prove plan.toml --kinds etcd-member-stop --bound 0.2";

    #[test]
    fn a_flaw_and_an_api_outage_name_the_fault_and_its_length() {
        let dir = project(CLUSTER);
        let report = dir.run(&format!("{PROVE} --write html")).assert_code(1).assert_says("Worst case: etcd-member");
        report.assert_says("for an assumed 30 s while").assert_says("with etcd-member-stop for an assumed 30 s;");
        let files = files_under(&dir.join("output"));
        let page = files.iter().find(|file| file.extension().is_some_and(|it| it == "html")).expect("a page");
        assert!(dir.read(page).contains("with etcd-member-stop for an assumed 30 s;"));
    }

    #[test]
    fn an_outage_of_a_managed_control_plane_is_called_an_assumption() {
        let report = project(CLUSTER).run(&format!("{PROVE} --strategy gke-surge")).assert_code(0);
        report.assert_says("without an upgrade.").assert_says("provider's control plane are assumptions");
    }

    #[test]
    fn requests_that_fail_in_a_proof_that_holds_name_their_fault() {
        let report = project(CLUSTER).run("prove fault-tolerant --kinds pod-crash --bound 0.5").assert_code(0);
        report.assert_says("requests: ").assert_says(" with pod-crash; ").assert_says(" without an upgrade.");
    }

    #[test]
    fn a_page_says_that_nothing_needs_to_change_only_without_accepted_harm() {
        for (options, is_clean) in [("--set cluster.control_plane.replicas=5", true), ("--max-chance 0.5", false)] {
            let dir = project(CLUSTER);
            dir.run(&format!("{PROVE} --write html {options}")).assert_code(0);
            let files = files_under(&dir.join("output"));
            let page = files.iter().find(|file| file.extension().is_some_and(|it| it == "html")).expect("a page");
            assert_eq!(dir.read(page).contains("Nothing needs to change for the tested faults: etcd-member"), is_clean);
        }
    }

    #[test]
    fn a_flaw_of_two_faults_gets_no_step_that_covers_only_one() {
        let five = "--set cluster.control_plane.replicas=5 --faults 2";
        let report = project(CLUSTER).run(&format!("{PROVE} {five}")).assert_code(1).assert_says("rollproof rare");
        let text = report.text();
        assert!(!text.contains("--max-chance") && !text.contains("advise"), "{text}");
    }

    #[test]
    fn a_proof_names_the_faults_that_the_scenario_has_itself() {
        let fault = "[[fault]]\nkind = 'kubelet-restart'\ntarget = 'workers-1'\nat = '1m'\n";
        project(&format!("{CLUSTER}{fault}"))
            .run(PROVE)
            .assert_says("Every run also has the scenario's own kubelet-restart");
    }
}
