//! Reads the objects that configure the upgrade tool itself. What they say is a setting of the strategy, or a gap.

mod cluster_api;
mod kured;
mod machine_pools;
mod plans;
pub(crate) mod reader;

use super::{Cluster, UpgradeTool};
use crate::base::Collect;
use crate::import::message::{Message, code};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Object, unmodelled};
use crate::import::output::gaps::UnsimulatedInputKind;
use crate::import::output::tables::{Origin, ValueWithOrigin};
use crate::import::syntax::tree::YamlRef;
use reader::{Procedure, Reader};

/// The kinds that configure a tool, each with the tool's strategy.
const TOOL_BY_KIND: [(Kind, &str); 2] =
    [(Kind::UpgradePlan, plans::STRATEGY), (Kind::MachineConfigPool, machine_pools::STRATEGY)];

/// Takes the tool, and its target, from the tool's own objects if the nodes show neither.
pub(super) fn detect_tool(cluster: &mut Cluster, objects: &[Object<'_>]) {
    // An exported definition may be one of many that a management cluster stores.
    let definitions = objects.iter().filter(|object| !object.is_exported_from_cluster());
    let mut defined =
        definitions.filter_map(|object| Some((unmodelled::strategy_of_object(object)?, object.kind_name)));
    if let Some((name, kind)) = defined.next() {
        cluster
            .strategy
            .get_or_insert_with(|| UpgradeTool::from_assumed_name(name, &format!("the input has a {kind}")));
    }
    let has = |kind: Kind| objects.iter().any(|object| object.kind == kind);
    let found = if objects.iter().any(plans::upgrades_kubernetes) {
        UpgradeTool::from_assumed_name(plans::STRATEGY, "the input has a Plan that upgrades K3s or RKE2")
    } else if has(Kind::MachineConfigPool) {
        UpgradeTool::from_assumed_name(machine_pools::STRATEGY, "the input has a MachineConfigPool")
    } else {
        return;
    };
    cluster.strategy.get_or_insert(found);
    if cluster.version.as_ref().is_some_and(ValueWithOrigin::is_read) {
        cluster.target_version = plans::target(objects);
    }
}

/// Reads the settings of the strategy `chosen`, and adds to `cluster` the gaps for those that it cannot simulate.
pub(in crate::import) fn read(
    cluster: &mut Cluster,
    objects: &[Object<'_>],
    chosen: &ValueWithOrigin<&str>,
    format_location: &dyn Fn(YamlRef<'_>) -> String,
) -> Procedure {
    let mut reader = Reader::new(cluster, chosen.value);
    let of_kind = |kind: Kind| objects.iter().filter(|object| object.kind == kind).copied().collect_vec();
    let agents = kured::find_agents(objects);
    match chosen.value {
        plans::STRATEGY => plans::read(&mut reader, &of_kind(Kind::UpgradePlan), objects),
        machine_pools::STRATEGY => machine_pools::read(&mut reader, &of_kind(Kind::MachineConfigPool)),
        kured::STRATEGY => agents.iter().for_each(|agent| kured::read(&mut reader, agent)),
        cluster_api::STRATEGY => cluster_api::check(&mut reader, objects),
        _ => {}
    }
    let is_guess = matches!(chosen.origin, Origin::Guessed(..));
    for (kind, tool) in TOOL_BY_KIND.into_iter().filter(|(_, tool)| *tool != chosen.value) {
        of_kind(kind).iter().for_each(|object| leave_out(&mut reader, object, tool, is_guess));
    }
    if let Some((agent, _)) = agents.first().filter(|_| is_guess) {
        let text = "kured also drains and reboots nodes, which is not part of this upgrade";
        let warning = Message::warning(code::DOUBTFUL, format_location(agent.yaml), text);
        reader.procedure.messages.push(warning.with_help("check its reboots with --strategy kured"));
    }
    reader.procedure
}

/// Accounts for an object that configures `tool`, which is not the simulated one.
fn leave_out(reader: &mut Reader<'_>, object: &Object<'_>, tool: &str, is_guess: bool) {
    if !is_guess {
        let reason = "it configures another upgrade tool than the one that was chosen";
        return reader.procedure.idle_objects.push((object.definition(), reason));
    }
    let problem = format!("has {tool} drain or restart nodes, but `{}` is simulated", reader.strategy);
    reader.gap(UnsimulatedInputKind::UnknownKind, object, &problem, "name the tool of this upgrade with --strategy");
}
