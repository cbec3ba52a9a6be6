//! Finds settings with which a replacement pod may not start or become Ready, although the present pods run.

use super::problem::Problem;
use super::template::PodTemplate;
use crate::base::Collect;
use crate::config::selector::ZONE_LABEL;
use crate::import::apps::App;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::quantity::parse_mebibytes;
use crate::import::syntax::tree::YamlRef;
use crate::world::behaviour::preflight::{Level, PreflightRule};

/// The start of a readiness gate of the AWS Load Balancer Controller. A TargetGroupBinding's name follows it.
const TARGET_HEALTH_GATE: &str = "target-health.elbv2.k8s.aws/";
/// What pods can request of a node with a small root volume of 20 GiB. An estimate.
pub(in crate::import) const SMALL_DISK_MIB: u32 = 17 * 1024;

pub(super) fn check(template: &PodTemplate<'_, '_>, index: &ObjectIndex<'_>) -> Vec<Problem> {
    let name = |container: YamlRef<'_>| container.text_at("name").unwrap_or_default().to_owned();
    let unpulled = template.containers().find(|it| it.text_at("imagePullPolicy") == Some("Never")).map(|it| {
        let text = format!("container `{}` has imagePullPolicy: Never, and another node may lack its image", name(it));
        (
            "image",
            template.level_of_harm(false),
            text,
            "preload the image on every new node, or let the kubelet pull it",
        )
    });
    let root = template.containers().find(|it| is_forbidden_root(*it, template.spec)).map(|it| {
        let text = format!("container `{}` has runAsNonRoot and runAsUser: 0, so the kubelet refuses it", name(it));
        ("user", template.level_of_harm(true), text, "set another runAsUser")
    });
    let gates = template.spec.items_at("readinessGates").filter_map(|gate| gate.text_at("conditionType"));
    let mut bindings = gates.filter_map(|gate| gate.strip_prefix(TARGET_HEALTH_GATE));
    let stale = bindings.find(|name| index.get("TargetGroupBinding", template.owner.namespace, name).is_none());
    let stale = stale.map(|name| {
        let text = format!("a readiness gate waits for TargetGroupBinding {name}, which is not in the input");
        ("gate", template.level_of_harm(false), text, "check that it exists, or let the controller inject the gate")
    });
    let has_nodes = index.all_of_kind("Node").next().is_some();
    let disk = template.containers().find(|it| !has_nodes && needs_large_disk(*it)).map(|it| {
        let text = format!("container `{}` requests more ephemeral storage than a new node may have", name(it));
        ("disk", Level::Warning, text, "check the size of the new nodes' root volume")
    });
    let zone = missing_zone(template.spec, index).filter(|_| !has_nodes).map(|zone| {
        let text = format!("selects zone {zone}, in which no node group is");
        ("zone", template.level_of_harm(false), text, "add the zone to a node group")
    });
    let problems = [unpulled, root, stale, disk, zone].into_iter().flatten().filter(|_| template.has_controller);
    let problem = |(topic, level, text, fix)| Problem {
        level,
        ..Problem::of_pods(PreflightRule::PodStart, template, text, fix).about(topic)
    };
    problems.map(problem).collect_vec()
}

pub(super) fn check_named_nodes(app: &App<'_>) -> Option<Problem> {
    if !app.names_unknown_nodes {
        return None;
    }
    let text = "its pods are pinned to nodes by name, and their replacements get other names".to_owned();
    let fix = "select the nodes by a label of their pool, or add the Node objects to the input";
    Some(Problem { level: Level::Gap, ..Problem::of_pods(PreflightRule::NamedNodes, &PodTemplate::of(app), text, fix) })
}

fn needs_large_disk(container: YamlRef<'_>) -> bool {
    container.text_at("resources.requests.ephemeral-storage").and_then(parse_mebibytes) >= Some(SMALL_DISK_MIB)
}

/// The zone that a pod selects, if all nodes come from eksctl node groups that list other zones.
fn missing_zone<'a>(pod: YamlRef<'a>, index: &ObjectIndex<'_>) -> Option<&'a str> {
    let zone = pod.field("nodeSelector")?.field(ZONE_LABEL)?.text()?;
    let config = index.all_of_kind("ClusterConfig").next()?.yaml;
    let groups = config.items_at("nodeGroups").chain(config.items_at("managedNodeGroups")).collect_vec();
    let excludes = |group: &YamlRef<'_>| {
        let zones = group.field("availabilityZones").or_else(|| config.field("availabilityZones"));
        zones.is_some_and(|zones| zones.list_items().all(|it| it.text() != Some(zone)))
    };
    let has_other_nodes = index.all_of_kind("NodePool").next().is_some() || config.is_true_at("autoModeConfig.enabled");
    (!has_other_nodes && !groups.is_empty() && groups.iter().all(excludes)).then_some(zone)
}

/// A container's security context overrides the pod's, field by field.
fn is_forbidden_root<'a>(container: YamlRef<'a>, pod: YamlRef<'a>) -> bool {
    let setting = |path| container.get(path).or_else(|| pod.get(path));
    setting("securityContext.runAsNonRoot").and_then(YamlRef::as_bool) == Some(true)
        && setting("securityContext.runAsUser").and_then(YamlRef::as_int) == Some(0)
}
