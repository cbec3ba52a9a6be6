//! The assumptions that can change a verdict, at one line for each kind.

use crate::base::Collect;
use crate::report::figures::counted;
use crate::report::layout::page::{ColorRole, Page};
use crate::report::layout::parts::Form;
use crate::report::safe::columns;
use crate::scenario::assumed::{AssumedReplicationValueKind as Replication, AssumedValueKind as Kind};
use crate::sim::caveats::Assumption;

const LABEL: &str = "ASSUMED ";
/// The most kinds that keep their line in a report that lacks room.
const MAX_SHORT_LINES: usize = 4;

pub(super) fn print_summary(page: &mut Page, assumptions: &[Assumption], form: Form) {
    let most = match form {
        Form::Long => usize::MAX,
        Form::Short => MAX_SHORT_LINES,
        Form::Line => 0,
    };
    let mut printed = 0;
    let mut others = Vec::new();
    for (id, claim) in claims(assumptions) {
        let decisive = assumptions.iter().filter(|it| it.id == id && it.consequence.is_some()).collect_vec();
        if !decisive.is_empty() && printed < most {
            page.styled_paragraph(ColorRole::Warning, LABEL, &line(claim, &decisive, page.columns()));
            printed += 1;
        } else if !decisive.is_empty() {
            others.push(id);
        }
    }
    if !others.is_empty() {
        let also = if printed > 0 { "also " } else { "" };
        page.styled_paragraph(
            ColorRole::Warning,
            LABEL,
            &format!("The result {also}depends on: {}", others.join(", ")),
        );
    }
}

/// Each id with what the verdict relies on. The assumptions of a strategy state that themselves.
fn claims(assumptions: &[Assumption]) -> Vec<(&'static str, &str)> {
    let mut claims = Kind::ALL.into_iter().chain(Kind::OPEN).map(|kind| (kind.id(), claim(kind))).collect_vec();
    for assumption in assumptions {
        if claims.iter().all(|(id, _)| *id != assumption.id) {
            claims.push((assumption.id, &assumption.message));
        }
    }
    claims
}

fn line(claim: &str, decisive: &[&Assumption], room: usize) -> String {
    if decisive.iter().all(|it| it.flips_verdict.is_none()) {
        return format!("{claim}; this could not be tested");
    }
    let affected = decisive.iter().flat_map(|it| &it.affected).collect_set();
    let line = |result: &str| format!("{claim}; if not, {result}");
    let named = affected.first().map(|name| line(&format!("{name} is at risk")));
    match (affected.len(), named.filter(|text| LABEL.len() + columns(text) <= room)) {
        (0, _) => line("the upgrade may fail"),
        (1, Some(named)) => named,
        (1, None) => line("1 workload is at risk"),
        (count, _) => line(&format!("{} are at risk", counted(count as u64, "workload"))),
    }
}

/// What the verdict relies on, in at most 37 columns so that the line fits.
const fn claim(kind: Kind) -> &'static str {
    match kind {
        Kind::Strategy => "This strategy upgrades the cluster",
        Kind::PoolOrder => "Node pools are upgraded in turn",
        Kind::ZoneCount => "Each zone has only a few nodes",
        Kind::ExclusionLabel => "Nodes leave load balancers once empty",
        Kind::ScaleUp => "The autoscaler adds no node meanwhile",
        Kind::ApiBalancer => "The API balancer drops failed servers",
        Kind::KubeletTarget => "Control-plane kubelets stay local",
        Kind::NodeCount => "There are enough nodes",
        Kind::NodeSize => "The nodes are large enough",
        Kind::LoadBalancer => "Load balancers remove targets safely",
        Kind::PreStop | Kind::Lameduck => "Terminating pods keep serving",
        Kind::Replicas => "A workload without a count has 1 pod",
        Kind::Claim => "Missing claims are ReadWriteOnce",
        Kind::HookProgram => "Images have `sleep` for preStop hooks",
        Kind::Latency => "Requests take milliseconds",
        Kind::NativeSidecar => "The mesh proxy is a native sidecar",
        Kind::Sigterm => "Pods do not exit at once on SIGTERM",
        Kind::StartUp => "Pods start serving within seconds",
        Kind::ContainerStart => "Helper containers start quickly",
        Kind::ContainerHook => "Other containers' preStop hooks wait",
        Kind::ContainerSigterm => "Other containers outlive SIGTERM",
        Kind::Probed => "The proxy passes readiness probes on",
        Kind::Needed => "Requests need no helper container",
        Kind::KeepAlive => "Clients do not reuse connections",
        Kind::ServingPort => "Declared ports receive requests",
        Kind::RequestRate => "The request rate is low",
        Kind::CpuTime => "The autoscaler adds replicas",
        Kind::BalancerController => "The balancer controller has a leader",
        Kind::SigtermHandler => "Node.js programs handle SIGTERM",
        Kind::CloseNotice => "Servers announce closing connections",
        Kind::InSync => "A Ready quorum member is in sync",
        Kind::SpareCopies => "Stores have a copy on another pod",
        Kind::PartialPdb => "PDBs of some pods limit all pods",
        Kind::Replication(Replication::CatchUpTime) => "Restarted members catch up quickly",
        Kind::Replication(Replication::SwitchoverTime) => "Leadership is handed over quickly",
        Kind::Replication(Replication::FailoverTime) => "A lost leader is replaced quickly",
        Kind::Replication(Replication::ClientRetry) => "Clients retry during a failover",
        Kind::Replication(Replication::DataCopies) => "The data has enough copies",
    }
}
