//! The assumptions that can change a verdict, at one line for each kind.

use crate::base::Collect;
use crate::report::figures::counted;
use crate::report::layout::page::{ColorRole, Page};
use crate::report::safe::columns;
use crate::scenario::assumed::{AssumedReplicationValueKind as Replication, AssumedValueKind as Kind};
use crate::sim::caveats::Assumption;

const LABEL: &str = "ASSUMED ";

pub(super) fn print_summary(page: &mut Page, assumptions: &[Assumption]) {
    for kind in Kind::ALL.into_iter().chain([Kind::PoolOrder, Kind::ExclusionLabel, Kind::ScaleUp]) {
        let decisive = assumptions.iter().filter(|it| it.id == kind.id() && it.consequence.is_some()).collect_vec();
        if decisive.is_empty() {
            continue;
        }
        let affected = decisive.iter().flat_map(|it| &it.affected).collect_set().into_iter().collect_vec();
        let line = |result: &str| format!("{}; if not, {result}", claim(kind));
        let named = affected.first().map(|name| line(&format!("{name} is at risk")));
        let text = match (affected.len(), named.filter(|text| LABEL.len() + columns(text) <= page.columns())) {
            (0, _) => line("the upgrade may fail"),
            (1, Some(named)) => named,
            (1, None) => line("1 workload is at risk"),
            (count, _) => line(&format!("{} are at risk", counted(count as u64, "workload"))),
        };
        page.styled_paragraph(ColorRole::Warning, LABEL, &text);
    }
}

/// What the verdict relies on, in at most 37 columns so that the line fits.
const fn claim(kind: Kind) -> &'static str {
    match kind {
        Kind::Strategy => "This strategy upgrades the cluster",
        Kind::PoolOrder => "Node pools are upgraded in turn",
        Kind::ExclusionLabel => "Nodes leave load balancers once empty",
        Kind::ScaleUp => "The autoscaler adds no node meanwhile",
        Kind::NodeCount => "There are enough nodes",
        Kind::NodeSize => "The nodes are large enough",
        Kind::LoadBalancer => "Load balancers remove nodes safely",
        Kind::PreStop | Kind::Lameduck => "Terminating pods keep serving",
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
        Kind::Replication(Replication::CatchUpTime) => "Restarted members catch up quickly",
        Kind::Replication(Replication::SwitchoverTime) => "Leadership is handed over quickly",
        Kind::Replication(Replication::FailoverTime) => "A lost leader is replaced quickly",
        Kind::Replication(Replication::ClientRetry) => "Clients retry during a failover",
        Kind::Replication(Replication::DataCopies) => "The data has enough copies",
    }
}
