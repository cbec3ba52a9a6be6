//! The keys of a profile that make a workload an ingress controller or gateway proxy.

use super::network::parse_string_list;
use super::{ProductProfile, ProductProfiles};
use crate::base::Collect;
use crate::config::Reader;
use crate::import::apps::App;

/// The `router` of a `[[workload]]` table, with the keys that say which routes it serves.
#[derive(Clone, Debug)]
pub(crate) struct ProxyRule {
    /// The scenario's `router` preset that is closest to the proxy.
    pub(crate) preset: &'static str,
    /// The words that name the proxy in an ingress class, gateway class or controller name.
    pub(crate) classes: Vec<String>,
    /// Whether it may also serve routes that neither name it nor were the reason for creating it.
    pub(crate) is_shared: bool,
    /// Whether the rule's matchers also fit the workloads that are installed beside the proxy.
    pub(crate) skips_helpers: bool,
}

impl ProxyRule {
    pub(super) fn parse(reader: &mut Reader<'_>, product: &str) -> Option<ProxyRule> {
        let preset = reader.optional("router").choice(&[("nginx", "nginx"), ("envoy", "envoy")]);
        let class = reader.optional("ingress_class");
        let classes =
            if class.is_given() { parse_string_list(&class) } else { vec![product.to_lowercase().replace(' ', "-")] };
        let is_shared = reader.optional("shared").bool().unwrap_or(true);
        let skips_helpers = reader.optional("skips_helpers").bool().unwrap_or(false);
        Some(ProxyRule { preset: preset?, classes, is_shared, skips_helpers })
    }

    pub(crate) fn is_named_in(&self, names: &[&str]) -> bool {
        self.classes.iter().any(|class| names.iter().any(|name| name.contains(class)))
    }
}

impl ProductProfiles {
    /// The proxy rules that match `app`, in order of precedence.
    pub(crate) fn proxy_rules_for(&self, app: &App<'_>) -> Vec<(&ProductProfile, &ProxyRule)> {
        let matching = self.workload_rules().filter(|(_, rule)| rule.network.proxy.is_some() && rule.matches(app));
        matching.filter_map(|(profile, rule)| Some((profile, rule.network.proxy.as_ref()?))).collect_vec()
    }

    /// The first profile of a proxy that one of these class or controller names mentions.
    pub(crate) fn proxy_named_in(&self, names: &[&str]) -> Option<&ProductProfile> {
        let is_named = |proxy: &ProxyRule| proxy.is_named_in(names);
        let mut rules = self.workload_rules();
        rules.find(|(_, rule)| rule.network.proxy.as_ref().is_some_and(is_named)).map(|(profile, _)| profile)
    }
}
