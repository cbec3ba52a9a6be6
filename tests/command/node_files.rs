//! Tests the files of a control-plane node: etcd's manifest, the certificates, snapshots and the package source.

use crate::common::{TestDir, assert_contains};
use crate::harness::CommandOutput;

const CLUSTER: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.35.4" }
cluster.control_plane.replicas = 1
node_pool = [{ name = "workers", count = 1 }]
strategy.name = "kubeadm"
objective.quorum_breaks = 3
"#;
const MANIFEST: &str = "/etc/kubernetes/manifests/etcd.yaml";
const SOURCE: &str = "/etc/apt/sources.list.d/kubernetes.list";

fn cluster() -> TestDir {
    let dir = TestDir::new();
    dir.write("cluster.toml", CLUSTER);
    dir
}

fn run(commands: &str) -> CommandOutput {
    let dir = cluster();
    dir.write("steps.sh", format!("ssh master-1\n{commands}\nexit\n"));
    dir.run("run cluster.toml --runbook steps.sh --seed 1 --no-out -o json")
}

/// The exit code and the output of the last command that ran.
fn last(commands: &str) -> (u64, String) {
    let result = run(commands).json();
    let command = result["upgrade"]["commands"].as_array().and_then(|all| all.last()).expect("a command");
    (command["exit_code"].as_u64().expect("it returns"), command["output"].as_str().unwrap_or_default().to_owned())
}

fn save(ca: &str, cert: &str, key: &str) -> String {
    format!("cd /etc/kubernetes/pki\netcdctl snapshot save /opt/a.db --cacert {ca} --cert {cert} --key {key}")
}

#[test]
fn etcd_accepts_only_the_certificates_of_its_own_authority() {
    for (ca, cert, key, code) in [
        ("etcd/ca.crt", "etcd/server.crt", "etcd/server.key", 0),
        ("etcd/ca.crt", "apiserver-etcd-client.crt", "apiserver-etcd-client.key", 0),
        ("ca.crt", "etcd/server.crt", "etcd/server.key", 1),
        ("etcd/ca.crt", "apiserver.crt", "apiserver.key", 1),
        ("etcd/ca.crt", "etcd/server.crt", "etcd/peer.key", 128),
        ("etcd/ca.pem", "etcd/server.crt", "etcd/server.key", 128),
    ] {
        assert_eq!(last(&save(ca, cert, key)).0, code, "{ca} {cert} {key}");
    }
}

#[test]
fn missing_certificates_and_a_removed_subcommand_only_warn() {
    let (code, output) = last("etcdctl snapshot save a.db");
    assert_eq!(code, 0);
    assert_contains(&output, "--cacert");
    assert_contains(&last("etcdctl snapshot save a.db\netcdctl snapshot status a.db").1, "etcdutl");
}

#[test]
fn a_snapshot_exists_only_at_its_path() {
    let saved = "cd /opt\netcdctl snapshot save a.db\ncd /tmp\n";
    assert_eq!(last(&format!("{saved}ls /opt")), (0, "a.db\n".to_owned()));
    assert_eq!(last(&format!("{saved}etcdutl snapshot status /opt/a.db")).0, 0);
    assert_eq!(last(&format!("{saved}etcdutl snapshot status a.db")).0, 1);
    assert_eq!(last(&format!("{saved}ls /tmp/a.db")).0, 2);
    assert_eq!(last(&format!("{saved}cp {MANIFEST} ~\ncp /opt/a.db .\netcdutl snapshot status a.db")).0, 0);
}

#[test]
fn a_restore_holds_only_if_the_manifest_leads_to_its_directory() {
    let restore = "etcdctl snapshot save a.db\netcdutl snapshot restore a.db --data-dir /var/lib/new";
    for (edit, code) in [
        ("sed -i 's#path: /var/lib/etcd#path: /var/lib/new#'", 0),
        ("sed -i 's#/var/lib/etcd#/var/lib/new#'", 0),
        ("vi", 0),
        ("sed -i 's#/var/lib/etcd#/var/lib/other#'", 1),
        ("sed -i 's#dir=/var/lib/etcd#dir=/var/lib/new#'", 1),
        ("sed -i 's#no such text#/var/lib/new#'", 1),
        ("sed -i 's#2379#2479#'", 3),
    ] {
        let output = run(&format!("{restore}\n{edit} {MANIFEST}\nsleep 3m"));
        assert_eq!(output.code, Some(code), "{edit}: {}", output.json()["findings"]);
    }
}

#[test]
fn the_manifest_shows_an_edit() {
    let edit = format!("mv {MANIFEST} /tmp/\nsed -i 's#path: /var/lib/etcd#path: /new#' /tmp/etcd.yaml");
    assert_eq!(last(&format!("{edit}\ngrep /new /tmp/etcd.yaml")), (0, "      path: /new\n".to_owned()));
    assert_eq!(last(&format!("{edit}\ncat {MANIFEST}")).0, 2);
}

#[test]
fn packages_come_from_the_source_once_the_runbook_edits_it() {
    let install = "apt-get install -y kubeadm='1.36.2-*'";
    for (before, is_found) in [
        (String::new(), true),
        (format!("sed -i s/v1.35/v1.36/ {SOURCE}\napt-get update"), true),
        (format!("sed -i s/v1.35/v1.36/ {SOURCE}"), false),
        (format!("sed -i s/v1.35/v1.37/ {SOURCE}\napt-get update"), false),
        (format!("sed -i s/v1.35/v1.36.2/ {SOURCE}\napt-get update"), false),
    ] {
        assert_eq!(last(&format!("{before}\n{install}")).0 == 0, is_found, "{before}");
    }
}

#[test]
fn another_file_is_not_simulated() {
    run("cat /etc/hosts").assert_code(3);
}

#[test]
fn a_snapshot_from_before_a_drain_is_blamed_for_the_pods_that_it_lacks() {
    let dir = cluster();
    let commands = "ssh master-1 etcdctl snapshot save a.db\nkubectl drain workers-1\nkubectl uncordon workers-1\n\
                    sleep 1m\nkubectl drain workers-2\nkubectl uncordon workers-2\nsleep 1m\n\
                    ssh master-1 etcdutl snapshot restore a.db\nsleep 3m\n";
    dir.write("steps.sh", commands);
    let web = "--set node_pool.workers.count=2 --set app.web={replicas=2,spread='hosts',pdb.max_unavailable=1}";
    let result = dir.run(&format!("run cluster.toml --runbook steps.sh {web} --seed 1 --no-out -o json")).json();
    assert_eq!(result["findings"][0]["cause"], "stale-snapshot", "{}", result["findings"]);
}
