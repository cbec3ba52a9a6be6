//! Reads what the admission policies of Kubernetes, Kyverno and Gatekeeper apply to. Their conditions are not
//! evaluated.

use crate::base::Collect;
use crate::config::matches_wildcard;
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Object, has_live_pods, is_workload_kind};
use crate::import::output::gaps::{UnsimulatedInput, UnsimulatedInputKind};
use crate::import::syntax::tree::YamlRef;

pub(in crate::import) const CONSTRAINT_GROUP: &str = "constraints.gatekeeper.sh";
/// The enforcement points at which Gatekeeper decides on a request.
const ADMISSION_POINTS: [&str; 3] = ["validation.gatekeeper.sh", "vap.k8s.io", "*"];

/// The names by which a policy matches one kind of request.
pub(in crate::import) struct Request {
    resources: &'static [&'static str],
    kinds: &'static [&'static str],
}

/// Tells whether a pattern for namespaces matches one that matters.
type IsUsed<'f> = &'f dyn Fn(&str) -> bool;

pub(in crate::import) const NEW_POD: Request = Request { resources: &["pods", "*"], kinds: &["Pod", "*"] };
const EVICTION: Request = Request { resources: &["pods/eviction"], kinds: &["eviction", "Eviction"] };

pub(in crate::import) fn bindings<'r, 'a>(objects: &'r [Object<'a>]) -> Vec<&'r Object<'a>> {
    objects.iter().filter(|it| it.kind_name == "ValidatingAdmissionPolicyBinding").collect_vec()
}

/// The gaps for the policies that can block a drain.
pub(in crate::import) fn gaps(objects: &[Object<'_>]) -> Vec<UnsimulatedInput> {
    let bindings = bindings(objects);
    let gap = |policy: &Object<'_>| {
        let is_used = |pattern: &str| may_have_pods(pattern, policy, objects);
        let (effect, fix) = if can_reject(policy, &EVICTION, &bindings, &is_used) {
            ("can deny evictions", "check that it admits the evictions of the upgrade tool, and accept this gap")
        } else if generates_pdbs(policy) && !has_live_pods(objects) {
            ("generates PodDisruptionBudgets", "add those to the input and accept this gap, or use --context NAME")
        } else {
            return None;
        };
        let message = format!("{} {effect}, which is not simulated", policy.display_name());
        Some(UnsimulatedInput::for_object(UnsimulatedInputKind::UnknownKind, policy, message, fix))
    };
    objects.iter().filter_map(gap).collect_vec()
}

/// Whether the input has more than `policy` in a namespace that `pattern` matches. A workload that states no namespace
/// could be deployed to any, and a pattern with a variable or `?` is not evaluated.
fn may_have_pods(pattern: &str, policy: &Object<'_>, objects: &[Object<'_>]) -> bool {
    let is_inside = |object: &Object<'_>| match object.yaml.text_at("metadata.namespace") {
        Some(namespace) => is_unread(namespace) || matches_wildcard(pattern, namespace),
        None => is_workload_kind(object.kind) || matches!(object.kind, Kind::CronJob | Kind::KnownCustomResource),
    };
    is_unread(pattern) || objects.iter().filter(|it| it.definition() != policy.definition()).any(is_inside)
}

fn is_unread(namespace: &str) -> bool {
    namespace.is_empty() || namespace.contains(['?', '$', '{'])
}

/// Whether the list of namespaces at `path` is absent, or has one that matters.
fn reaches(filter: YamlRef<'_>, path: &str, is_used: IsUsed<'_>) -> bool {
    let mut namespaces = filter.items_at(path).peekable();
    namespaces.peek().is_none() || namespaces.any(|it| it.text().is_none_or(is_used))
}

fn generates_pdbs(policy: &Object<'_>) -> bool {
    policy.api_group() == "kyverno.io"
        && policy.yaml.items_at("spec.rules").any(|rule| rule.text_at("generate.kind") == Some("PodDisruptionBudget"))
}

/// Whether the object is an admission policy that is enforced on `request`, in a namespace that `is_used`.
pub(in crate::import) fn can_reject(
    policy: &Object<'_>,
    request: &Request,
    bindings: &[&Object<'_>],
    is_used: IsUsed<'_>,
) -> bool {
    // A constraint needs no `spec`.
    let spec = policy.yaml.field("spec").unwrap_or(policy.yaml);
    let is_matched =
        || spec.items_at("matchConstraints.resourceRules").any(|rule| lists(rule, "resources", request.resources));
    match (policy.api_group(), policy.kind_name) {
        ("admissionregistration.k8s.io", "ValidatingAdmissionPolicy") => {
            // A policy without a binding in the input may have one in the cluster.
            let mut own =
                bindings.iter().filter(|it| it.yaml.text_at("spec.policyName") == Some(policy.name)).peekable();
            is_matched() && (own.peek().is_none() || own.any(|it| lists(it.yaml, "spec.validationActions", &["Deny"])))
        }
        ("policies.kyverno.io", kind) if kind.ends_with("ValidatingPolicy") => {
            let denies = spec.field("validationActions").is_none() || lists(spec, "validationActions", &["Deny"]);
            is_matched() && denies && !is_off(spec, "evaluation.admission.enabled")
        }
        ("kyverno.io", "ClusterPolicy" | "Policy") => {
            let scope = policy.yaml.text_at("metadata.namespace").filter(|_| policy.kind_name == "Policy");
            let enforces = spec.items_at("rules").any(|rule| may_enforce(spec, rule, request, is_used));
            enforces && scope.is_none_or(is_used) && !is_off(spec, "admission")
        }
        (CONSTRAINT_GROUP, _) => {
            let mut kinds = spec.items_at("match.kinds").peekable();
            denies_admission(spec)
                && (kinds.peek().is_none() && request.kinds.contains(&"*")
                    || kinds.any(|it| lists(it, "kinds", request.kinds)))
                && reaches(spec, "match.namespaces", is_used)
        }
        _ => false,
    }
}

/// Whether the constraint with this `spec` rejects what violates it. Source: Gatekeeper documentation, "Enforcement
/// points in Gatekeeper".
fn denies_admission(spec: YamlRef<'_>) -> bool {
    let is_admission = |point: YamlRef<'_>| point.text_at("name").is_some_and(|it| ADMISSION_POINTS.contains(&it));
    let denies = |scoped: YamlRef<'_>| {
        scoped.text_at("action") == Some("deny") && scoped.items_at("enforcementPoints").any(is_admission)
    };
    match spec.text_at("enforcementAction") {
        Some("dryrun" | "warn") => false,
        Some("scoped") => spec.items_at("scopedEnforcementActions").any(denies),
        Some(_) | None => true,
    }
}

/// Whether a rule of the Kyverno policy with this `spec` rejects such a request that fails it, in some namespace.
fn may_enforce(spec: YamlRef<'_>, rule: YamlRef<'_>, request: &Request, is_used: IsUsed<'_>) -> bool {
    let filters = filters(rule).filter(|it| reaches(*it, "resources.namespaces", is_used));
    let is_enforced = |check: YamlRef<'_>| {
        let actions = overrides(spec, check).filter_map(|it| it.text_at("action"));
        actions.chain(default_action(spec, check)).any(is_enforce)
    };
    filters.flat_map(kinds_of).any(|kind| request.kinds.contains(&kind)) && checks(rule).any(is_enforced)
}

/// The parts of a Kyverno rule's `match`.
pub(in crate::import) fn filters(rule: YamlRef<'_>) -> impl Iterator<Item = YamlRef<'_>> {
    rule.items_at("match.any").chain(rule.items_at("match.all")).chain(rule.field("match"))
}

/// The kinds that one of the [`filters`] names, without their API versions.
pub(in crate::import) fn kinds_of(filter: YamlRef<'_>) -> impl Iterator<Item = &str> {
    filter.items_at("resources.kinds").filter_map(|kind| kind.text()?.rsplit('/').next())
}

/// The parts of a Kyverno rule that can reject a request.
pub(in crate::import) fn checks(rule: YamlRef<'_>) -> impl Iterator<Item = YamlRef<'_>> {
    rule.items_at("verifyImages").chain(rule.field("validate"))
}

/// The actions of one of the [`checks`] for single namespaces, of which the first that matches applies.
pub(in crate::import) fn overrides<'a>(spec: YamlRef<'a>, check: YamlRef<'a>) -> impl Iterator<Item = YamlRef<'a>> {
    check.items_at("failureActionOverrides").chain(spec.items_at("validationFailureActionOverrides"))
}

pub(in crate::import) fn default_action<'a>(spec: YamlRef<'a>, check: YamlRef<'a>) -> Option<&'a str> {
    check.text_at("failureAction").or(spec.text_at("validationFailureAction"))
}

pub(in crate::import) fn is_enforce(action: &str) -> bool {
    action.eq_ignore_ascii_case("enforce")
}

fn is_off(yaml: YamlRef<'_>, path: &str) -> bool {
    yaml.get(path).and_then(YamlRef::as_bool) == Some(false)
}

pub(in crate::import) fn lists(yaml: YamlRef<'_>, path: &str, wanted: &[&str]) -> bool {
    yaml.items_at(path).filter_map(YamlRef::text).any(|item| wanted.contains(&item))
}
