//! Configuration of admission webhooks: which writes they intercept, and what happens when a call fails.

use crate::base::Span;
use crate::world::ids::AppId;

/// A webhook rule: the operation and resource that it matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WebhookRule {
    /// `CREATE`, `UPDATE`, `DELETE`, or `*`.
    pub operation: String,
    /// A resource such as `pods`, `pods/eviction` or `nodes`. `*` matches all resources but no subresources, `pods/*`
    /// pods and their subresources, and `*/*` everything.
    pub resource: String,
}

impl WebhookRule {
    /// Whether the rule matches this operation on this resource. Source: `k8s.io/apiserver
    /// pkg/admission/plugin/webhook/predicates/rules`.
    pub fn matches(&self, operation: &str, resource: &str) -> bool {
        let (rule_resource, rule_subresource) = self.resource.split_once('/').unwrap_or((&self.resource, ""));
        let (resource, subresource) = resource.split_once('/').unwrap_or((resource, ""));
        let fits = |pattern: &str, name: &str| pattern == "*" || pattern == name;
        fits(&self.operation, operation) && fits(rule_resource, resource) && fits(rule_subresource, subresource)
    }
}

/// An admission webhook.
#[derive(Clone, Debug, PartialEq)]
pub struct WebhookSpec {
    /// The admission webhook's unique name.
    pub name: String,
    /// Whether the webhook is mutating. Mutating webhooks are called in sequence, validating ones in parallel.
    pub mutating: bool,
    /// The workload that serves the webhook through its Service.
    pub app: AppId,
    /// The writes that the webhook intercepts.
    pub rules: Vec<WebhookRule>,
    /// `failurePolicy`: true (Fail) rejects the write if the call fails, false (Ignore) admits it.
    pub fails: bool,
    /// `timeoutSeconds`.
    pub timeout: Span,
    /// Workloads whose namespace the `namespaceSelector` excludes.
    pub exempt: Vec<AppId>,
}

impl WebhookSpec {
    /// Whether no pod of the workload can be created while the webhook's backend is down.
    pub(crate) fn guards_pods_of(&self, app: AppId) -> bool {
        self.fails && self.rules.iter().any(|rule| rule.matches("CREATE", "pods")) && !self.exempt.contains(&app)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_matches_all_resources_but_no_subresource() {
        let rule = |operation: &str, resource: &str| WebhookRule {
            operation: operation.to_owned(),
            resource: resource.to_owned(),
        };
        assert!(rule("*", "*").matches("CREATE", "pods") && !rule("*", "*").matches("CREATE", "pods/eviction"));
        assert!(rule("CREATE", "pods/*").matches("CREATE", "pods/eviction"));
        assert!(rule("CREATE", "pods/*").matches("CREATE", "pods") && !rule("*", "pods/*").matches("CREATE", "nodes"));
        assert!(rule("CREATE", "*/*").matches("CREATE", "pods/eviction"));
        assert!(!rule("CREATE", "pods").matches("DELETE", "pods"));
    }
}
