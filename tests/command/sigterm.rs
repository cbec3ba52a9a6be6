//! Tests which SIGTERM behaviour the import assumes for a container, and how each behaviour affects requests.

use rollproof::internals::OnSigterm::{CloseIdle, Drain, Exit, Ignore};
use rollproof::internals::import::import;
use rollproof::internals::{InputFiles, OnSigterm};
use rollproof::{ImportOptions, Scenario};

use crate::common::{self, parse};

/// The SIGTERM behaviour that the import assumes for a pod spec with these fields, behind a Service.
fn assumed_sigterm_behaviour(pod: &str) -> OnSigterm {
    behaviour_with("uid: from-a-cluster", pod)
}

fn behaviour_with(metadata: &str, pod: &str) -> OnSigterm {
    behaviour_under(&ImportOptions::default(), metadata, pod)
}

fn behaviour_under(options: &ImportOptions, metadata: &str, pod: &str) -> OnSigterm {
    let text = format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, {metadata}}},\n\
         spec: {{selector: {{matchLabels: {{a: b}}}},\n\
         template: {{metadata: {{labels: {{a: b}}}}, spec: {{{pod}}}}}}}}}\n---\n\
         {{apiVersion: v1, kind: Service, metadata: {{name: web}},\n\
         spec: {{selector: {{a: b}}, ports: [{{port: 80}}]}}}}\n"
    );
    let files = InputFiles::of_text("web.yaml", &text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    let imported = import(&files, options).expect("the import succeeds");
    let scenario = parse("web", &imported.scenario, &[]);
    scenario.spec().apps.iter().next().expect("one workload").on_sigterm
}

#[test]
fn a_stop_signal_counts_only_if_an_api_server_kept_it() {
    let pod = "containers: [{name: web, image: shop/web, command: [nginx], lifecycle: {stopSignal: SIGQUIT}}]";
    assert_eq!([behaviour_with("", pod), behaviour_with("uid: a", pod)], [Exit, CloseIdle]);
    let from_1_38 = ImportOptions { to: Some("1.39".to_owned()), ..ImportOptions::default() };
    assert_eq!(behaviour_under(&from_1_38, "", pod), CloseIdle);
}

#[test]
fn command_image_and_stop_signal_decide_the_assumed_sigterm_behaviour() {
    for (container, expected) in [
        ("image: shop/web", Exit),
        ("image: 'nginx:1.27'", CloseIdle),
        ("image: nginx, lifecycle: {stopSignal: SIGTERM}", Exit),
        ("image: shop/web, command: [nginx]", Exit),
        ("image: shop/web, command: [nginx], lifecycle: {stopSignal: SIGQUIT}", CloseIdle),
        ("image: nginx, command: [sh, -c, \"echo starting && nginx -g 'daemon off;'\"]", Ignore),
        ("image: nginx, command: [sh, -c, \"echo starting && exec nginx -g 'daemon off;'\"]", CloseIdle),
        ("image: 'nginx:alpine', command: [sh, -c, \"nginx -g 'daemon off;'\"]", CloseIdle),
        ("image: app, command: [/bin/sh, -ec], args: ['./migrate; ./server']", Ignore),
        ("image: app, command: [sh, -c, 'check && exec uvicorn app; ./server; echo bye']", Exit),
        ("image: app, command: [bash, -c, ./server]", Exit),
        ("image: app, command: [bash, -c, './server | tee log']", Ignore),
        ("image: app, command: [sh, -c, 'trap \"kill $!\" TERM; ./server & wait']", Exit),
        ("image: app, command: [sh, entrypoint.sh]", Exit),
        ("image: app, command: [node, server.js]", CloseIdle),
        ("image: app, command: [/sbin/tini, -g, --, node, server.js]", Exit),
        ("image: app, command: [dumb-init, sh, -c, 'uvicorn app:app']", Exit),
        ("image: app, command: [npm, start]", Exit),
        ("image: app, command: [gunicorn, -w, '4', 'app:app']", Drain),
        ("image: app, command: [gunicorn, -c, gunicorn.py, 'app:app']", CloseIdle),
        ("image: app, command: [gunicorn, --threads=8, 'app:app']", Drain),
        ("image: app, command: [gunicorn, -kgevent, 'app:app']", CloseIdle),
        ("image: app, command: [gunicorn], env: [{name: GUNICORN_CMD_ARGS, value: '-k gevent'}]", CloseIdle),
        ("image: app, command: [gunicorn], env: [{name: GUNICORN_CMD_ARGS, value: '--access-logfile -'}]", Drain),
        ("image: app, command: [gunicorn, --threads, '8', -k, gevent]", CloseIdle),
        ("image: app, command: [dumb-init, python3, -m, uvicorn, 'app:app']", CloseIdle),
        ("image: app, command: [uvicorn], lifecycle: {stopSignal: SIGKILL}", Exit),
    ] {
        assert_eq!(
            assumed_sigterm_behaviour(&format!("containers: [{{name: web, {container}}}]")),
            expected,
            "{container}"
        );
    }
    let node = "{name: web, image: app, command: [node, server.js]}";
    assert_eq!(assumed_sigterm_behaviour(&format!("shareProcessNamespace: true, containers: [{node}]")), Exit);
    // The workload's own setting describes the application, and not the proxy in front of it.
    let app = "{name: web, image: app, command: [npm, start]}";
    assert_eq!(assumed_sigterm_behaviour(&format!("containers: [{app}, {{name: proxy, image: nginx}}]")), Exit);
}

/// A kubeadm upgrade scenario whose workload has three replicas, a PodDisruptionBudget and the given extra TOML.
fn upgrade_scenario(workload_toml: &str) -> Scenario {
    let text = format!(
        "schema = 1\ncluster.version = {{ from = \"1.33\", to = \"1.34\" }}\ncluster.control_plane.replicas = 3\n\
         strategy.name = \"kubeadm\"\nnode_pool = [{{ name = \"workers\", count = 3 }}, \
         {{ name = \"clients\", count = 1, upgrade = false, runs_apps = false }}]\n\
         [app.web]\nreplicas = 3\npdb.max_unavailable = 1\nreadiness.period = \"2s\"\n\
         traffic.users.from = \"pool:clients\"\ntraffic.users.rps = 20\n{workload_toml}"
    );
    parse("upgrade", &text, &[])
}

fn secs_at_risk_of_request_loss(scenario: &Scenario, seed: u64) -> f64 {
    common::run(scenario, seed).requests.by_app["web"].exposed_s
}

#[test]
fn a_draining_server_does_not_wait_for_the_spare_connections_of_a_pool() {
    let clients = "pre_stop = \"10s\"\ntraffic.users.connections = \"kept-alive\"\n\
                   traffic.users.pool = \"last-used\"\ntraffic.users.idempotent = false";
    let [drain, close_idle] =
        ["drain", "close-idle"].map(|it| upgrade_scenario(&format!("on_sigterm = \"{it}\"\n{clients}")));
    for seed in 1..=8 {
        assert_eq!(secs_at_risk_of_request_loss(&drain, seed), 0.0, "seed {seed}");
    }
    assert!(secs_at_risk_of_request_loss(&close_idle, 1) > 0.0);
}

#[test]
fn a_sidecar_ends_the_requests_of_a_server_that_ignores_sigterm() {
    assert_eq!(secs_at_risk_of_request_loss(&upgrade_scenario("on_sigterm = \"ignore\""), 1), 0.0);
    assert!(secs_at_risk_of_request_loss(&upgrade_scenario("on_sigterm = \"ignore\"\nsidecar = {}"), 1) > 0.0);
}
