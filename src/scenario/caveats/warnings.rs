//! The pre-flight problems that follow from a scenario's own settings, for risks that its runs do not show.

use crate::base::words::{counted, format_duration};
use crate::base::{Collect, IdVec, Span};
use crate::scenario::caveats::preflight::PreflightProblem;
use crate::scenario::defaults::stress::BUSY_PROXY_SYNC;
use crate::scenario::workload::objects::ObjectName;
use crate::strategy::entry::descriptor::Platform;
use crate::world::behaviour::preflight::{Level, PreflightRule};
use crate::world::ids::{AppId, PoolId};
use crate::world::spec::Spec;
use crate::world::spec::traffic::ClientGroupSpec;

/// By how much a kube-proxy on a saturated node can exceed [`BUSY_PROXY_SYNC`]. An estimate: one upgrade of the stack
/// suite lost requests for 0.2 s after a sleep of 2 s.
const PROXY_TAIL: Span = Span::secs(1);

pub(in crate::scenario) struct Settings<'a> {
    pub(in crate::scenario) spec: &'a Spec,
    pub(in crate::scenario) objects: &'a IdVec<AppId, ObjectName>,
    pub(in crate::scenario) platform: Platform,
}

impl Settings<'_> {
    pub(in crate::scenario) fn warnings(&self) -> Vec<PreflightProblem> {
        let zones = self.spec.apps.ids().filter_map(|app| self.volume_zone(app));
        let served = self.spec.groups.iter().filter(|group| self.uses_proxy(group)).map(|group| group.app);
        let sleeps = served.collect_set().into_iter().filter_map(|app| self.short_sleep(app));
        let cut = self.spec.apps.ids().filter_map(|app| self.cut_sleep(app));
        zones.chain(sleeps).chain(cut).collect_vec()
    }

    /// An EKS node group grows into all its zones, and shrinks without regard to volumes.
    fn volume_zone(&self, app: AppId) -> Option<PreflightProblem> {
        if self.platform != Platform::Eks || !self.spec.apps[app].has_zonal_volume() {
            return None;
        }
        let admits = |pool: &PoolId| self.spec.layout.node_group_allows_workload(self.spec, app, Some(*pool));
        let pools = self.spec.pools.ids().filter(admits).map(|pool| &self.spec.pools[pool]).collect_vec();
        if pools.iter().any(|pool| pool.zones > 1 && pool.count >= pool.zones) {
            return None;
        }
        let pool = pools.iter().find(|pool| pool.upgrade && (1..pool.zones).contains(&pool.count))?;
        let nodes = counted(pool.count.into(), "node");
        let problem =
            format!("pool {} has {nodes} in {} zones, so its volume's zone can lose all", pool.name, pool.zones);
        let fix = "keep a node in each zone, or use one node group for each zone";
        Some(PreflightProblem { level: Level::Gap, ..self.warning(PreflightRule::VolumeZone, app, problem, fix) })
    }

    fn uses_proxy(&self, group: &ClientGroupSpec) -> bool {
        group.via.is_none() && !self.spec.network.has_ebpf_proxy
    }

    /// Like the setting `busy_proxy`, this concerns only workloads from manifests, which have a namespace.
    fn short_sleep(&self, app: AppId) -> Option<PreflightProblem> {
        self.objects[app].namespace.as_ref()?;
        let delay = self.spec.apps[app].delay_within_grace();
        if delay <= BUSY_PROXY_SYNC || delay >= BUSY_PROXY_SYNC + PROXY_TAIL {
            return None;
        }
        let time = format_duration(delay.as_secs_f64());
        let problem = format!("its shutdown delay of {time} can be too short");
        Some(self.warning(PreflightRule::ShortSleep, app, problem, "keep serving for at least 5 s"))
    }

    /// Also only for workloads from manifests. `check` has its own note, with the grace period to set.
    fn cut_sleep(&self, app: AppId) -> Option<PreflightProblem> {
        self.objects[app].namespace.as_ref()?;
        let pod = &self.spec.apps[app];
        if pod.pre_stop <= pod.grace || self.spec.is_template(app) {
            return None;
        }
        let sleep = format_duration(pod.pre_stop.as_secs_f64());
        let grace = format_duration(pod.grace.as_secs_f64());
        let problem = format!("its grace period of {grace} cuts its preStop hook of {sleep} short");
        let fix = "raise terminationGracePeriodSeconds to cover both the hook and the shutdown";
        Some(self.warning(PreflightRule::CutSleep, app, problem, fix))
    }

    fn warning(&self, rule: PreflightRule, app: AppId, problem: String, fix: &str) -> PreflightProblem {
        let object = self.objects[app].clone();
        PreflightProblem { app: Some(app), ..PreflightProblem::warning(rule, object, problem, fix) }
    }
}
