//! Changes to CoreDNS's configuration file.

use super::edit::{Edit, FieldPath};
use super::harmless;
use super::planner::{PatchPlanner, PlanResult, PlannedEdits};
use crate::base::Collect;
use crate::import::apps::App;
use crate::import::apps::settings::mounted_config_maps;

impl<'a> PatchPlanner<'_, 'a> {
    /// Sets the `lameduck` period in the Corefile that the workload's pods mount.
    pub(super) fn plan_lameduck(&self, app: &App<'a>, seconds: u64) -> PlanResult<'a> {
        let mut configs = mounted_config_maps(app, self.input.object_index);
        let (config, corefile) = configs
            .find_map(|config| Some((config, config.yaml.text_at("data.Corefile")?)))
            .ok_or("The ConfigMap with its Corefile is not in the input.")?;
        if !harmless::corefile(corefile) {
            return Err("The Corefile may contain a credential, so it is not copied into a patch.".to_owned());
        }
        let changed = corefile_with_lameduck(corefile, seconds)
            .ok_or("The Corefile has no `health` plugin that a patch can edit, so add the setting by hand.")?;
        let reason = "Keeps a terminating pod answering until kube-proxy stops routing queries to it.";
        let note = "CoreDNS reads the new Corefile only with the `reload` plugin or after a restart. Your distribution \
            may overwrite the ConfigMap when it upgrades CoreDNS.";
        Ok(PlannedEdits::for_object(config, [Edit::set(FieldPath::new("data.Corefile"), changed, reason)])
            .with_note_for_reviewer(Some(note)))
    }
}

/// Returns the Corefile with `lameduck` set to `seconds` in its `health` plugin. `None` unless exactly one line starts
/// that plugin. Also `None` if the plugin has a block on a single line.
fn corefile_with_lameduck(corefile: &str, seconds: u64) -> Option<String> {
    let code = |line: &'_ str| line.split('#').next().unwrap_or_default().trim_end().to_owned();
    let starts_with = |line: &str, word: &str| code(line).split_whitespace().next() == Some(word);
    let mut lines = corefile.lines().filter(|it| !starts_with(it, "lameduck")).map(str::to_owned).collect_vec();
    let places = (0..lines.len()).filter(|place| starts_with(&lines[*place], "health")).collect_vec();
    let [place] = places[..] else { return None };
    let health = code(&lines[place]);
    let indent = &health[..health.len() - health.trim_start().len()];
    let setting = format!("{indent}    lameduck {seconds}s");
    if health.ends_with('{') {
        lines.insert(place + 1, setting);
    } else if health.contains('{') {
        return None;
    } else {
        lines[place] = format!("{health} {{\n{setting}\n{indent}}}");
    }
    Some(lines.join("\n") + "\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lameduck_is_added_to_or_replaced_in_the_health_plugin() {
        let expected = ".:53 {\n  health :8080 {\n      lameduck 10s\n  }\n  ready\n}\n";
        for health in ["health :8080", "health :8080 {\n  }", "health :8080 {\n    lameduck 1s # short\n  }"] {
            let corefile = format!(".:53 {{\n  {health}\n  ready\n}}\n");
            assert_eq!(corefile_with_lameduck(&corefile, 10).as_deref(), Some(expected));
        }
        for corefile in
            [".:53 {\n  ready\n}", ".:53 {\n  health { lameduck 1s }\n}", "a {\n health\n}\nb {\n health\n}"]
        {
            assert_eq!(corefile_with_lameduck(corefile, 10), None, "{corefile}");
        }
    }
}
