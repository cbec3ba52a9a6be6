//! Configuration of admission webhooks: which writes they intercept, and what happens when a call fails.

use crate::base::Span;
use crate::world::ids::AppId;

/// A webhook rule: the operation and resource that it matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WebhookRule {
    /// `CREATE`, `UPDATE`, `DELETE`, or `*`.
    pub operation: String,
    /// A resource such as `pods`, `pods/eviction` or `nodes`. `*` matches all resources but no subresources, `pods/*`
    /// the subresources of pods, and `*/*` everything.
    pub resource: String,
}

impl WebhookRule {
    /// Whether the rule matches this operation on this resource. Source: `k8s.io/apiserver
    /// pkg/admission/plugin/webhook/predicates/rules`.
    pub fn matches(&self, operation: &str, resource: &str) -> bool {
        let kind = match (self.resource.as_str(), resource.split_once('/')) {
            ("*/*", _) => true,
            ("*", subresource) => subresource.is_none(),
            (wanted, Some((of, _))) if wanted.ends_with("/*") => wanted.strip_suffix("/*") == Some(of),
            (wanted, _) => wanted == resource,
        };
        kind && (self.operation == "*" || self.operation == operation)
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
        assert!(!rule("CREATE", "pods/*").matches("CREATE", "pods"));
        assert!(rule("CREATE", "*/*").matches("CREATE", "pods/eviction"));
        assert!(!rule("CREATE", "pods").matches("DELETE", "pods"));
    }
}
