//! Reads all tables of a scenario from parsed TOML, in one pass that reports every problem.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::schema::{self as keys};
use crate::base::{Collect, Id, IdVec, Ratio, Span, VecMap, VecSet};
use crate::config::quantity::{is_label, label_of};
use crate::config::taint::CONTROL_PLANE_ROLE_MINOR;
use crate::config::{Diagnostic, Diagnostics, Item, Reader, Table, Value, code, matches_wildcard};
use crate::observe::own::limit::LimitSet;
use crate::scenario::caveats::accepted::{self, AcceptList, Severity};
use crate::scenario::caveats::blockers;
use crate::scenario::caveats::gaps::{self, Gap};
use crate::scenario::caveats::preflight::{self, PreflightProblem};
use crate::scenario::caveats::unread_pdbs;
use crate::scenario::caveats::warnings::Settings;
use crate::scenario::checks;
use crate::scenario::commands::prepared::{ParsedPrepared, read_prepared};
use crate::scenario::defaults::assumed;
use crate::scenario::defaults::cloud::{self, ManagedKubernetesCloud};
use crate::scenario::defaults::stress::StatedStress;
use crate::scenario::derived::focus;
use crate::scenario::guesses::row::{Assumed, Guess};
use crate::scenario::loading::context::{ReadContext, SCHEMA};
use crate::scenario::loading::custom_definitions::Extensions;
use crate::scenario::platform::layout::compile::{self, ParsedSchedulingConfig};
use crate::scenario::platform::layout::{quota, subnet};
use crate::scenario::platform::managed::ControlPlaneHosting;
use crate::scenario::platform::{cluster, etcd, pool};
use crate::scenario::settings::resolved_toml::ResolvedTomlWriter;
use crate::scenario::upgrade::actors::{self, BackgroundActor};
use crate::scenario::upgrade::fault::Targets;
use crate::scenario::upgrade::objective::{Limits, ParsedLimits};
use crate::scenario::upgrade::rollback::{RollbackSpec, read_rollback};
use crate::scenario::upgrade::strategy::SelectedStrategy;
use crate::scenario::upgrade::{
    etcd_versions, fault, horizon, intermediate_versions, invariant, objective, pool_strategy, probe, strategy,
};
use crate::scenario::workload::objects::ObjectName;
use crate::scenario::workload::parsed::ParsedWorkload;
use crate::scenario::workload::workload_limit::{collect_allowances, collect_risk_limits};
use crate::scenario::workload::{app, count, network, operators, pdb, rollout, services, traffic, webhook};
use crate::strategy::beside::rebalancing::ZoneRebalancer;
use crate::strategy::checks::skew::SkewPolicy;
use crate::strategy::delivery::Rollout;
use crate::strategy::entry::descriptor::Platform;
use crate::strategy::layers::hops::hop_targets;
use crate::strategy::layers::per_pool::PoolStrategy;
use crate::strategy::runbook::prepared::Prepared;
use crate::strategy::runbook::syntax::Runbook;
use crate::world::behaviour::etcd::of_kubernetes;
use crate::world::ids::{AppId, PoolId};
use crate::world::spec::Spec;
use crate::world::spec::layout::ClusterLayout;
use crate::world::spec::operators::EvictionHook;

/// The minor version from which kubeadm points a control-plane node's kubelet at the local API server. Source:
/// kubeadm's feature gate ControlPlaneKubeletLocalMode.
const LOCAL_KUBELET_MINOR: u16 = 33;

/// Everything that is read from a scenario's TOML to build a `Scenario`. Valid only if no error was reported.
pub(in crate::scenario) struct ParsedScenarioTables {
    pub(in crate::scenario) name: String,
    pub(in crate::scenario) description: String,
    pub(in crate::scenario) spec: Arc<Spec>,
    pub(in crate::scenario) pools_with_boot_time: VecSet<PoolId>,
    pub(in crate::scenario) stress: StatedStress,
    /// The workloads that `cluster.focus` names.
    pub(in crate::scenario) focus: Option<VecSet<AppId>>,
    pub(in crate::scenario) roles: IdVec<AppId, Option<crate::world::spec::role::WorkloadRole>>,
    pub(in crate::scenario) object_names: IdVec<AppId, ObjectName>,
    pub(in crate::scenario) accept_list: AcceptList,
    pub(in crate::scenario) time_at_risk_limits: VecMap<AppId, Span>,
    pub(in crate::scenario) strategy: SelectedStrategy,
    /// The parsed runbook, if the scenario has one. Set by `runbook::load_runbook`.
    pub(in crate::scenario) runbook: Option<Arc<Runbook>>,
    pub(in crate::scenario) prepared: Prepared,
    pub(in crate::scenario) pool_strategies: Vec<PoolStrategy>,
    pub(in crate::scenario) control_plane_hosting: ControlPlaneHosting,
    pub(in crate::scenario) rebalancing: ZoneRebalancer,
    pub(in crate::scenario) rollback: Option<RollbackSpec>,
    pub(in crate::scenario) rollouts: Vec<Rollout>,
    pub(in crate::scenario) concurrent_actors: Vec<BackgroundActor>,
    pub(in crate::scenario) faults: Vec<crate::fault::spec::FaultSpec>,
    pub(in crate::scenario) prices: Vec<(PoolId, f64)>,
    pub(in crate::scenario) objectives: objective::PassCriteriaByFaultCount,
    pub(in crate::scenario) invariants: Arc<LimitSet>,
    pub(in crate::scenario) limits: Limits,
    pub(in crate::scenario) presets: Vec<String>,
    pub(in crate::scenario) verdict_settings: InputGapsAndAssumptions,
    pub(in crate::scenario) resolved_toml: String,
}

/// The scenario keys that limit what a pass means: `gap` (input that cannot be simulated), `preflight`, `assumed`
/// (guessed values) and `strict` (whether residual risks refute a plan).
pub(in crate::scenario) struct InputGapsAndAssumptions {
    pub(in crate::scenario) strict: bool,
    pub(in crate::scenario) gaps: Vec<Gap>,
    pub(in crate::scenario) preflight: Vec<PreflightProblem>,
    pub(in crate::scenario) unused: Vec<String>,
    pub(in crate::scenario) left_out: Vec<String>,
    pub(in crate::scenario) assumed: Vec<Assumed>,
}

impl InputGapsAndAssumptions {
    /// Finds the workloads of the pre-flight problems, reads the findings in `accept`, and unblocks accepted blockers.
    /// Stands in for unread PodDisruptionBudgets, unless their gap is accepted.
    fn accept(
        &mut self,
        ctx: &ReadContext<'_>,
        accept: &Item<'_>,
        strategy: &SelectedStrategy,
        objects: &IdVec<AppId, ObjectName>,
        spec: &mut Spec,
    ) -> AcceptList {
        preflight::link_workloads(&mut self.preflight, objects);
        unread_pdbs::add_stand_ins(&self.gaps, spec);
        let drain = crate::strategy::machinery::shell::kubectl_drain_settings(&strategy.values);
        let is_blocker = &|app| blockers::always_blocks(spec, drain.as_ref(), app);
        let entries = accept.items();
        if entries.is_empty() {
            return AcceptList::default();
        }
        let other_ids = gaps::acceptable_ids(&self.gaps, &self.preflight);
        let invariants = accepted::stated_invariants(&ctx.invariants, ctx.custom_catalog);
        let resolver = accepted::resolver(spec, objects, &spec.counted, &other_ids, invariants);
        let list = AcceptList::read(ctx, &entries, &resolver, is_blocker);
        // Nobody has to move pods that the tool does not wait for, and their deletion is worse than a move.
        if !strategy.descriptor().skips_blocked_pods {
            blockers::unblock_accepted(&list.workloads(Severity::Blocks).collect_set(), drain.as_ref(), spec);
        }
        list
    }

    /// Lists unstated settings as assumptions, only for an import: a hand-written scenario means its defaults.
    fn assume_unstated(
        &mut self,
        strategy: &SelectedStrategy,
        actors: &[BackgroundActor],
        (cluster, pools, apps): (&cluster::ParsedCluster, &[pool::ParsedPool], &[ParsedWorkload<'_>]),
        spec: &Spec,
    ) {
        if self.assumed.is_empty() && apps.iter().all(|app| app.object_name.namespace.is_none()) {
            return;
        }
        crate::scenario::platform::zone_counts::relist(&mut self.assumed, pools, strategy, &spec.layout);
        self.assumed.extend(assumed::open_scale_up(actors, spec));
        self.assume_plane_defaults(cluster, spec);
    }

    /// Lists as assumptions the defaults of a kubeadm control plane that favor the upgrade.
    fn assume_plane_defaults(&mut self, cluster: &cluster::ParsedCluster, spec: &Spec) {
        let plane = &spec.control_plane;
        if plane.managed || plane.replicas == 1 {
            return;
        }
        if cluster.control_plane_options.assumes_balancer {
            self.assumed.push(assumed::open_plane_setting(Guess::ApiBalancer, "{ preset = \"haproxy\" }"));
        }
        let is_before_local_mode = plane.from.minor != plane.to.minor && !plane.to.at_least(1, LOCAL_KUBELET_MINOR);
        if spec.control_plane.kubelets_turn_local && is_before_local_mode {
            self.assumed.push(assumed::open_plane_setting(Guess::KubeletTarget, "\"own\""));
        }
    }

    /// Checks the versions of etcd if the scenario states one, or if kubeadm chooses them. A provider upgrades the etcd
    /// of a managed control plane.
    fn add_etcd_problems(
        &mut self,
        problems: &Diagnostics,
        cluster: &cluster::ParsedCluster,
        strategy: &SelectedStrategy,
        runbook: Option<&Runbook>,
        accept: &Item<'_>,
    ) {
        let is_known = cluster.etcd.states_to || strategy.upgrades_etcd_with_kubeadm(runbook);
        let is_guessed = cluster.etcd.states_from && !strategy.descriptor().uses_kubeadm;
        if cluster.control_plane.managed || !is_known && !is_guessed {
            return;
        }
        let known = etcd_versions::Known { from: cluster.etcd.states_from, to: is_known };
        let versions = match is_known || cluster.etcd.external.is_some() {
            true => etcd_versions::planned(&cluster.control_plane),
            false => etcd_versions::installed_by(&strategy.descriptor(), &cluster.control_plane),
        };
        for mut problem in etcd_versions::problems(&versions, known) {
            problem.accepted = is_accepted(&problem, accept);
            if !problem.accepted && (cluster.etcd.states_from || cluster.etcd.states_to) {
                let warning =
                    Diagnostic::warning(code::VALUE, &problem.problem, cluster.source_locations.target_version);
                problems.report(warning.help(&problem.fix));
            }
            self.preflight.push(problem);
        }
    }

    fn add_warnings(
        &mut self,
        spec: &Spec,
        objects: &IdVec<AppId, ObjectName>,
        strategy: &SelectedStrategy,
        has_runbook: bool,
        accept: &Item<'_>,
    ) {
        let settings = Settings { spec, objects, platform: Platform::of(strategy.name()) };
        let pools = spec.pools.iter().filter(|_| has_runbook);
        let retirements = pools.map(|pool| preflight::retired_pool(&pool.name));
        for mut problem in settings.warnings().into_iter().chain(retirements) {
            problem.accepted = is_accepted(&problem, accept);
            self.preflight.push(problem);
        }
    }

    /// Marks in `spec` which `on_sigterm` and `rps` are guesses. An import writes them like stated values.
    fn mark_guesses(&self, spec: &mut Spec) {
        let subjects = |topic| {
            let entries = self.assumed.iter().filter(move |entry| entry.topic == topic);
            entries.flat_map(|entry| &entry.applies_to)
        };
        let apps = subjects(Guess::Sigterm).collect_set();
        for app in spec.apps.iter_mut() {
            app.states_sigterm &= !apps.contains(&app.name);
        }
        let groups = subjects(Guess::RequestRate).filter_map(|name| name.split_once('/')).collect_set();
        for group in spec.groups.iter_mut() {
            group.is_rate_assumed = groups.contains(&(spec.apps[group.app].name.as_str(), group.name.as_str()));
        }
    }
}

fn is_accepted(problem: &PreflightProblem, accept: &Item<'_>) -> bool {
    let patterns = accept.value().and_then(Value::as_array).into_iter().flatten();
    patterns.filter_map(Value::as_str).any(|pattern| matches_wildcard(pattern, &problem.id))
}

/// Builds a `Spec` with the nodes, workloads and time limits. What refers to them is left empty.
fn base_spec(
    ctx: &ReadContext<'_>,
    cluster: &cluster::ParsedCluster,
    pools: &[pool::ParsedPool],
    apps: &[ParsedWorkload<'_>],
    limits: &Limits,
) -> Spec {
    Spec {
        control_plane: cluster.control_plane.clone(),
        pools: pools.iter().map(|read| read.spec.clone()).collect(),
        apps: apps.iter().map(|read| read.spec.clone()).collect(),
        budgets: Vec::new(),
        groups: IdVec::new(),
        probes: IdVec::new(),
        webhooks: IdVec::new(),
        quota: cluster.instance_quota,
        timings: cluster.timings.clone(),
        horizon: limits.horizon,
        tail: limits.tail,
        layout: Arc::default(),
        controller_limits: cluster.control_plane_options.controller_limits,
        counted: ctx.counted.clone(),
        operators: Default::default(),
        network: Default::default(),
        needs: Default::default(),
        revisions: Default::default(),
        new_node_errors: Ratio::ZERO,
        has_window: false,
        pdb_names: Default::default(),
    }
}

fn check_across_tables(
    spec: &Spec,
    cluster: &cluster::ParsedCluster,
    pools: &[pool::ParsedPool],
    apps: &[ParsedWorkload<'_>],
    (strategy, control_plane_hosting): (&SelectedStrategy, ControlPlaneHosting),
    problems: &Diagnostics,
) {
    let layout = &spec.layout;
    let absent = spec.revisions.absent.iter().map(|app| spec.apps[*app].name.as_str()).collect_vec();
    if let Some(place) = cluster.etcd.external {
        checks::check_external_etcd(spec, layout, place, problems);
    }
    let cluster = &cluster.source_locations;
    let input =
        checks::CrossTableCheckInput { spec, layout, absent, cluster, pools, apps, strategy, control_plane_hosting };
    checks::run_cross_table_checks(&input, problems);
}

/// Reads and validates all tables of a scenario. `name` is the name to use if it has no `name` key.
pub(in crate::scenario) fn read_scenario_tables(
    root: &Table,
    name: &str,
    own: &Extensions,
    earlier_runbook: Option<&Runbook>,
    problems: &Diagnostics,
) -> ParsedScenarioTables {
    let ctx = ReadContext::new(root, own, problems);
    let expanded = count::expand(root, &ctx.counted, problems);
    read_expanded(ctx, &cloud::use_cloud_balancers(&expanded), name, earlier_runbook)
}

/// Reads a scenario that has one table for each workload.
fn read_expanded(mut ctx: ReadContext<'_>, root: &Table, name: &str, prior: Option<&Runbook>) -> ParsedScenarioTables {
    let problems = ctx.problems;
    let mut reader = Reader::new(root, problems);
    let (name, description) = ctx.read_header(&mut reader, name);
    let mut verdict_settings = ctx.read_caveats(&mut reader);
    let mut cluster = cluster::read_cluster_table(&mut ctx, &reader.get(keys::CLUSTER));
    let mut pools = pool::read_node_pools(&mut ctx, &reader.get(keys::NODE_POOL));
    let mut apps = app::read_workloads(&mut ctx, &reader.get(keys::APP), &pools, &cluster.control_plane);
    let budgets = pdb::read_all_pdbs(&mut ctx, &reader.get(keys::BUDGET), &apps);
    let mut strategy = strategy::read_strategy_table(&mut ctx, &reader.get(keys::STRATEGY), &pools);
    let rollback = read_rollback(&mut ctx, &reader.get(keys::ROLLBACK));
    let rollouts = rollout::read_rollouts(&mut ctx, &reader.get(keys::ROLLOUT), &mut apps);
    let objectives = objective::read_objectives(&mut ctx, &reader.get(keys::OBJECTIVE), collect_allowances(&apps));
    let limits = ctx.read_limits(&mut reader, &strategy, objectives.max_duration, &apps);
    let groups = traffic::read_client_groups(&mut ctx, &apps, &pools);
    let webhooks = webhook::read_webhooks(&mut ctx, &reader.get(keys::WEBHOOK), &apps);
    let hosting = ctx.resolve_plane(&mut cluster, &mut strategy, &mut pools);
    cluster.control_plane.system_guards = webhooks.system_guards;
    let base = base_spec(&ctx, &cluster, &pools, &apps, &limits.limits);
    let mut spec = Spec { budgets, groups, webhooks: webhooks.specs, ..base };
    let ParsedPrepared { commands, revisions, owners } = read_prepared(&mut ctx, &reader.get(keys::PREPARED), &spec);
    spec = Spec { revisions, pdb_names: ctx.pdb_names.clone(), ..spec };
    let layout = ctx.read_cluster_layout(&mut reader, &cluster, &pools, &apps, owners, &mut spec);
    ctx.resolve_references(&mut reader, &apps, webhooks.eviction_hooks, layout, &mut spec);
    verdict_settings.mark_guesses(&mut spec);
    spec.control_plane.distant_zones = etcd::resolve_zones(&cluster.distant_zones, &spec, &spec.layout, problems);
    check_across_tables(&spec, &cluster, &pools, &apps, (&strategy, hosting), problems);
    let faults = fault::read_faults(&mut ctx, &reader.get(keys::FAULT), Targets { spec: &spec, layout: &spec.layout });
    let concurrent_actors = actors::read_actor_tables(&mut ctx, &reader.get(keys::ACTOR), &spec);
    verdict_settings.assume_unstated(&strategy, &concurrent_actors, (&cluster, &pools, &apps), &spec);
    let objects = apps.iter().map(|app| app.object_name.clone()).collect();
    ctx.invariants = invariant::read_invariants(&mut ctx, &reader.get(keys::INVARIANT), &spec, &objects);
    let accept = reader.get(gaps::ACCEPT);
    let runbook = strategy.parse_runbook(prior, (!problems.has_errors()).then_some((&spec, &spec.layout)));
    verdict_settings.add_etcd_problems(problems, &cluster, &strategy, runbook.as_deref(), &accept);
    verdict_settings.add_warnings(&spec, &objects, &strategy, runbook.is_some(), &accept);
    let accept_list = verdict_settings.accept(&ctx, &accept, &strategy, &objects, &mut spec);
    let limits = horizon::extend(&mut ctx, limits, (&strategy, &pools), runbook.as_deref(), rollback, &mut spec);
    let focus = focus::read(&ctx, &reader.get(keys::CLUSTER), &spec, &objects);
    ctx.finish(reader);
    ParsedScenarioTables {
        focus,
        pool_strategies: pool_strategy::collect(&pools, &strategy),
        prices: pool::collect_pool_prices(&pools, problems),
        name,
        description,
        spec: Arc::new(spec),
        control_plane_hosting: hosting,
        rebalancing: pool::build_zone_rebalancer(&pools),
        pools_with_boot_time: pool::with_boot_time(&pools),
        stress: cluster.stress,
        object_names: objects,
        accept_list,
        time_at_risk_limits: collect_risk_limits(&apps, &objectives, problems),
        roles: apps.iter().map(|app| app.role).collect(),
        strategy,
        runbook,
        prepared: commands,
        rollback,
        rollouts,
        concurrent_actors,
        faults,
        objectives,
        invariants: Arc::new(ctx.invariants),
        limits,
        verdict_settings,
        resolved_toml: ctx.resolved_toml.text().to_owned(),
        presets: ctx.presets.into_iter().collect_vec(),
    }
}

impl<'a> ReadContext<'a> {
    pub(in crate::scenario) fn new(
        root: &Table,
        custom_catalog: &'a Extensions,
        problems: &'a Diagnostics,
    ) -> ReadContext<'a> {
        ReadContext {
            problems,
            custom_catalog,
            resolved_toml: ResolvedTomlWriter::default(),
            cloud: ManagedKubernetesCloud::from_scenario_toml(root),
            strategy: cloud::strategy_name(root).map(str::to_owned),
            is_kops: cloud::uses_kops_strategy(root),
            slows_defaults: false,
            shutdown_grace: Span::ZERO,
            presets: VecSet::new(),
            invariants: LimitSet::default(),
            counted: count::find(root),
            pdb_names: Default::default(),
        }
    }

    /// Reports the keys that nothing has read, and completes the resolved scenario.
    fn finish(&mut self, root: Reader<'_>) {
        root.finish();
        count::finish(self);
    }

    /// Reads `[[resource_quota]]`, and resolves it together with all other keys that say where pods may run.
    fn read_cluster_layout(
        &mut self,
        reader: &mut Reader<'_>,
        cluster: &cluster::ParsedCluster,
        pools: &[pool::ParsedPool],
        apps: &[ParsedWorkload<'_>],
        owners: BTreeMap<AppId, AppId>,
        spec: &mut Spec,
    ) -> ClusterLayout {
        let parsed = ParsedSchedulingConfig {
            control_plane: &cluster.control_plane_options.node_group,
            hides_control_plane: cluster.control_plane_options.is_hidden,
            pools: pools.iter().map(|pool| &pool.nodes).collect_vec(),
            apps: apps.iter().map(|app| &app.pods).collect_vec(),
            quotas: quota::read_quotas(self, &reader.get(keys::RESOURCE_QUOTA), spec),
            allows_pending_pods: cluster.allows_pending_pods,
            has_old_roles: self.is_kops && !spec.control_plane.from.at_least(1, CONTROL_PLANE_ROLE_MINOR),
            owners,
        };
        let mut layout = compile::compile_cluster_layout(parsed, spec, self.problems);
        layout.etcd_pool = cluster.etcd.external.map(|_| PoolId::from_index(pools.len() - 1));
        layout.awaits_empty_nodes = pool::awaits_empty_nodes(self, pools);
        layout
    }

    /// Adds what refers to other workloads or to the layout: the network, operators, subnets, probes and Services.
    fn resolve_references(
        &mut self,
        reader: &mut Reader<'_>,
        apps: &[ParsedWorkload<'_>],
        eviction_hooks: Vec<EvictionHook>,
        mut layout: ClusterLayout,
        spec: &mut Spec,
    ) {
        network::resolve(apps, spec, self.problems);
        spec.operators = operators::resolve_operators(apps, eviction_hooks, spec, &layout, self.problems);
        layout.subnets = subnet::read_subnets(self, &reader.get(keys::SUBNET), spec);
        spec.layout = Arc::new(layout);
        spec.probes = probe::read_synthetic_probes(self, &reader.get(keys::PROBE), spec);
        services::resolve(apps, spec, self.problems);
        crate::scenario::workload::needs::resolve(apps, spec, self.problems);
    }

    /// Settles who runs the control plane and how, and adds the pool of an external etcd.
    fn resolve_plane(
        &self,
        cluster: &mut cluster::ParsedCluster,
        strategy: &mut SelectedStrategy,
        pools: &mut Vec<pool::ParsedPool>,
    ) -> ControlPlaneHosting {
        let hosting = self.resolve_hosting(cluster, strategy);
        cluster.etcd.add_pool(self, &cluster.control_plane, pools);
        self.apply_tool_defaults(cluster, strategy);
        hosting
    }

    /// Applies the defaults of the control plane that depend on the tool that set it up.
    fn apply_tool_defaults(&self, cluster: &mut cluster::ParsedCluster, strategy: &SelectedStrategy) {
        let tool = strategy.descriptor();
        let plane = &mut cluster.control_plane;
        let is_kubeadm = tool.uses_kubeadm && !self.is_kops && !plane.managed;
        let is_unstated = !cluster.control_plane_options.states_kubelet_to;
        let kubelets_turn_local = is_kubeadm && is_unstated && !plane.from.at_least(1, LOCAL_KUBELET_MINOR);
        plane.kubelets_balanced |= kubelets_turn_local;
        plane.kubelets_turn_local = kubelets_turn_local;
        plane.packaging = (tool.packaging)(&strategy.values);
        plane.restart_delay = tool.restart_delay;
        plane.renews_etcd = cluster.etcd.is_renewed(tool.etcd_source, plane);
        plane.open_versions = strategy.hops.open_versions(plane, cluster.states_patch);
        plane.leader = cluster.control_plane_options.leader;
        plane.zone_network = cluster.zone_network;
    }

    /// Determines whether the control plane is managed, and the intermediate versions for the control plane and the
    /// workers.
    fn resolve_hosting(
        &self,
        cluster: &mut cluster::ParsedCluster,
        strategy: &mut SelectedStrategy,
    ) -> ControlPlaneHosting {
        let plane = ControlPlaneHosting::resolve(cluster.control_plane_options.managed, strategy, self.problems);
        cluster.control_plane.managed = plane.provider().is_some();
        let skew = strategy.descriptor().skew.under(plane.provider());
        self.resolve_upgrade_path(cluster, strategy, skew);
        plane
    }

    /// Sets the intermediate Kubernetes versions that the upgrade passes through, in the cluster and the strategy.
    fn resolve_upgrade_path(
        &self,
        cluster: &mut cluster::ParsedCluster,
        strategy: &mut SelectedStrategy,
        skew: SkewPolicy,
    ) {
        let (plane, target) = (&mut cluster.control_plane, cluster.source_locations.target_version);
        if !cluster.source_locations.has_valid_versions {
            return;
        }
        if strategy.is_calculated() {
            return intermediate_versions::check_direction(self, plane.from, plane.to, target);
        }
        if strategy.is_runbook_strategy() {
            strategy.hops.adapt_to_runbook(self, plane.managed);
        }
        let versions = strategy.hops.control_plane_versions(self, plane.from, plane.to, target);
        plane.hops = intermediate_versions::pair_with_etcd_versions(plane, &versions, of_kubernetes);
        if versions.len() > 1 && !strategy.is_runbook_strategy() {
            strategy.goals = hop_targets(plane.from, &versions, strategy.hops.jump.then_some(skew));
        }
    }

    fn read_limits(
        &mut self,
        reader: &mut Reader<'_>,
        strategy: &SelectedStrategy,
        max_duration: Option<Span>,
        apps: &[ParsedWorkload<'_>],
    ) -> ParsedLimits {
        // At worst, the pods finish their tasks one after another.
        let tasks = apps.iter().filter_map(|app| Some(app.spec.task_time? * u64::from(app.spec.replicas))).sum();
        objective::read_limits(self, &reader.get(keys::LIMITS), strategy, max_duration, tasks)
    }

    fn read_caveats(&mut self, reader: &mut Reader<'_>) -> InputGapsAndAssumptions {
        let strict = self.read_and_record(reader, keys::STRICT);
        let unused = self.read_and_record(reader, keys::UNUSED).owned_strings();
        let left_out = self.read_and_record(reader, keys::LEFT_OUT).owned_strings();
        let (gaps, preflight) = gaps::read_gaps(self, reader);
        let assumed = assumed::read_assumed_values_table(&mut self.resolved_toml, &reader.get(keys::ASSUMED));
        InputGapsAndAssumptions {
            strict: strict.bool().unwrap_or(keys::STRICT.of),
            gaps,
            preflight,
            unused,
            left_out,
            assumed,
        }
    }

    /// Returns the scenario's name and description.
    fn read_header(&mut self, reader: &mut Reader<'_>, file_stem: &str) -> (String, String) {
        let schema = reader.get(keys::FORMAT);
        let _ = schema.u32(SCHEMA..=SCHEMA);
        let name = reader.get(keys::NAME).name().map_or_else(|| name_from_stem(file_stem), str::to_owned);
        let about = reader.get(keys::ABOUT).string().unwrap_or_default().to_owned();
        self.resolved_toml.write_line(&format!("schema = {SCHEMA}"));
        self.resolved_toml.write_string(keys::NAME.name, &name);
        self.resolved_toml.write_string(keys::ABOUT.name, &about);
        crate::scenario::grid::variant::check_variant_tables(self, &reader.get(keys::VARIANT));
        (name, about)
    }
}

/// Derives a default scenario name from a file stem. It must be a DNS label, so that the saved scenario parses again.
fn name_from_stem(file_stem: &str) -> String {
    if is_label(file_stem) {
        file_stem.to_owned()
    } else {
        label_of(file_stem).unwrap_or_else(|| "scenario".to_owned())
    }
}
