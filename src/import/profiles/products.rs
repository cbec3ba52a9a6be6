//! Recognizes installations of known software, such as databases and operators, among the imported workloads, and adds
//! their scenario settings.

use super::claims::StorageSystemPvcs;
use super::expression::{ExprValue, ExprVariables};
use super::matcher::LabelPatterns;
use super::operator_rule::ReplicationAndOperatorRule;
use super::roles::ServicesByLabel;
use super::scenario_keys::InstallationSettings;
use super::{ProductProfile, ProductProfiles};
use crate::base::{Collect, VecMap, VecSet};
use crate::import::apps::network::calls;
use crate::import::apps::network::services::Service;
use crate::import::apps::scheduling::inventory::NodeInventory;
use crate::import::apps::settings::mounted_config_maps;
use crate::import::apps::{App, WorkloadKind};
use crate::import::message::{Message, code};
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::objects::{Object, ObjectId};
use crate::import::output::basis::Basis;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{LineValue, Origin, ScenarioTable, toml_array};
use crate::import::syntax::pattern::GlobPattern;
use crate::import::syntax::tree::YamlRef;
use crate::world::spec::operator_keys::MAX_STORAGE_COUNT;

/// A leader and two followers, of which one serves while the other moves.
const MIN_MEMBERS_FOR_READS: u32 = 3;

/// The workloads that form one installation, such as a database cluster, and the rule that matched them.
struct SoftwareInstallation<'p> {
    profile: &'p ProductProfile,
    rule: &'p ReplicationAndOperatorRule,
    /// The name of this instance of the software, such as a database cluster's name. It is the value of the label that
    /// its workloads share (`group_by`), or else the name of its only workload.
    instance: String,
    /// The indexes of the installation's workloads among all imported workloads. The first is the main workload.
    workload_indices: Vec<usize>,
}

struct SoftwareInstallationWithSettings<'p> {
    installation: SoftwareInstallation<'p>,
    settings: InstallationSettings,
}

#[derive(Default)]
pub(crate) struct DetectedInstallations<'p, 'a> {
    products: Vec<SoftwareInstallationWithSettings<'p>>,
    /// The indexes of the workloads behind each Service that selects pods by a leader or follower label.
    pub(crate) workloads_by_role_service: VecMap<ObjectId<'a>, VecSet<usize>>,
    /// The Services that select followers, but whose requests are simulated as going to the leader.
    follower_services: VecSet<ObjectId<'a>>,
    /// The PodDisruptionBudgets that an operator rewrites during a drain. Their limits in the input are not simulated.
    operator_pdbs: VecSet<ObjectId<'a>>,
    pub(crate) warnings: Vec<Message>,
}

struct InstallationDetectionInput<'c, 'a> {
    apps: &'c [App<'a>],
    index: &'c ObjectIndex<'a>,
    services: ServicesByLabel<'a>,
    format_location: &'c dyn Fn(YamlRef<'_>) -> String,
}

impl ProductProfiles {
    /// The first matching rule, or a later one of its profile if the workload has fewer pods than `min_members`.
    fn operator_rule_for(&self, app: &App<'_>) -> Option<(&ProductProfile, &ReplicationAndOperatorRule)> {
        let matching = self.workload_rules().filter(|(_, rule)| rule.matches(app));
        let rules = matching.filter_map(|(profile, rule)| Some((profile, rule.operator.as_ref()?))).collect_vec();
        let first = *rules.first()?;
        let mut own = rules.into_iter().filter(|(profile, _)| profile.name == first.0.name);
        own.find(|(_, rule)| rule.group_by_label.is_some() || app.replicas.value >= rule.min_members).or(Some(first))
    }

    fn group_workloads(&self, apps: &[App<'_>]) -> Vec<SoftwareInstallation<'_>> {
        let mut all: Vec<SoftwareInstallation<'_>> = Vec::new();
        let mut groups: VecMap<(&str, &str), Vec<usize>> = VecMap::new();
        for (index, app) in apps.iter().enumerate() {
            let Some((profile, rule)) = self.operator_rule_for(app) else { continue };
            let label = app.labels.iter().find(|(key, _)| Some(*key) == rule.group_by_label.as_deref());
            let instance = label.map_or(app.object.name, |(_, value)| value);
            let known = groups.entry((app.object.namespace, instance)).or_default();
            match known.iter().find(|at| label.is_some() && std::ptr::eq(all[**at].rule, rule)) {
                Some(at) => all[*at].workload_indices.push(index),
                None => {
                    known.push(all.len());
                    let instance = instance.to_owned();
                    all.push(SoftwareInstallation { profile, rule, instance, workload_indices: vec![index] });
                }
            }
        }
        all
    }

    /// Finds the installations of known software, such as databases and operators, among the workloads.
    /// `format_location` formats a location as `FILE:LINE`.
    pub(crate) fn detect_installations<'p, 'a>(
        &'p self,
        objects: &[Object<'a>],
        apps: &[App<'a>],
        index: &ObjectIndex<'a>,
        format_location: &dyn Fn(YamlRef<'_>) -> String,
    ) -> DetectedInstallations<'p, 'a> {
        let context =
            InstallationDetectionInput { apps, index, services: ServicesByLabel::new(objects), format_location };
        let mut products = DetectedInstallations::default();
        for mut installation in self.group_workloads(apps) {
            // Move a workload that holds data to the front, because the first workload gets the replication settings.
            let members = installation.workloads_with_labels(installation.rule.members.as_ref(), apps);
            let first = installation.workload_indices.iter().position(|index| members.contains(index));
            installation.workload_indices.swap(0, first.unwrap_or(0));
            if installation.meets_requirements(&context) {
                products.add_installation(installation, &context);
            }
        }
        products
    }
}

impl SoftwareInstallation<'_> {
    /// The indices of this installation's workloads whose pod labels match `labels`, or all for `None`.
    fn workloads_with_labels(&self, labels: Option<&LabelPatterns>, apps: &[App<'_>]) -> Vec<usize> {
        let matches = |index: &usize| labels.is_none_or(|labels| labels.matches_labels(&apps[*index].labels));
        self.workload_indices.iter().copied().filter(matches).collect_vec()
    }

    /// Whether the installation has the rule's `min_members`, and a leader Service if the rule needs one.
    fn meets_requirements(&self, context: &InstallationDetectionInput<'_, '_>) -> bool {
        let apps = || self.workload_indices.iter().map(|index| &context.apps[*index]);
        // A DaemonSet's pod count follows from the nodes, not from `replicas`, so it is taken to suffice.
        let pods =
            |app: &App<'_>| if app.workload_kind == WorkloadKind::DaemonSet { u32::MAX } else { app.replicas.value };
        let InstallationDetectionInput { services, apps: all_apps, .. } = context;
        let has_leader_service =
            |app: &App<'_>| !services.selecting_role(&self.rule.leader_labels, app, all_apps).is_empty();
        apps().map(pods).fold(0, u32::saturating_add) >= self.rule.min_members
            && (!self.rule.needs_leader_service || apps().any(has_leader_service))
    }

    /// Binds the variables that every `$(...)` expression may use: `instance` (the installation's name), `pod` (the pod
    /// spec), `config` (the files of mounted ConfigMaps) and `classes` (StorageClasses). Also binds the rule's `count`.
    fn expression_variables<'a>(
        &self,
        claims: &StorageSystemPvcs<'a>,
        context: &InstallationDetectionInput<'_, 'a>,
    ) -> ExprVariables<'a> {
        let (app, mut scope) = (&context.apps[self.workload_indices[0]], ExprVariables::default());
        let mounted = mounted_config_maps(app, context.index);
        let files = mounted.filter_map(|map| map.yaml.field("data")).flat_map(YamlRef::map_entries);
        scope.define_variable("instance", [ExprValue::literal(&self.instance)]);
        scope.define_variable("pod", [ExprValue::Node(app.pod_spec)]);
        scope.define_variable("config", files.map(|(_, text)| ExprValue::Node(text)));
        scope.define_variable("classes", claims.classes.iter().map(|class| ExprValue::Node(class.yaml)));
        for (name, labels) in &self.rule.counts {
            let workloads = self.workloads_with_labels(Some(labels), context.apps).into_iter();
            let pods: u64 = workloads.map(|index| u64::from(context.apps[index].replicas.value)).sum();
            scope.define_variable(name, [ExprValue::literal(pods)]);
        }
        scope
    }

    /// For software that consists of several workloads, records which of the others also hold data (`replication.with`)
    /// and which vote in the quorum (`replication.voters`).
    fn record_members(&self, settings: &mut InstallationSettings, apps: &[App<'_>]) {
        let (first, location) = (self.workload_indices[0], apps[self.workload_indices[0]].object.yaml.location());
        let members = self.workloads_with_labels(self.rule.members.as_ref(), apps);
        let with = members.iter().copied().filter(|index| *index != first).collect_vec();
        if !with.is_empty() {
            settings.set_from_input("replication.with", workload_names_as_toml(&with, apps), location);
        }
        let voters = self.rule.voters.as_ref().map(|labels| self.workloads_with_labels(Some(labels), apps));
        match voters.filter(|_| settings.setting_value("replication.quorum") == Some(&"majority".into())) {
            // No workload votes in the quorum. That can be valid: Kafka's quorum may be a separate ZooKeeper ensemble.
            Some(voters) if voters.is_empty() => {
                settings.remove_setting("replication.quorum");
                if settings.setting_value("replication.min_in_sync").is_none() {
                    let message = format!("`voters` of the profile `{}` matches no workload", self.profile.name);
                    let fix = "correct `voters`, or add the voting workloads";
                    let object = &apps[first].object;
                    let gap = UnsimulatedInput::for_unsupported_field("replication.voters", object, message, fix);
                    settings.unsimulated_inputs.push(gap);
                }
            }
            Some(voters) if voters != members => {
                settings.set_from_input("replication.voters", workload_names_as_toml(&voters, apps), location)
            }
            Some(_) | None => {}
        }
    }
}

fn workload_names_as_toml<'i>(indexes: impl IntoIterator<Item = &'i usize>, apps: &[App<'_>]) -> LineValue {
    toml_array(indexes.into_iter().map(|index| &apps[*index].name))
}

impl<'p, 'a> DetectedInstallations<'p, 'a> {
    fn add_installation(
        &mut self,
        installation: SoftwareInstallation<'p>,
        context: &InstallationDetectionInput<'_, 'a>,
    ) {
        let (rule, apps) = (installation.rule, context.apps);
        let App { object, workload_kind, .. } = apps[installation.workload_indices[0]];
        let find_claims = |provisioner| StorageSystemPvcs::find_by_provisioner(provisioner, apps, context.index);
        let claims = rule.storage_provisioner.as_ref().map(find_claims).unwrap_or_default();
        let mut scope = installation.expression_variables(&claims, context);
        let resource = self.bind_custom_resource(&installation, &mut scope, context);
        rule.lookups.bind_results_as_variables(&mut scope, context.index, Some(object.namespace));
        let mut settings = InstallationSettings::from_rule(installation.profile, rule, &scope, &object);
        if let Some(resource) = resource.filter(|_| settings.setting_value("operator.resource").is_none()) {
            settings.set_from_input("operator.resource", &resource, object.yaml.location());
        }
        // A scenario accepts `replication.volumes` only for a DaemonSet.
        if let Some(location) = claims.example_location.filter(|_| workload_kind == WorkloadKind::DaemonSet) {
            let volumes = claims.count.clamp(1, MAX_STORAGE_COUNT);
            settings.set_from_input("replication.volumes", volumes, location);
            let users = workload_names_as_toml(&claims.mounting_workloads, apps);
            settings.set_from_input("replication.used_by", users, location);
        }
        if rule.is_replicated {
            installation.record_members(&mut settings, apps);
            self.record_role_services(&installation, &mut settings, context);
            self.record_operator_pdbs(&installation, &mut settings, &scope, context);
        }
        self.products.push(SoftwareInstallationWithSettings { installation, settings });
    }

    /// Finds the custom resource from which an operator creates the installation, makes it the object that expressions
    /// in `scope` read, and returns its name. Warns if it is not in the input.
    fn bind_custom_resource(
        &mut self,
        installation: &SoftwareInstallation<'_>,
        scope: &mut ExprVariables<'a>,
        context: &InstallationDetectionInput<'_, 'a>,
    ) -> Option<String> {
        let (query, workload) =
            (installation.rule.custom_resource.as_ref()?, context.apps[installation.workload_indices[0]].object);
        if let Some(found) = query.find_matching_objects(context.index, Some(workload.namespace), scope).first() {
            scope.object = Some(found.yaml);
            return Some(format!("{} {}/{}", found.kind_name, workload.namespace, found.name));
        }
        let name = query.name_or_label_pattern(scope).filter(|name| !name.contains(['*', '=']));
        let name = name.map_or_else(
            || format!("the {}", query.kind),
            |name| format!("{} {}/{name}", query.kind, workload.namespace),
        );
        let text =
            format!("{name} is not in the input, so the settings of {} are assumed", installation.profile.product_name);
        let help = "add it, or export it with `$(rollproof import --print-command --context NAME)`";
        self.warnings
            .push(Message::warning(code::DOUBTFUL, (context.format_location)(workload.yaml), text).with_help(help));
        Some(name)
    }

    /// Records the Services that select pods by a leader or follower label. If a workload has both kinds of Service,
    /// requests are simulated only to the leader.
    fn record_role_services(
        &mut self,
        installation: &SoftwareInstallation<'_>,
        settings: &mut InstallationSettings,
        context: &InstallationDetectionInput<'_, 'a>,
    ) {
        let (rule, apps) = (installation.rule, context.apps);
        for (labels, role) in [(&rule.leader_labels, "leader"), (&rule.follower_labels, "followers")] {
            for index in &installation.workload_indices {
                for service in context.services.selecting_role(labels, &apps[*index], apps) {
                    self.workloads_by_role_service.entry(service.identity()).or_default().insert(*index);
                    if settings.setting_value("replication.service").is_none() && settings.has_leader() {
                        settings.set_from_input("replication.service", role, service.yaml.location());
                    } else if settings.setting_value("replication.service") != Some(&role.into()) {
                        self.follower_services.insert(service.identity());
                    }
                }
            }
        }
    }

    /// Reports each called Service that has at most one follower to select.
    pub(crate) fn report_lone_followers(
        &self,
        apps: &mut [App<'a>],
        services: &[Service<'a>],
        index: &ObjectIndex<'a>,
    ) {
        for service in services.iter().filter(|it| self.follower_services.contains(&it.object.identity())) {
            let members = service.apps.iter().map(|app| apps[*app].replicas.value).fold(0, u32::saturating_add);
            let Some(first) = service.apps.first().filter(|_| members < MIN_MEMBERS_FOR_READS) else { continue };
            let Some(caller) = calls::find_caller(service, apps, index) else { continue };
            let message = format!(
                "{} calls {}, which has no pod while the only follower moves; its calls are simulated as going to \
                 the leader",
                caller.object.display_name(),
                service.object.display_name()
            );
            let fix = "run three members, or send these requests to the leader's Service";
            let gap = UnsimulatedInput::for_unsupported_field("selector", &service.object, message, fix);
            apps[*first].table.unsimulated_inputs.push(gap);
        }
    }

    /// Records the PodDisruptionBudgets that the installation's operator manages. The `operator.pdb` setting is
    /// simulated in their place. If the input has no such PDB, the operator is treated as managing none.
    fn record_operator_pdbs(
        &mut self,
        installation: &SoftwareInstallation<'_>,
        settings: &mut InstallationSettings,
        scope: &ExprVariables<'_>,
        context: &InstallationDetectionInput<'_, 'a>,
    ) {
        let (rule, indices) = (installation.rule, &installation.workload_indices);
        let manages_no_pdb = settings.setting_value("operator.pdb").is_none_or(|pdb| pdb.as_str() == Some("none"));
        if rule.pdb_name_patterns.is_empty() || manages_no_pdb {
            return;
        }
        let patterns = rule.pdb_name_patterns.iter().filter_map(|it| it.render(scope));
        let names = patterns.map(|it| GlobPattern::new(&it)).collect_vec();
        let is_own = |pdb: &Object<'_>| {
            names.iter().any(|name| name.fits(pdb.name))
                && indices.iter().any(|index| rule.pdb_selects_any_role(pdb, &context.apps[*index]))
        };
        let own = context.index.all_of_kind("PodDisruptionBudget").filter(is_own).collect_vec();
        if own.is_empty() {
            settings.remove_setting("operator.pdb");
        }
        self.operator_pdbs.extend(own.iter().map(Object::identity));
    }

    /// The indexes of the workloads that belong to an installation.
    pub(crate) fn workloads(&self) -> VecSet<usize> {
        self.products.iter().flat_map(|it| &it.installation.workload_indices).copied().collect_set()
    }

    /// The PodDisruptionBudgets among `objects` whose limits stay as they are during a drain.
    pub(crate) fn unmanaged_pdbs(&self, objects: &[Object<'a>]) -> Vec<Object<'a>> {
        let is_unmanaged =
            |object: &&Object<'a>| object.kind == Kind::Pdb && !self.operator_pdbs.contains(&object.identity());
        objects.iter().filter(is_unmanaged).copied().collect_vec()
    }

    /// Adds the replication and operator settings of each detected installation to its workloads. Call this after
    /// autoscalers have been applied.
    pub(crate) fn add_replication_settings(&self, apps: &mut [App<'_>]) {
        for SoftwareInstallationWithSettings { installation, settings } in &self.products {
            let first = installation.workload_indices[0];
            apps[first].table.unsimulated_inputs.extend(settings.unsimulated_inputs.iter().cloned());
            if !installation.rule.is_replicated {
                continue;
            }
            if installation.workload_indices.iter().any(|index| apps[*index].table.has_key("hpa")) {
                let object = apps[first].object;
                let message = format!("{} is autoscaled, so its replication is not simulated", object.display_name());
                let fix = "remove its autoscaler from the input, to simulate a fixed number of members";
                let gap = UnsimulatedInput::for_unsupported_field("replication", &object, message, fix);
                apps[first].table.unsimulated_inputs.push(gap);
                continue;
            }
            for &index in &installation.workload_indices {
                let app = &mut apps[index];
                app.table.lines.extend(settings.workload_toml_lines(index == first));
                let has_bare_pods = app.object.kind == Kind::Pod && app.workload_kind == WorkloadKind::StatefulSet;
                if has_bare_pods && !app.table.has_key("pod_management") {
                    let reason = "an operator replaces each pod on its own";
                    app.table.add_assumed(Basis::Default, "pod_management", "Parallel", reason);
                }
            }
        }
    }

    /// Sets `replication.leader_node` for each replicated installation whose leader pod is in the input and has a
    /// leader label.
    pub(crate) fn add_initial_leader_nodes(&self, apps: &mut [App<'_>], inventory: &NodeInventory) {
        let replicated = self.products.iter().filter(|it| it.installation.rule.is_replicated);
        for SoftwareInstallationWithSettings { installation, settings } in replicated {
            let leader =
                installation.workload_indices.iter().find_map(|index| installation.rule.leader_pod(&apps[*index]));
            let node = leader.and_then(|pod| pod.yaml.get("spec.nodeName"));
            let table = &mut apps[installation.workload_indices[0]].table;
            let needs_leader_node = settings.has_leader()
                && table.has_key("replication.leader")
                && !table.has_key("replication.leader_node");
            let Some((at, name)) = node.and_then(|at| Some((at, at.text()?))) else { continue };
            if needs_leader_node && inventory.names.contains(name) {
                table.add_from_input("replication.leader_node", name, at.location());
            }
        }
    }

    /// Adds the `evictions` settings of each recognized eviction webhook to its table in `webhooks`, and removes the
    /// "not simulated" report for that webhook from `cluster`. If the webhook's server is in the input but its
    /// ValidatingWebhookConfiguration is not, reports that instead.
    pub(crate) fn configure_webhooks(
        &self,
        webhooks: &mut [ScenarioTable],
        apps: &mut [App<'_>],
        cluster: &mut ScenarioTable,
    ) {
        for SoftwareInstallationWithSettings { installation, settings } in &self.products {
            let Some(labels) = &installation.rule.eviction_webhook_pods else { continue };
            let covered = (0..apps.len()).filter(|index| labels.matches_labels(&apps[*index].labels)).collect_vec();
            let (list, server) = (workload_names_as_toml(&covered, apps), &mut apps[installation.workload_indices[0]]);
            let is_own = |table: &&mut ScenarioTable| {
                let mut rules = table.value("rules").and_then(|rules| rules.plain()?.as_array()).into_iter().flatten();
                table.value("app").and_then(LineValue::as_str) == Some(&server.name)
                    && rules.any(|rule| rule.as_str() == Some(EVICTION_WEBHOOK_RULE))
            };
            let own = webhooks.iter_mut().filter(is_own).collect_vec();
            if own.is_empty() && !covered.is_empty() {
                let message = format!("the eviction webhook of {} is not in the input", server.object.display_name());
                let fix = "add its ValidatingWebhookConfiguration and Service";
                let gap = UnsimulatedInput::for_unsupported_field("evictions", &server.object, message, fix);
                server.table.unsimulated_inputs.push(gap);
            }
            for table in own {
                let rules = table.find_line_by_key("rules").map(|row| &row.origin);
                if let Some(Origin::Taken(rules)) = rules {
                    let is_about_rules = |gap: &UnsimulatedInput| {
                        gap.id.ends_with(":resources")
                            && gap.location.file == rules.file
                            && gap.location.line >= rules.line
                    };
                    let about = cluster.unsimulated_inputs.iter().enumerate().filter(|(_, gap)| is_about_rules(gap));
                    if let Some((at, _)) = about.min_by_key(|(_, gap)| gap.location) {
                        cluster.unsimulated_inputs.remove(at);
                    }
                }
                table.add_from_input("evictions.of", list.clone(), server.object.yaml.location());
                table.lines.extend(settings.webhook_lines());
            }
        }
    }
}

/// The entry of a webhook's `rules` that matches evictions.
const EVICTION_WEBHOOK_RULE: &str = "CREATE pods/eviction";
