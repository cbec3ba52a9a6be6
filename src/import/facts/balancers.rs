//! Applies what a facts file says about a workload's load balancer.

use super::workloads::{UserOverridesByWorkload, with_gap};
use crate::import::apps::App;
use crate::import::apps::network::balancers::{CONTROLLER_KEY, HEALTH_CHECK_FIELD, POLICY_KEY, PRESET_KEY};
use crate::import::message::Message;
use crate::import::output::tables::{Origin, TomlLine};
use crate::scenario::guesses::row::Guess;

/// The presets of the load balancers that the AWS Load Balancer Controller can manage.
const AWS_PRESETS: [&str; 5] = ["nlb", "nlb-local", "nlb-ip", "alb", "alb-ip"];

impl UserOverridesByWorkload<'_> {
    pub(crate) fn apply_balancer_facts(&self, apps: &mut [App<'_>], messages: &mut Vec<Message>) {
        for (index, app) in apps.iter_mut().enumerate() {
            let own = self.entries.get(&index).map(|entry| entry.overrides).filter(|it| !it.balancer.is_empty());
            let mut facts = own.map(|own| own.balancer.clone()).unwrap_or_default();
            let is_guessed = app.table.is_assumed(PRESET_KEY) && facts.iter().all(|it| it.key != PRESET_KEY);
            for fact in self.patterns_of(app).into_iter().flat_map(|pattern| &pattern.balancer).filter(|_| is_guessed) {
                if facts.iter().all(|known| known.key != fact.key) {
                    facts.push(fact.clone());
                }
            }
            if !facts.is_empty()
                && let Err((text, help)) = apply(app, &facts)
            {
                let Some(at) = own.map(|own| own.name.location) else { continue };
                let warning = self.facts.unused_override_warning(at, text, help);
                messages.push(with_gap(app, "load_balancer", warning, at));
            }
        }
    }
}

/// The error is a warning about a fact that is not used, with its help.
fn apply(app: &mut App<'_>, facts: &[TomlLine]) -> Result<(), (String, &'static str)> {
    let name = app.qualified_name();
    if !app.table.has_key("service") {
        let text = format!("`load_balancer` is not used, because no load balancer leads straight to {name}");
        return Err((text, "state it for the ingress controller, or for the workload of a LoadBalancer Service"));
    }
    let preset = facts.iter().find(|fact| fact.key == PRESET_KEY);
    if preset.is_none() && !app.table.has_key(PRESET_KEY) {
        let text = format!("`load_balancer` is not used, because a node announces the address of {name}");
        return Err((text, "add a `preset` if a load balancer serves it instead"));
    }
    if let Some(preset) = preset {
        forget_imported(app, preset.value.as_str().unwrap_or_default());
    }
    for fact in facts.iter().filter(|fact| fact.key != POLICY_KEY) {
        app.table.replace_line(&fact.key, fact.value.clone(), fact.origin.clone());
    }
    if facts.iter().any(|fact| fact.key == "load_balancer.interval") {
        app.table.unsimulated_inputs.retain(|gap| gap.id.rsplit(':').next() != Some(HEALTH_CHECK_FIELD));
    }
    // The Service decides, so that a later change to it is noticed.
    let policy = if app.local_policy.is_some() { "Local" } else { "Cluster" };
    let location = app.local_policy.unwrap_or(app.object.yaml.location());
    app.table.replace_line(POLICY_KEY, policy, Origin::Taken(location));
    if facts.iter().any(|fact| fact.key == POLICY_KEY && fact.value.as_str() != Some(policy)) {
        let text = format!("`external_traffic_policy` is not used, because the Service of {name} has `{policy}`");
        return Err((text, "remove it, and change the Service instead"));
    }
    Ok(())
}

/// Removes what the import has concluded about another kind of load balancer than `preset`.
fn forget_imported(app: &mut App<'_>, preset: &str) {
    let is_other = app.table.value(PRESET_KEY).is_none_or(|imported| imported.as_str() != Some(preset));
    let is_obsolete = |key: &str| match key {
        "cloud_balancer" => true,
        CONTROLLER_KEY => !AWS_PRESETS.contains(&preset),
        "load_balancer.readiness_gate" => !preset.ends_with("-ip"),
        _ => is_other && (key.starts_with("l2_") || key.starts_with("load_balancer.")),
    };
    app.table.lines.retain(|line| !is_obsolete(&line.key));
    if is_other {
        app.table.settle(Guess::BalancerController, PRESET_KEY);
    }
}
