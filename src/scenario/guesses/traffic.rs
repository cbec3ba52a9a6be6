//! Guesses about clients, and about how servers answer them.

use super::edit::Edit;
use super::row::Clause::Text;
use super::row::{Choices, Dependence, Fact, Guess, Harm, Offer, Question, Worse, guesses, offer_times};
use super::subject::Subject;
use super::workloads::REACTIONS;
use crate::world::spec::network::CONTROLLER_TAKEOVER;
use crate::world::spec::operators::worst_case;

/// The factor by which the real request rate may plausibly exceed the assumed one. An estimate.
const RATE_FACTOR: i64 = 10;
/// The latencies that the question offers: of a typical API, and of a slow one. Estimates, of which one request in a
/// million takes as long as the worse value.
const LATENCIES: &[&str] =
    &["{ lognormal = { median = \"20ms\", p99 = \"200ms\" } }", "{ lognormal = { median = \"500ms\", p99 = \"2s\" } }"];

guesses! {
    KeepAlive "keep-alive" {
        subject: Subject::Clients,
        keys: &["connections", "idempotent"],
        worse: Worse::Edited(|edit| {
            edit.set_flag("idempotent", false);
            edit.set_text("connections", "kept-alive")
        }),
        dependent: Some(Guess::CloseNotice),
        premise: Some((1, "new connections")),
        about: "whether clients reuse connections and can safely resend requests",
        claim: "Each request opens a new connection",
        statement: |it| format!("Clients of {} open a new connection for each request", it.names),
        condition: Text("If clients keep connections open"),
        options: &["connections=new|keep-alive"],
        is_habit: true,
        meets_habits: true,
        choices: Choices::Of(&["\"keep-alive\"", "\"new\""]),
        question: "Do clients keep their connections open?",
        help: "Browsers, proxies, gRPC and most HTTP libraries keep them alive, unless the server turns that \
            off.",
        details: "Answer `\"new\"` only if every client connects for each request, as `curl` in a script or PHP \
            without persistent connections does. On a pod, `ss -tn state established` shows the same client ports \
            for minutes if they are kept. If clients can resend every request, also state `idempotent = true`.",
    }
    Latency "latency" {
        keys: &["latency"],
        // An estimate, just above the slowest requests of the traffic suite.
        worse: Worse::Text("10s"),
        premise: Some((2, "short requests")),
        about: "how long a workload takes to answer a request",
        claim: "Requests take milliseconds",
        statement: |it| format!("Requests to {} take milliseconds", it.names),
        condition: Text("If they take 10 s"),
        options: &["latency=TIME"],
        is_habit: true,
        meets_habits: true,
        choices: Choices::Of(LATENCIES),
        question: "How long do requests take?",
        help: "Prometheus: histogram_quantile(0.5 and 0.99) of the request duration. Or time the usual and the \
            slowest route: `curl -w '%{time_total}' URL`.",
        details: "The query is `histogram_quantile(0.99, sum by (le) \
            (rate(http_request_duration_seconds_bucket[1d])))`, with the name of your metric. A load balancer's \
            metrics have the same times, and a timeout in the code is an upper bound. A single value, such as `\"3s\"`, is the time of every request. A workload's own entry \
            overrides that of `\"*\"`.",
    }
    ServingPort "serving-port" {
        keys: &["port"],
        explains: explain_port,
        label: Some((9, "incoming traffic")),
        about: "that a workload without a Service serves requests on a port that it declares",
        claim: "Declared ports receive requests",
        statement: |it| format!("Clients call {} on port {}, although no Service selects it", it.names, it.value),
        options: &["traffic.users.rps=N"],
        fact: Fact::None,
        question: "Does anything call the port?",
        help: "State `rps = 0` if nothing does.",
    }
    RequestRate "request-rate" {
        subject: Subject::Clients,
        keys: &["rps"],
        worse: Worse::Edited(|edit| edit.map(&["rps"], |rps| rps.saturating_mul(RATE_FACTOR))),
        about: "how many requests per second clients send to a workload",
        claim: "The request rate is low",
        statement: |it| format!("Each simulated client sends {} requests per second to {}", it.value, it.names),
        condition: Text("At 10 times the assumed request rate"),
        options: &["rps=N"],
        meets_habits: true,
        question: "How many requests per second does the workload get?",
        help: "In Prometheus, sum(rate(http_requests_total[1h])) at the time of the upgrade. Or count a minute of \
            the access logs of all pods.",
    }
    CpuTime "cpu-time" {
        subject: Subject::Nested("hpa"),
        keys: &["cpu_time"],
        worse: Worse::Edited(stop_scaling),
        about: "the CPU time of a request, from which an autoscaler's load follows",
        claim: "The autoscaler adds replicas",
        statement: |it| {
            format!("A request to {} takes {} of CPU time, which drives its autoscaler", it.names, it.value)
        },
        condition: Text("If the autoscaler stays at its minimum"),
        options: &["cpu_time=TIME"],
        fact: Fact::Key("cpu_time"),
        choices: Choices::Of(&["\"5ms\"", "\"1ms\""]),
        question: "How much CPU time does a request take?",
        help: "Divide the cores that `kubectl top pods` shows by the requests per second.",
    }
    BalancerController "balancer-controller" {
        subject: Subject::Nested("load_balancer"),
        keys: &["preset"],
        worse: Worse::Edited(delay_deregistration),
        about: "that the controller of a load balancer always has a leader",
        claim: "The load balancer controller stays up",
        statement: |it| format!("The controller of the load balancer of {} always has a leader", it.names),
        condition: Text("If a drain also evicts that leader"),
        options: &["deregistration=TIME"],
        meets_habits: true,
        choices: Choices::Computed(offer_deregistration),
        question: "How long does it take to deregister a target, even if the controller is evicted?",
        help: "Longer if a drain can evict the leader of the AWS Load Balancer Controller. Or add that \
            controller to the input.",
    }
    SigtermHandler "sigterm-handler" {
        keys: &["on_sigterm"],
        explains: |harm| {
            let text = "If it has no SIGTERM handler, state `on_sigterm = \"ignore\"` in rollproof-facts.toml.";
            harm.explain(Dependence::SigtermHandler, text)
        },
        label: Some((7, "a SIGTERM handler")),
        about: "that a Node.js program handles SIGTERM",
        claim: "Node.js programs handle SIGTERM",
        statement: |it| format!("Pods of {} close their server on SIGTERM", it.names),
        options: &["on_sigterm=close-idle|ignore"],
        choices: Choices::Of(REACTIONS),
        question: "Does the Node.js program handle SIGTERM?",
        help: "Look for process.on(\"SIGTERM\") in its code. Without it, answer \"ignore\".",
    }
    CloseNotice "close-notice" {
        keys: &["on_sigterm"],
        worse: Worse::Text("close-idle"),
        about: "that a server announces the close of its keep-alive connections",
        claim: "Servers announce closing connections",
        statement: |it| format!("Pods of {} announce the close of keep-alive connections on SIGTERM", it.names),
        condition: Text("If they close them unannounced, as gunicorn 23 does"),
        options: &["on_sigterm=drain|close-idle"],
        meets_habits: true,
        question: "Does the server announce the close of a connection?",
        help: "gunicorn 27 with threads is \"drain\", and gunicorn 23 \"close-idle\".",
    }
    FailedCalls "failed-calls" {
        keys: &["max_downtime"],
        claim: "Callers survive their failed calls",
        question: "How much downtime may the caller have, if its failed calls count?",
        help: "Allow this much if the caller needs the workloads behind it. Otherwise accept the assumption.",
    }
}

fn explain_port(harm: &Harm<'_>) -> Option<String> {
    let port = harm.assumed.filter(|_| harm.drops_requests)?.value(0);
    Some(format!("No Service selects it; if port {port} has no clients, state `rps = 0` in rollproof-facts.toml."))
}

/// Holds an autoscaled workload at its minimum. Only a stated request rate scales a workload.
fn stop_scaling(edit: &mut Edit<'_>) -> bool {
    let mut groups = edit.scenario.spec.groups.iter().filter(|group| Some(group.app) == edit.app);
    let is_stated = groups.any(|group| !group.is_rate_assumed);
    let hpa = edit.spec().and_then(|app| app.hpa).filter(|hpa| is_stated && hpa.min < hpa.max);
    hpa.map(|hpa| edit.table.set("max", hpa.min)).is_some()
}

fn offer_deregistration(question: &Question<'_>) -> Vec<Offer> {
    let Some(balancer) = question.spec().and_then(|app| app.balancer.as_ref()) else { return Vec::new() };
    let time = worst_case(&balancer.deregistration);
    offer_times("deregistration", &[time + CONTROLLER_TAKEOVER, time])
}

/// Adds a change of the controller's leader to a deregistration whose time is not stated.
fn delay_deregistration(edit: &mut Edit<'_>) -> bool {
    let balancer = edit.spec().and_then(|app| app.balancer.as_ref());
    let Some(balancer) = balancer.filter(|_| !edit.has("deregistration")) else { return false };
    let slowest = worst_case(&balancer.deregistration) + CONTROLLER_TAKEOVER;
    edit.set_text("deregistration", &slowest.to_string())
}
