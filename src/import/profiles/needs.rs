//! The `[[need]]` tables of a profile: which workloads need one of the product's, and for what.

use super::ProductProfiles;
use super::expression::{ExprValue, ExprVariables, Expression, ExpressionTemplate};
use super::matcher::{WorkloadMatcher, parse_glob_patterns};
use super::network::parse_table;
use super::operator_rule::parse_string_or_list;
use super::query::ObjectQuery;
use crate::base::{Collect, VecSet};
use crate::config::selector::Selector;
use crate::config::{Reader, code};
use crate::import::apps::needs::mounts::Mount;
use crate::import::apps::needs::{Input, Links};
use crate::import::apps::software::args_and_env;
use crate::import::apps::{App, WorkloadKind};
use crate::import::objects::Object;
use crate::import::syntax::pattern::GlobPattern;
use crate::import::syntax::tree::{Location, YamlRef};
use crate::world::spec::needs::NeedStep;

const VARIABLES: [&str; 4] = ["item", "provisioner", "parameters", "claim"];

#[derive(Clone, Debug)]
pub(super) struct NeedRule {
    steps: Vec<NeedStep>,
    /// Empty if any workload can have the need.
    matchers: Vec<WorkloadMatcher>,
    source: Source,
    conditions: Vec<Expression>,
    target: Target,
}

/// What in the input shows the need.
#[derive(Clone, Debug)]
enum Source {
    Workload,
    /// A volume of one of these provisioners or, if the input lacks its StorageClass, of these classes.
    Volume {
        provisioners: Vec<GlobPattern>,
        classes: Vec<GlobPattern>,
    },
    Resource(Resource),
}

/// A custom resource that selects the pods with the need.
#[derive(Clone, Debug)]
struct Resource {
    queries: Vec<ObjectQuery>,
    each: Option<Expression>,
    pods: Option<ExpressionTemplate>,
    is_cluster_wide: bool,
    /// The label under which the selector sees a pod's namespace.
    namespace_label: Option<String>,
}

#[derive(Clone, Debug)]
enum Target {
    Workload {
        matchers: Vec<WorkloadMatcher>,
        namespace: Option<ExpressionTemplate>,
        /// The end of one of its arguments, or of a variable as `NAME=VALUE`.
        argument: Option<ExpressionTemplate>,
        /// Whether the need is not for this workload, but for what it needs itself.
        is_inherited: bool,
    },
    Service(Option<ObjectQuery>),
    Host(Option<ExpressionTemplate>),
    /// Pods that are not simulated.
    Gap {
        message: String,
        fix: String,
    },
}

/// One place in the input that shows a need.
struct Evidence<'a> {
    apps: Vec<usize>,
    scope: ExprVariables<'a>,
    location: Location,
    /// Whether it also selects the pods that the input lacks.
    covers_all: bool,
}

impl NeedRule {
    pub(super) fn parse(mut reader: Reader<'_>) -> NeedRule {
        let choices = NeedStep::KEYED.map(|step| (step.key(), step));
        let steps = reader.required("steps").items().iter().filter_map(|step| step.choice(&choices)).collect_vec();
        let matchers = WorkloadMatcher::parse_alternatives(&reader.optional("match"));
        let conditions = parse_string_or_list(&reader.optional("if"), |text| Expression::parse(text, &VARIABLES));
        let source = Source::parse(&mut reader);
        if matchers.is_empty() && matches!(source, Source::Workload) {
            reader.error(code::MISSING, format!("`{}` needs `match`, `provisioner` or `from`", reader.path()));
        }
        let target = Target::parse(&mut reader);
        reader.finish();
        NeedRule { steps, matchers, source, conditions, target }
    }

    /// Whether `object` is a custom resource that meets the rule's conditions.
    pub(super) fn is_shown_by(&self, object: &Object<'_>) -> bool {
        let Source::Resource(resource) = &self.source else { return false };
        resource.queries.iter().any(|query| query.matches_group_and_kind(object))
            && resource.scopes(object).iter().any(|(_, scope)| self.applies(scope))
    }

    /// Whether `match` and `target` each fit a workload, as far as the rule has them.
    pub(super) fn matches_input(&self, apps: &[App<'_>]) -> bool {
        let fits =
            |all: &[WorkloadMatcher]| all.is_empty() || all.iter().any(|it| apps.iter().any(|app| it.matches(app)));
        let targets = if let Target::Workload { matchers, .. } = &self.target { &matchers[..] } else { &[] };
        fits(&self.matchers) && fits(targets)
    }

    fn applies(&self, scope: &ExprVariables<'_>) -> bool {
        self.conditions.iter().all(|condition| condition.evaluates_to_true(scope))
    }

    fn evidence<'a>(&self, input: &Input<'_, 'a>) -> Vec<Evidence<'a>> {
        let mut all = match &self.source {
            Source::Workload => input.apps.iter().enumerate().map(Evidence::of_workload).collect_vec(),
            Source::Volume { provisioners, classes } => {
                input.mounts.iter().filter_map(|mount| Evidence::of_mount(mount, provisioners, classes)).collect_vec()
            }
            Source::Resource(resource) => resource.evidence(input),
        };
        let fits = |app: &App<'_>| self.matchers.is_empty() || self.matchers.iter().any(|it| it.matches(app));
        for evidence in &mut all {
            evidence.apps.retain(|app| fits(&input.apps[*app]));
        }
        all.retain(|it| !it.apps.is_empty() && self.applies(&it.scope));
        all
    }

    /// The workloads that `target` matches, before a link's namespace or argument narrows them.
    fn candidates(&self, input: &Input<'_, '_>) -> Vec<usize> {
        let Target::Workload { matchers, .. } = &self.target else { return Vec::new() };
        (0..input.apps.len()).filter(|app| matchers.iter().any(|it| it.matches(&input.apps[*app]))).collect_vec()
    }

    /// Whether a volume's provisioner alone shows that pods of the cluster serve it.
    const fn is_storage_in_cluster(&self) -> bool {
        matches!((&self.source, &self.target), (Source::Volume { .. }, Target::Workload { argument: None, .. }))
    }
}

fn parse_template(reader: &mut Reader<'_>, key: &'static str) -> Option<ExpressionTemplate> {
    let item = reader.optional(key);
    ExpressionTemplate::parse(item.string()?, &VARIABLES).map_or_else(|problem| item.report_invalid(&problem), Some)
}

impl Source {
    fn parse(reader: &mut Reader<'_>) -> Source {
        let provisioner = reader.optional("provisioner");
        if provisioner.is_given() {
            let classes = parse_glob_patterns(&reader.optional("classes"));
            return Source::Volume { provisioners: parse_glob_patterns(&provisioner), classes };
        }
        let from = reader.optional("from");
        if !from.is_given() {
            return Source::Workload;
        }
        let _ = reader.required("pods");
        Source::Resource(Resource {
            queries: ObjectQuery::parse_all(&from),
            each: parse_string_or_list(&reader.optional("each"), |text| Expression::parse(text, &[])).pop(),
            pods: parse_template(reader, "pods"),
            is_cluster_wide: reader.optional("cluster_wide").bool().unwrap_or(false),
            namespace_label: reader.optional("namespace_label").string().map(str::to_owned),
        })
    }
}

impl Resource {
    fn evidence<'a>(&self, input: &Input<'_, 'a>) -> Vec<Evidence<'a>> {
        let found = |query: &ObjectQuery| query.find_matching_objects(input.index, None, &ExprVariables::default());
        let mut all = Vec::new();
        for object in self.queries.iter().flat_map(found) {
            all.extend(self.scopes(&object).into_iter().filter_map(|item| self.select(&object, item, input.apps)));
        }
        all
    }

    /// Each item of `object` with its variables, or else the object itself.
    fn scopes<'a>(&self, object: &Object<'a>) -> Vec<(Location, ExprVariables<'a>)> {
        let scope = ExprVariables { object: Some(object.yaml), ..ExprVariables::default() };
        let items = match self.each.as_ref().map(|each| each.evaluate(&scope)) {
            None => vec![object.yaml],
            Some(Some(ExprValue::Node(list))) => list.one_or_many().collect_vec(),
            Some(Some(ExprValue::Text { .. }) | None) => Vec::new(),
        };
        let with_item = |item: YamlRef<'a>| {
            let mut scope = scope.clone();
            scope.define_variable("item", [ExprValue::Node(item)]);
            (item.location(), scope)
        };
        items.into_iter().map(with_item).collect_vec()
    }

    fn select<'a>(
        &self,
        object: &Object<'a>,
        (location, scope): (Location, ExprVariables<'a>),
        apps: &[App<'_>],
    ) -> Option<Evidence<'a>> {
        let mut selector = match self.pods.as_ref()?.evaluate(&scope)? {
            ExprValue::Node(yaml) => Selector::from_label_selector(yaml),
            ExprValue::Text { text, .. } => text.parse().ok()?,
        };
        // A prefix such as `k8s:` names the source of a label, whose own key has no colon.
        for requirement in &mut selector.requirements {
            requirement.key = requirement.key.rsplit(':').next().unwrap_or_default().to_owned();
        }
        // Policies and operators concern the pods of the pod network.
        let is_selected = |app: &App<'_>| {
            let is_in_scope = self.is_cluster_wide || app.object.namespace == object.namespace;
            let namespace = self.namespace_label.as_deref().map(|label| (label, app.object.namespace));
            let labels = app.labels.iter().copied().chain(namespace).collect_vec();
            is_in_scope && selector.fits(&labels) && !app.pod_spec.is_true_at("hostNetwork")
        };
        let apps = (0..apps.len()).filter(|app| is_selected(&apps[*app])).collect_vec();
        Some(Evidence { apps, scope, location, covers_all: self.is_cluster_wide && selector.is_empty() })
    }
}

impl<'a> Evidence<'a> {
    fn of_workload((index, app): (usize, &App<'a>)) -> Evidence<'a> {
        let scope = ExprVariables { object: Some(app.object.yaml), ..ExprVariables::default() };
        Evidence { apps: vec![index], scope, location: app.object.yaml.location(), covers_all: false }
    }

    fn of_mount(mount: &Mount<'a>, provisioners: &[GlobPattern], classes: &[GlobPattern]) -> Option<Evidence<'a>> {
        let (at, name, patterns) = match mount.provisioner {
            Some(provisioner) => (provisioner, provisioner.text()?, provisioners),
            None => (mount.claim?, mount.class_name?, classes),
        };
        patterns.iter().find(|pattern| pattern.fits(name))?;
        let mut scope = ExprVariables::default();
        scope.define_variable("provisioner", mount.provisioner.map(ExprValue::Node));
        scope.define_variable("parameters", mount.parameters.map(ExprValue::Node));
        scope.define_variable("claim", mount.claim.map(ExprValue::Node));
        Some(Evidence { apps: vec![mount.app], scope, location: at.location(), covers_all: false })
    }
}

impl Target {
    fn parse(reader: &mut Reader<'_>) -> Target {
        let service = reader.optional("service");
        if service.is_given() {
            return Target::Service(ObjectQuery::parse(&service, &VARIABLES));
        }
        if reader.optional("host").is_given() {
            return Target::Host(parse_template(reader, "host"));
        }
        if let Some(gap) = parse_table(&reader.optional("gap"), Target::parse_gap) {
            return gap;
        }
        Target::Workload {
            is_inherited: reader.optional("inherit").bool().unwrap_or(false),
            matchers: WorkloadMatcher::parse_alternatives(&reader.required("target")),
            namespace: parse_template(reader, "namespace"),
            argument: parse_template(reader, "argument"),
        }
    }

    fn parse_gap(reader: &mut Reader<'_>) -> Target {
        let [message, fix] = ["message", "fix"].map(|key| reader.required(key).string().unwrap_or_default().to_owned());
        Target::Gap { message, fix }
    }

    /// `None` if the input has no such workload, or does not show which of several installations is meant.
    fn resolve(&self, candidates: &[usize], evidence: &Evidence<'_>, input: &Input<'_, '_>) -> Option<usize> {
        let scope = &evidence.scope;
        let mut found = candidates.to_vec();
        match self {
            Target::Workload { namespace, argument, .. } => {
                if let Some(namespace) = namespace.as_ref().and_then(|it| it.render(scope)) {
                    found.retain(|app| input.apps[*app].object.namespace == namespace);
                }
                if let Some(argument) = argument.as_ref().map(|it| it.render(scope)) {
                    found.retain(|app| argument.as_ref().is_some_and(|end| has_argument(&input.apps[*app], end)));
                }
            }
            Target::Service(query) => {
                let named = query.as_ref()?.find_matching_objects(input.index, None, scope);
                let named = named.iter().map(Object::identity).collect_vec();
                let services = input.services.iter().filter(|service| named.contains(&service.object.identity()));
                found = services.flat_map(|service| &service.apps).copied().collect_vec();
            }
            Target::Host(_) | Target::Gap { .. } => return None,
        }
        let namespace_of = |app: &usize| input.apps[*app].object.namespace;
        if found.iter().map(namespace_of).collect_set().len() > 1 {
            found.retain(|app| namespace_of(app) == namespace_of(&evidence.apps[0]));
        }
        input.largest(found.into_iter())
    }
}

fn has_argument(app: &App<'_>, end: &str) -> bool {
    args_and_env(app).any(|word| word.ends_with(end))
}

/// A volume that pods of the cluster serve, which the simulation cannot follow node by node.
struct NodeStorage<'p> {
    app: usize,
    product: &'p str,
    /// `None` if those pods are not in the input.
    server: Option<usize>,
}

/// A workload that the pods of a whole cluster may need.
struct SharedTarget {
    target: usize,
    dependents: VecSet<usize>,
    covers_all: bool,
    location: Location,
}

impl ProductProfiles {
    pub(crate) fn add_needs(&self, links: &mut Links, input: &Input<'_, '_>) {
        let mut storage = Vec::new();
        let mut shared = Vec::new();
        for (profile, rule) in self.iter().flat_map(|profile| profile.needs.iter().map(move |rule| (profile, rule))) {
            let candidates = rule.candidates(input);
            for evidence in rule.evidence(input) {
                let target = rule.target.resolve(&candidates, &evidence, input);
                rule.link(target, &evidence, links, input);
                let is_daemon = |app: usize| input.apps[app].workload_kind == WorkloadKind::DaemonSet;
                if rule.is_storage_in_cluster() && target.is_none_or(is_daemon) {
                    storage.push(NodeStorage { app: evidence.apps[0], product: &profile.product_name, server: target });
                }
                if let (Source::Resource(_), Some(target)) = (&rule.source, target) {
                    let Evidence { covers_all, location, .. } = evidence;
                    shared.push(SharedTarget {
                        target,
                        dependents: VecSet::from_iter(evidence.apps),
                        covers_all,
                        location,
                    });
                }
            }
        }
        for shared in &shared {
            shared.report_cycle(&storage, links, input);
        }
    }
}

impl NeedRule {
    fn link(&self, target: Option<usize>, evidence: &Evidence<'_>, links: &mut Links, input: &Input<'_, '_>) {
        let (steps, at) = (&self.steps, evidence.location);
        for &app in &evidence.apps {
            match (&self.target, target.filter(|target| *target != app)) {
                (Target::Workload { is_inherited: true, .. }, Some(other)) => links.inherit(app, steps, other, at),
                (Target::Workload { .. } | Target::Service(_), Some(target)) => links.add(app, steps, target, at),
                (Target::Workload { .. } | Target::Service(_), None) => {}
                (Target::Host(host), _) => {
                    let host = host.as_ref().and_then(|host| host.render(&evidence.scope)).unwrap_or_default();
                    links.add_host(app, steps, &host, at, input);
                }
                (Target::Gap { message, fix }, _) => {
                    links.add_gap(app, format!("{} {message}", input.apps[app].object.display_name()), fix, at, input);
                }
            }
        }
    }
}

impl SharedTarget {
    /// The pod that serves a volume on a new node waits for the target, which may wait for its volume on that node. The
    /// simulation lets the pod of any node stand in, so that it would miss this.
    fn report_cycle(&self, storage: &[NodeStorage<'_>], links: &mut Links, input: &Input<'_, '_>) {
        let is_dependent =
            |it: &&NodeStorage<'_>| it.server.map_or(self.covers_all, |app| self.dependents.contains(&app));
        let Some(storage) = storage.iter().filter(|it| it.app == self.target).find(is_dependent) else { return };
        let name = input.apps[self.target].object.display_name();
        let message = format!(
            "{name} has a volume of {}, whose pods in turn need it, so it may not come back on a new node",
            storage.product
        );
        let fix = "give it storage from outside the cluster, or exempt the storage's pods from this policy";
        links.add_gap(self.target, message, fix, self.location, input);
    }
}
