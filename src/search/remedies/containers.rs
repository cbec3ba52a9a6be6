//! The preStop hooks, grace period and probes that keep all needed containers of a pod serving.

use super::Remedy;
use super::change::SettingChange;
use super::scenario_index::ScenarioIndex;
use super::setting;
use super::workload::seconds_rounded_up;
use super::workload_change::ManifestChange;
use crate::base::{Collect, Span};
use crate::scenario::guesses::row::Guess;
use crate::world::ids::AppId;
use crate::world::spec::containers::{Container, ContainerKind, ContainerRole};

/// The minimum and maximum seconds that a suggested termination grace period leaves for shutdown after the preStop
/// hook. The maximum is what the default grace period of 30 s leaves after a 10 s sleep. An estimate.
pub(super) const SHUTDOWN_RANGE_S: std::ops::RangeInclusive<u64> = 10..=20;
/// The seconds by which a helper, such as a database proxy, should outlast the application. An estimate.
const HELPER_MARGIN_S: u64 = 5;
/// The first Kubernetes minor version that enables native sidecars by default. Source: KEP-753.
const NATIVE_SIDECAR_MINOR: u16 = 29;

/// The name of a container other than the application's.
fn further_name(container: Option<&Container>) -> Option<String> {
    let further = container.filter(|it| !it.name.is_empty() && it.role != ContainerRole::Application);
    further.map(|it| it.name.to_string())
}

impl<'p> ScenarioIndex<'p> {
    /// How long a terminating pod keeps serving by its preStop hooks and lameduck periods.
    pub(crate) fn shutdown_delay(&self, app: AppId) -> Span {
        self.app(app).shutdown_delay()
    }

    /// The time that a slow request takes. An ingress controller's requests take as long as those of its backends.
    pub(crate) fn slow_request(&self, app: AppId) -> Span {
        let passing = self.scenario.spec.groups.iter().filter(|group| group.via == Some(app));
        passing.map(|group| self.app(group.app).slow_request()).fold(self.app(app).slow_request(), Span::max)
    }

    /// The whole seconds that a slow request takes. Margins cover the rest.
    pub(crate) fn request_secs(&self, app: AppId) -> u64 {
        self.slow_request(app).as_nanos() / Span::secs(1).as_nanos()
    }

    /// The needed containers that take time to start, and for which no probe waits.
    pub(crate) fn unprobed(&self, app: AppId) -> Vec<&'p Container> {
        let pod = self.app(app);
        pod.needed().filter(|it| !it.probed && pod.process(it).start_up.max() != Some(Span::ZERO)).collect_vec()
    }

    pub(super) fn readiness_probe_changes(&self, app: AppId) -> Vec<SettingChange> {
        let lacks_probe = self.app(app).readiness.is_none();
        // A declared port does not show that anything listens on it.
        let is_doubtful = self.scenario.subjects_of(Guess::ServingPort).any(|name| name == self.app(app).name);
        let summary = if is_doubtful { "a probe, if it really serves requests" } else { "a readiness probe" };
        let first = self.workload_change(app, ManifestChange::ReadinessProbe(None), summary);
        let more = self.unprobed(app).into_iter().map(|container| {
            let change =
                self.workload_change(app, ManifestChange::ContainerProbe(further_name(Some(container))), summary);
            let change = self.in_container(app, change, Some(container));
            let is_covered = lacks_probe && container.role == ContainerRole::Application;
            if is_covered { SettingChange { summary: String::new(), ..change } } else { change }
        });
        lacks_probe.then_some(first).into_iter().chain(more).collect_vec()
    }

    /// Names the container in the summary, if the pod has several.
    fn in_container(&self, app: AppId, mut change: SettingChange, container: Option<&Container>) -> SettingChange {
        let Some(container) = container.filter(|it| !it.name.is_empty()) else { return change };
        if self.app(app).needed().any(|other| other != container && other.role != ContainerRole::Mesh) {
            change.summary += &format!(" in container {}", container.name);
        }
        change
    }

    pub(crate) fn shutdown_delay_remedy(&self, app: AppId) -> Remedy {
        Remedy::default().with_best_practice_changes(self.pre_stop_changes(app, self.needed_pre_stop_s(app)))
    }

    /// The changes that keep a terminating pod serving for at least `seconds` and let it finish its requests. The
    /// application sleeps at least as long as its proxy, and helpers sleep longer.
    pub(super) fn pre_stop_changes(&self, app: AppId, seconds: u64) -> Vec<SettingChange> {
        let (pod, request_s) = (self.app(app), self.request_secs(app));
        let regular = || pod.needed().filter(|container| container.kind == ContainerKind::Regular);
        let hook = |container: &Container| seconds_rounded_up(pod.process(container).pre_stop);
        let with_role = |role| regular().filter(move |container| container.role == role);

        let sleep = |container, seconds| {
            let change = |seconds| ManifestChange::PreStopSleep(further_name(container), seconds);
            self.in_container(app, self.duration_change(app, change, seconds, "preStop sleep"), container)
        };

        let request = self.slow_request(app);
        let cuts = |container: &Container| pod.process(container).cuts_after(request).is_some();
        let is_abrupt = pod.application().cuts_after(request).is_some() || with_role(ContainerRole::Proxy).any(cuts);
        let seconds = if is_abrupt { seconds + request_s } else { seconds };
        let application = with_role(ContainerRole::Application).next();
        let old_s = seconds_rounded_up(pod.pre_stop);
        let new_s = with_role(ContainerRole::Proxy).map(hook).fold(seconds.max(old_s), u64::max);
        let mut changes = Vec::new();
        changes
            .extend(with_role(ContainerRole::Proxy).filter(|it| hook(it) < seconds).map(|it| sleep(Some(it), seconds)));
        changes.extend((new_s > old_s && (pod.is_plain() || application.is_some())).then(|| sleep(application, new_s)));
        let lameduck = seconds_rounded_up(pod.lameduck_duration());
        let last_answer = new_s + lameduck + if is_abrupt { 0 } else { request_s };
        let helper_sleep = last_answer + HELPER_MARGIN_S;
        let is_short = |it: &&Container| hook(it) + seconds_rounded_up(pod.process(it).lameduck) < helper_sleep;
        let helpers =
            with_role(ContainerRole::Helper).filter(is_short).map(|it| sleep(Some(it), helper_sleep)).collect_vec();
        let longest = if helpers.is_empty() { last_answer } else { helper_sleep };
        changes.extend(helpers);
        let mesh_sleep = if with_role(ContainerRole::Mesh).any(cuts) { last_answer } else { new_s + lameduck };
        let stops_early = |mesh: &Container| hook(mesh) < if cuts(mesh) { last_answer } else { new_s };
        if with_role(ContainerRole::Mesh).any(|mesh| stops_early(mesh) || pod.sidecar_goes_first) {
            changes.push(match self.scenario.spec.control_plane.from.at_least(1, NATIVE_SIDECAR_MINOR) {
                true => self.workload_change(app, ManifestChange::NativeSidecar, "the mesh proxy as a native sidecar"),
                false => {
                    self.duration_change(app, ManifestChange::SidecarDrain, mesh_sleep, "preStop sleep in the sidecar")
                }
            });
        }
        let (least, most) = SHUTDOWN_RANGE_S.into_inner();
        let grace = seconds_rounded_up(pod.grace);
        let sleeps_longer = changes.iter().any(|change| change.setting == setting::PRE_STOP_SETTING);
        let is_too_short = if sleeps_longer { grace < longest + least } else { grace <= longest };
        if is_too_short {
            let shutdown = grace.saturating_sub(old_s + lameduck).clamp(least, most);
            let needed = (new_s + lameduck + shutdown).max(longest + least);
            changes.push(self.duration_change(app, ManifestChange::GracePeriod, needed, "grace period"));
        }
        changes
    }
}
