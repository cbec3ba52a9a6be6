//! Finds the workloads that Kyverno or Gatekeeper already report as violating a policy which they enforce. No policy is
//! evaluated, and no message of a report is copied, since it may quote a pod's environment.
//!
//! Sources: kyverno `pkg/utils/report/results.go`; Gatekeeper documentation, "Audit" and "Exempting Namespaces".

use super::problem::Problem;
use super::revisions::has_outdated_pods;
use super::template::PodTemplate;
use crate::base::words::abbreviated_list;
use crate::base::{Collect, VecMap};
use crate::config::matches_wildcard;
use crate::config::selector::Selector;
use crate::import::apps::lifecycle::hook_events::is_pod_of_workload;
use crate::import::ledger::policies::{self, CONSTRAINT_GROUP, NEW_POD, lists};
use crate::import::objects::Object;
use crate::import::objects::kinds::POLICY_REPORT_GROUPS;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::tree::YamlRef;
use crate::world::behaviour::preflight::{Level, PreflightRule};

const MAX_LISTED_POLICIES: usize = 2;
/// The prefixes of the rules that Kyverno derives from one for Pods. Source: kyverno, `getAutogenRuleName`.
const AUTOGEN_PREFIXES: [&str; 2] = ["autogen-cronjob-", "autogen-"];
/// The length to which it cuts their names, in bytes.
const MAX_RULE_NAME: usize = 63;
/// With this annotation set to `false`, a policy's failures are reported as `warn`, whether or not it is enforced.
const SCORED_ANNOTATION: &str = "policies.kyverno.io/scored";
/// The namespaces that Kyverno reports on, but whose requests its default `resourceFilters` skip.
const KYVERNO_SKIPPED: [&str; 4] = ["kube-system", "kube-public", "kube-node-lease", "kyverno"];
/// The label of a namespace whose requests Gatekeeper's webhook never gets.
const GATEKEEPER_IGNORE: &str = "admission.gatekeeper.sh/ignore";

/// A report that one object violates a policy.
struct Report<'a> {
    /// The reference to that object.
    subject: YamlRef<'a>,
    policy_name: &'a str,
    /// `None` if it is not in the input.
    policy: Option<Object<'a>>,
    /// The rule of a Kyverno ClusterPolicy or Policy.
    rule: &'a str,
}

/// Why a reported violation may not keep new pods out.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Doubt {
    None,
    Mutation,
    OldPods,
    SkippedNamespace,
    OwnerOnly,
    UnknownAction,
}

impl Doubt {
    /// Continues a sentence that ends with the policies.
    const fn clause(self) -> &'static str {
        match self {
            Doubt::None => ", so its new pods are rejected",
            Doubt::Mutation => ", so its new pods are rejected unless a mutating policy corrects them",
            Doubt::OldPods => ", so its new pods are rejected unless their newer revision complies",
            Doubt::SkippedNamespace => ", so its new pods are rejected unless Kyverno skips their namespace",
            Doubt::OwnerOnly => ", which checks its new pods too",
            Doubt::UnknownAction => ", and the input does not show whether that is enforced",
        }
    }
}

struct Admission<'r, 'a> {
    index: &'r ObjectIndex<'a>,
    bindings: Vec<&'r Object<'a>>,
    /// The policies that may change a new pod before it is validated.
    mutators: Vec<&'r Object<'a>>,
}

pub(super) fn check<'a>(
    objects: &[Object<'a>],
    templates: &[PodTemplate<'_, 'a>],
    index: &ObjectIndex<'a>,
) -> Vec<Problem> {
    let mut by_namespace: VecMap<&str, Vec<Report<'a>>> = VecMap::new();
    for object in objects {
        for report in read_reports(object, index) {
            let namespace = report.subject.text_at("namespace").unwrap_or(object.namespace);
            by_namespace.entry(namespace).or_default().push(report);
        }
    }
    let mutators = objects.iter().filter(|it| mutates_pods(it)).collect_vec();
    let admission = Admission { index, bindings: policies::bindings(objects), mutators };
    let recreated = templates.iter().filter(|template| template.has_controller);
    let problems = recreated.filter_map(|it| admission.problem(it, by_namespace.get(it.owner.namespace)?));
    problems.chain(objects.iter().filter_map(unlisted_violations)).collect_vec()
}

/// The violations in a constraint's status or in a policy report.
fn read_reports<'a>(object: &Object<'a>, index: &ObjectIndex<'a>) -> Vec<Report<'a>> {
    let mut reports = Vec::new();
    if object.api_group() == CONSTRAINT_GROUP {
        for subject in object.yaml.items_at("status.violations") {
            reports.push(Report { subject, policy_name: object.name, policy: Some(*object), rule: "" });
        }
    } else if POLICY_REPORT_GROUPS.contains(&object.api_group()) {
        for result in object.yaml.items_at("results") {
            let policy_name = result.text_at("policy").unwrap_or_default();
            let kinds = policy_kinds(result.text_at("source"));
            let policy = find_policy(kinds, policy_name, object.namespace, index);
            if kinds.is_empty() || !is_failure(result, policy) {
                continue;
            }
            let rule = result.text_at("rule").unwrap_or_default();
            let subjects = result.items_at("resources").chain(object.yaml.field("scope"));
            reports.extend(subjects.map(|subject| Report { subject, policy_name, policy, rule }));
        }
    }
    reports
}

/// The kinds of policy behind a result with this `source`. Empty for a scanner, which admits nothing.
fn policy_kinds(source: Option<&str>) -> &'static [&'static str] {
    match source.unwrap_or("kyverno").to_ascii_lowercase().as_str() {
        "kyverno" => &["ClusterPolicy", "Policy"],
        "kyvernovalidatingpolicy" => &["ValidatingPolicy", "NamespacedValidatingPolicy"],
        "kyvernoimagevalidatingpolicy" => &["ImageValidatingPolicy", "NamespacedImageValidatingPolicy"],
        "validatingadmissionpolicy" => &["ValidatingAdmissionPolicy"],
        _ => &[],
    }
}

/// `key` is `NAME` or `NAMESPACE/NAME`, and `home` the namespace of the report.
fn find_policy<'a>(kinds: &[&str], key: &str, home: &str, index: &ObjectIndex<'a>) -> Option<Object<'a>> {
    let (namespace, name) = key.split_once('/').unwrap_or((home, key));
    let skipped = usize::from(key.contains('/'));
    let mut named = kinds.iter().skip(skipped).flat_map(|kind| index.all_named(kind, name));
    named.find(|it| it.yaml.text_at("metadata.namespace").is_none_or(|own| own == namespace)).copied()
}

fn is_failure(result: YamlRef<'_>, policy: Option<Object<'_>>) -> bool {
    match result.text_at("result").or(result.text_at("status")) {
        Some("fail") => true,
        Some("warn") => policy.is_some_and(|it| it.annotation(SCORED_ANNOTATION) == Some("false")),
        Some(_) | None => false,
    }
}

fn mutates_pods(policy: &Object<'_>) -> bool {
    let Some(spec) = policy.yaml.field("spec") else { return false };
    match policy.api_group() {
        "kyverno.io" => spec.items_at("rules").any(|rule| rule.field("mutate").is_some() && rule_names(rule, "Pod")),
        "policies.kyverno.io" => policy.kind_name.ends_with("MutatingPolicy") && policy_names(spec, "Pod"),
        "mutations.gatekeeper.sh" => {
            spec.field("applyTo").is_none() || spec.items_at("applyTo").any(|it| lists(it, "kinds", &["Pod"]))
        }
        _ => false,
    }
}

fn rule_names(rule: YamlRef<'_>, kind: &str) -> bool {
    policies::filters(rule).flat_map(policies::kinds_of).any(|own| own == kind || own == "*")
}

/// Whether a constraint or a CEL policy with this `spec` applies to objects of `kind`.
fn policy_names(spec: YamlRef<'_>, kind: &str) -> bool {
    let resource = format!("{}s", kind.to_ascii_lowercase());
    let mut rules = spec.items_at("matchConstraints.resourceRules");
    let names_none = spec.field("matchConstraints").is_none() && spec.get("match.kinds").is_none();
    names_none
        || rules.any(|it| lists(it, "resources", &[&resource, "*"]))
        || spec.items_at("match.kinds").any(|it| lists(it, "kinds", &[kind, "*"]))
}

/// The gap for a constraint on pods that has more violations than its status lists.
fn unlisted_violations(constraint: &Object<'_>) -> Option<Problem> {
    if constraint.api_group() != CONSTRAINT_GROUP || !policies::can_reject(constraint, &NEW_POD, &[], &|_| true) {
        return None;
    }
    let listed = constraint.yaml.items_at("status.violations").count() as u64;
    let total = constraint.yaml.u64_at("status.totalViolations").filter(|total| *total > listed)?;
    let text =
        format!("it lists only {listed} of its {total} violations, so it may reject the pods of other workloads");
    let fix = "correct the violations, or raise Gatekeeper's --constraint-violations-limit";
    Some(Problem { level: Level::Gap, ..Problem::of_object(PreflightRule::PolicyViolation, constraint, text, fix) })
}

impl Report<'_> {
    fn kind(&self) -> &str {
        self.subject.text_at("kind").unwrap_or_default()
    }

    /// Whether the subject is the workload, one of its pods, or their ReplicaSet.
    fn is_about(&self, template: &PodTemplate<'_, '_>) -> bool {
        let name = self.subject.text_at("name").unwrap_or_default();
        let subject = (self.kind(), name);
        match self.kind() {
            "Pod" if template.pods.is_empty() => template.app.is_some_and(|app| is_pod_of_workload(app, name)),
            "Pod" => template.pods.iter().any(|pod| pod.name == name),
            _ => {
                subject == (template.owner.kind_name, template.owner.name)
                    || template.pods.iter().any(|pod| pod.owner_kind_and_name() == Some(subject))
            }
        }
    }

    /// The rule of the policy with this `spec` that has failed, or from which that was derived.
    fn find_rule<'s>(&self, spec: YamlRef<'s>) -> Option<YamlRef<'s>> {
        if self.rule.is_empty() && spec.items_at("rules").count() == 1 {
            return spec.items_at("rules").next();
        }
        let derived = AUTOGEN_PREFIXES.iter().filter_map(|prefix| self.rule.strip_prefix(prefix));
        let is_cut = self.rule.len() == MAX_RULE_NAME;
        let is_origin = |name: &str| derived.clone().any(|rest| name == rest || is_cut && name.starts_with(rest));
        let named =
            |test: &dyn Fn(&str) -> bool| spec.items_at("rules").find(|it| it.text_at("name").is_some_and(test));
        named(&|name| name == self.rule).or_else(|| named(&is_origin))
    }
}

impl<'a> Admission<'_, 'a> {
    /// One problem for the workload, with the policies that are most certain to reject its pods.
    fn problem(&self, template: &PodTemplate<'_, 'a>, reports: &[Report<'a>]) -> Option<Problem> {
        let own = reports.iter().filter(|report| report.is_about(template));
        let found = own.filter_map(|report| Some((self.doubt(report, template)?, report.policy_name))).collect_set();
        let (least, _) = *found.first()?;
        let names =
            found.iter().filter(|(doubt, _)| *doubt == least).map(|(_, name)| format!("`{name}`")).collect_vec();
        let list = abbreviated_list(&names, MAX_LISTED_POLICIES, "other");
        let text = format!("it is reported to violate the policy {list}{}", least.clause());
        let fix = match least {
            Doubt::None => "make the pod template meet the policy, or exempt the workload from it",
            Doubt::UnknownAction => "add the policy and the Namespace to the input",
            Doubt::Mutation | Doubt::OldPods | Doubt::SkippedNamespace | Doubt::OwnerOnly => {
                "restart one pod before the upgrade, and accept this gap if it comes back"
            }
        };
        let problem = Problem::of_pods(PreflightRule::PolicyViolation, template, text, fix);
        Some(Problem { level: template.level_of_harm(least == Doubt::None), ..problem })
    }

    /// `None` if the reported policy does not reject the workload's new pods.
    fn doubt(&self, report: &Report<'a>, template: &PodTemplate<'_, 'a>) -> Option<Doubt> {
        let Some(policy) = report.policy else { return Some(Doubt::UnknownAction) };
        let namespace = template.owner.namespace;
        let is_gatekeeper = policy.api_group() == CONSTRAINT_GROUP;
        if !policies::can_reject(&policy, &NEW_POD, &self.bindings, &|_| true)
            || is_gatekeeper && self.gatekeeper_exempts(namespace)
        {
            return None;
        }
        let spec = policy.yaml.field("spec").unwrap_or(policy.yaml);
        let checks_subject = match spec.field("rules").and_then(|_| report.find_rule(spec)) {
            Some(rule) => match self.enforces(spec, rule, namespace) {
                Some(true) => rule_names(rule, report.kind()),
                Some(false) => return None,
                None => return Some(Doubt::UnknownAction),
            },
            None if spec.field("rules").is_some() => return Some(Doubt::UnknownAction),
            None => policy_names(spec, report.kind()),
        };
        let is_pod = report.kind() == "Pod";
        // A controller fails a check for Pods by its template, but one for its own kind perhaps by other fields.
        if !is_pod && checks_subject {
            return template.pods.is_empty().then_some(Doubt::OwnerOnly);
        }
        Some(if policy.api_group().ends_with("kyverno.io") && KYVERNO_SKIPPED.contains(&namespace) {
            Doubt::SkippedNamespace
        } else if report.kind() != template.owner.kind_name && has_outdated_pods(template) == Some(true) {
            Doubt::OldPods
        } else if self.may_mutate(template) {
            Doubt::Mutation
        } else {
            Doubt::None
        })
    }

    /// Whether a Kyverno rule rejects new pods in `namespace`. `None` if that depends on a Namespace that the input
    /// lacks. Source: kyverno `pkg/engine/api/engineresponse.go`, `GetValidationFailureAction`.
    fn enforces(&self, spec: YamlRef<'a>, rule: YamlRef<'a>, namespace: &str) -> Option<bool> {
        let sees_creation = |it: YamlRef<'_>| {
            it.get("resources.operations").is_none() || lists(it, "resources.operations", &["CREATE"])
        };
        let mut of_pods =
            policies::filters(rule).filter(|it| policies::kinds_of(*it).any(|kind| ["Pod", "*"].contains(&kind)));
        let Some(check) = policies::checks(rule).next().filter(|_| of_pods.any(sees_creation)) else {
            return Some(false);
        };
        for entry in policies::overrides(spec, check) {
            let is_listed = entry.field("namespaces").is_none() || lists_namespace(entry, "namespaces", namespace);
            let applies = match entry.field("namespaceSelector").filter(|_| is_listed) {
                Some(selector) => {
                    let labels = self.index.get_cluster_scoped("Namespace", namespace)?.labels();
                    Selector::from_label_selector(selector).fits(&labels)
                }
                None => is_listed,
            };
            if applies {
                return Some(entry.text_at("action").is_some_and(policies::is_enforce));
            }
        }
        Some(policies::default_action(spec, check).is_some_and(policies::is_enforce))
    }

    fn gatekeeper_exempts(&self, namespace: &str) -> bool {
        let object = self.index.get_cluster_scoped("Namespace", namespace);
        let configs = self.index.all_named("Config", "config").iter();
        let configs = configs.filter(|it| it.api_group() == "config.gatekeeper.sh");
        let mut entries = configs.flat_map(|it| it.yaml.items_at("spec.match"));
        object.is_some_and(|it| it.labels().iter().any(|(key, _)| *key == GATEKEEPER_IGNORE))
            || entries.any(|it| {
                lists(it, "processes", &["webhook", "*"]) && lists_namespace(it, "excludedNamespaces", namespace)
            })
    }

    /// Whether a mutating policy may give new pods what the running ones lack. One that is older than those does not.
    fn may_mutate(&self, template: &PodTemplate<'_, 'a>) -> bool {
        let created = |object: &Object<'a>| object.yaml.text_at("metadata.creationTimestamp");
        let newest = template.pods.iter().filter_map(created).max();
        self.mutators.iter().any(|policy| {
            let is_near = policy.yaml.text_at("metadata.namespace").is_none_or(|own| own == template.owner.namespace);
            is_near && created(policy).zip(newest).is_none_or(|(policy, pod)| policy > pod)
        })
    }
}

fn lists_namespace(yaml: YamlRef<'_>, path: &str, namespace: &str) -> bool {
    yaml.items_at(path).filter_map(YamlRef::text).any(|pattern| matches_wildcard(pattern, namespace))
}
