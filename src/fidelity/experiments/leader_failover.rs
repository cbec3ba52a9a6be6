//! Experiment: the leading kube-controller-manager or kube-scheduler is terminated while two standbys wait for its
//! Lease.

use super::super::line::{Line, Problem};
use super::super::params::Params;
use super::super::row::{Aspect, Rows};
use super::{EXPERIMENT_ACTION_TIME, Experiment, Plan, cluster, result_field};
use crate::base::Span;
use crate::observe::trace::Record;
use crate::sim::Finished;
use crate::world::messages::fact::Fact;

/// The `leasekill` experiment, which measures leader failover.
pub static EXPERIMENT: Experiment = Experiment {
    name: "leasekill",
    about: "Terminate the leading kube-controller-manager or kube-scheduler.",
    details: "In the leasekill experiment, leader failover ends when another instance acquires the Lease.",
    build_plan: scenario_for_measurement,
    compared_result_keys: &["failover_secs"],
    measured_metrics,
    simulated_metrics,
    fitted: &[],
    fitted_on_1_36: &[],
};

/// Upper bound on the time until a standby controller manager or scheduler acquires the leader Lease.
const MAX_LEADER_FAILOVER_TIME: Span = Span::secs(60);

fn scenario_for_measurement(params: &Params<'_>, _: &Line) -> Plan {
    let (kind, target) = match params.choice("what", &["kcm", "scheduler", "sched"]) {
        "scheduler" | "sched" => ("scheduler-crash", "scheduler-leader"),
        _ => ("controller-manager-crash", "kcm-leader"),
    };
    let signal = params.choice("sig", &["kill", "term"]);
    let at = cluster::whole_millis(cluster::time_until_experiment_action());
    let fault =
        format!("fault=[{{kind=\"{kind}\",target=\"{target}\",at=\"{at}ms\",signal=\"{signal}\",lasting=\"never\"}}]");
    let overrides = vec![fault, cluster::run_time_limit_override(MAX_LEADER_FAILOVER_TIME)];
    let text = include_str!("../../../scenarios/measured/leasekill.toml");
    Plan { name: "leasekill", text, overrides, ..Plan::default() }
}

fn measured_metrics(measurement: &Line) -> Result<Rows, Problem> {
    let mut rows = Rows::default();
    if measurement.result.contains_key("failover_secs") {
        rows.seconds(Aspect::Course, "fail-over", result_field(measurement, "failover_secs")?);
    }
    Ok(rows)
}

fn simulated_metrics(finished: &Finished, _: &Plan) -> Rows {
    let mut rows = Rows::default();
    let Some(trace) = &finished.trace else { return rows };
    // Only one Lease changes hands in this experiment, so there is no need to filter by component.
    let taken = |record: &&Record| matches!(record.fact, Fact::LeaseTaken { .. }) && record.at > EXPERIMENT_ACTION_TIME;
    let struck = trace.records.iter().find(taken);
    let after = |record: &Record| record.at.since(EXPERIMENT_ACTION_TIME).as_secs_f64();
    rows.seconds(Aspect::Course, "fail-over", struck.map(after));
    rows
}
