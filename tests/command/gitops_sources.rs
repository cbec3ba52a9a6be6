//! `--source` and `--destination`, with scripts standing in for helm and kustomize.
#![cfg(unix)]

use std::fs;

use rollproof::{ImportOptions, Scenario};

use crate::common::TestDir;
use crate::gitops::{
    GIT_REPOSITORY, URL, application, checkout, checkout_with_release, helm_release, import, kustomization, run,
    source, workload,
};

/// The first `--source` that the command prints, with its value.
fn printed_option(dir: &TestDir, arguments: &str) -> String {
    let text = run(dir, &format!("import {arguments}")).text();
    let mut words = text.split_whitespace().skip_while(|word| *word != "--source");
    let value = words.nth(1).unwrap_or_else(|| panic!("no option in {text}"));
    format!("--source {}", value.trim_end_matches(';').trim_matches(['\'', '"']))
}

/// The Deployments once the option that the command prints, `expected`, is added.
fn with_printed_option(dir: &TestDir, arguments: &str, expected: &str) -> Vec<String> {
    let option = printed_option(dir, arguments);
    assert_eq!(option, format!("--source {expected}"));
    let (names, gaps) = import(dir, &format!("{arguments} {option}"));
    assert_eq!(gaps, "", "{option}");
    names
}

fn fleet() -> TestDir {
    let dir = checkout();
    dir.write("live/api.yaml", workload("api"));
    let canary = application("a", "path: plain").replace("in-cluster", "canary");
    dir.write("apps/all.yaml", canary + &application("b", "path: live").replace("in-cluster", "prod-eu"));
    dir.write("root.yaml", application("root", "path: apps"));
    dir
}

#[test]
fn several_destinations_are_listed_and_one_is_chosen_also_through_an_app_of_apps() {
    let dir = fleet();
    for arguments in ["apps", "root.yaml", "apps plain live"] {
        let failed = run(&dir, &format!("import {arguments} --render")).assert_code(2);
        failed.assert_has("  --destination canary\n").assert_has("  --destination prod-eu");
        let chosen = import(&dir, &format!("{arguments} --render --destination prod-eu"));
        assert_eq!(chosen, (vec!["b/api".to_owned()], String::new()), "{arguments}");
    }
    run(&dir, "import apps --render --destination prod").assert_error(2, "--destination prod-eu");
    run(&dir, "import apps --destination prod-eu").assert_error(2, "add --render");
}

#[test]
fn the_report_names_the_destination_and_its_commands_keep_the_options() {
    let dir = fleet();
    let options = format!("--render --source {URL}=. --destination prod-eu");
    let output = run(&dir, &format!("run apps {options} --seed 1 --no-out")).assert_code(1);
    dir.write("clusters/prod/apps.yaml", application("a", "path: plain"));
    run(&dir, "run clusters/prod/apps.yaml --render --seed 1 --no-out").assert_stdout_has("clusters/prod/apps: ");
    let output = output.assert_stdout_has("apps for prod-eu").assert_stdout_has(&format!("--source {URL}=. "));
    output.assert_stdout_has("--destination prod-eu");
}

#[test]
fn an_unread_application_counts_for_its_own_destination_only() {
    let dir = fleet();
    dir.write("apps/more.yaml", application("c", "path: gone").replace("in-cluster", "edge"));
    run(&dir, "import apps --render").assert_error(2, "--destination edge");
    assert_eq!(import(&dir, "apps --render --destination canary").1, "");
    dir.write("apps/more.yaml", application("c", "path: gone"));
    assert!(import(&dir, "apps --render --destination canary").1.contains("unrendered:default/c:Application"));
}

#[test]
fn a_release_is_installed_in_the_cluster_that_it_is_deployed_to() {
    let dir = fleet();
    dir.write("plain/release.yaml", helm_release("cart", "{}"));
    assert_eq!(import(&dir, "apps --render --destination prod-eu").1, "");
    assert!(import(&dir, "apps --render --destination canary").1.contains("unrendered:shop/cart:HelmRelease"));
}

#[test]
fn an_excluded_application_is_not_followed_but_its_namespace_does_not_exclude_it() {
    let dir = fleet();
    for arguments in ["apps", "root.yaml", "apps plain"] {
        let rest = import(&dir, &format!("{arguments} --render --exclude */a"));
        assert_eq!(rest, (vec!["b/api".to_owned()], String::new()), "{arguments}");
    }
    assert!(!import(&dir, "apps plain --exclude default/a").1.contains("default/a:"));
    assert_eq!(import(&dir, "apps --render --exclude default --destination canary").0, ["a/web"]);
}

#[test]
fn another_revision_is_read_only_if_it_is_stated_or_checked_out() {
    let dir = checkout();
    dir.write(".git/HEAD", "ref: refs/heads/feature\n");
    dir.write("app.yaml", application("a", "path: plain, targetRevision: release/1"));
    assert_eq!(with_printed_option(&dir, "app.yaml --render", &format!("{URL}@release/1=.")), ["a/web"]);
    for other in ["@staging", ""] {
        run(&dir, &format!("import app.yaml --render --source {URL}{other}=.")).assert_error(2, "@release/1=.");
    }
    let commit = "1234567890abcdef1234567890abcdef12345678";
    dir.write(".git/HEAD", commit);
    dir.write(".git/packed-refs", format!("{} refs/tags/v1\n^{commit}\n{0} refs/tags/v2\n", "0".repeat(40)));
    for (revision, code) in [("v1", 0), ("1234567", 0), ("v2", 2)] {
        dir.write("app.yaml", application("a", &format!("path: plain, targetRevision: '{revision}'")));
        run(&dir, "import app.yaml --render").assert_code(code);
    }
}

#[test]
fn a_chart_and_its_values_can_be_in_two_repositories() {
    let dir = checkout();
    dir.write("second/web/Chart.yaml", "name: chart\n");
    let chart =
        "{repoURL: 'https://me:hunter2@example.com/second', path: web, helm: {valueFiles: [$own/chart/prod.yaml]}}";
    let single = application("a", "");
    let start = single.split_once("source:").unwrap().0;
    dir.write("app.yaml", format!("{start}sources: [{chart}, {{repoURL: '{URL}', ref: own}}]\n"));
    assert_eq!(printed_option(&dir, "app.yaml --render"), "--source https://example.com/second=../second");
    assert_eq!(import(&dir, "app.yaml --render --source git@example.com:second.git=second").0, ["a/cart"]);
    assert!(dir.read("calls").contains("./second/web --namespace=a --values=./chart/prod.yaml"));
    fs::remove_dir_all(dir.join(".git")).unwrap();
    assert_eq!(printed_option(&dir, "app.yaml --render"), "--source https://example.com/second=../second");
}

#[test]
fn a_source_that_may_be_the_checkout_is_not_guessed() {
    let dir = checkout();
    dir.write("k8s/apps/api.yaml", workload("api"));
    let flux = |kind: &str, path: &str| kustomization("a", &format!("path: {path}")).replace("GitRepository", kind);
    let artifact = source("OCIRepository", "url: 'oci://example.com/manifests', ref: {tag: latest}");
    let tagged = GIT_REPOSITORY.replace("branch: main", "tag: v1");
    for (objects, name, option) in [
        (flux("GitRepository", "./plain"), "/web", "GitRepository/own=."),
        (flux("OCIRepository", "apps") + &artifact, "/api", "oci://example.com/manifests@latest=k8s"),
        (tagged + &flux("GitRepository", "plain"), "/web", "ssh://example.com:22/shop/deploy@v1=."),
        (application("a", "path: plain").replace("/shop/", "/fork/"), "a/web", "https://example.com/fork/deploy=."),
    ] {
        dir.write("k8s/prod/all.yaml", &objects);
        assert_eq!(with_printed_option(&dir, "k8s/prod --render", option), [name]);
    }
}

#[test]
fn a_published_chart_is_read_from_the_checkout_once_that_is_stated() {
    let dir = checkout_with_release();
    for (version, option) in [("1.2.3", "chart=chart"), ("0.0.0", "chart@1.2.3=chart")] {
        dir.write("chart/Chart.yaml", format!("name: chart\nversion: {version}\n"));
        let option = format!("https://charts.example.com/{option}");
        assert_eq!(with_printed_option(&dir, "apps --render", &option), ["shop/cart"]);
    }
    run(&dir, "import apps --render --source https://charts.example.com=.").assert_error(2, "chart@1.2.3=chart");
    assert_eq!(import(&dir, "apps --render --source https://charts.example.com@1.2.3=.").0, ["shop/cart"]);
}

#[test]
fn a_source_without_effect_is_an_error() {
    let dir = checkout();
    dir.write("app.yaml", application("a", "path: plain"));
    for (option, error) in [
        ("--render --source https://example.com/other=.".to_owned(), "E0304"),
        (format!("--render --source {URL}=gone"), "`gone` is not a directory"),
        (format!("--source {URL}=."), "add --render"),
        (format!("--render --source {URL}"), "REPOSITORY=DIRECTORY"),
    ] {
        run(&dir, &format!("import app.yaml {option}")).assert_error(2, error);
    }
}

#[test]
fn the_library_takes_sources_and_a_destination() {
    let dir = fleet();
    dir.write("apps/all.yaml", dir.read("apps/all.yaml").replace("shop/deploy", "shop/other"));
    let sources = vec![format!("https://example.com/shop/other={}", dir.path().display()).parse().unwrap()];
    let mut options = ImportOptions { render: true, sources, ..ImportOptions::default() };
    let load = |options: &ImportOptions| Scenario::from_manifests(&[dir.join("apps")], options);
    assert!(load(&options).unwrap_err().to_string().contains("prod-eu"));
    options.destination = Some("prod-eu".to_owned());
    let outcome = load(&options).unwrap().run(1).unwrap();
    assert!(outcome.findings.iter().any(|finding| finding.id.ends_with("b/api")), "{:?}", outcome.findings);
}

#[test]
fn a_cluster_that_may_have_a_name_and_an_address_can_be_chosen_by_both() {
    let dir = fleet();
    dir.write("apps/all.yaml", dir.read("apps/all.yaml").replace("name: canary", "server: 'https://eu.example.com/'"));
    let both = "--destination prod-eu,https://eu.example.com";
    run(&dir, "import apps --render --destination prod-eu").assert_code(0).assert_says(both);
    assert_eq!(import(&dir, &format!("apps --render {both}")).0, ["a/web", "b/api"]);
}
