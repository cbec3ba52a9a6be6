//! Detects the cluster autoscaler from its Deployment, and reads node group size limits from its arguments. Source:
//! kubernetes/autoscaler `cluster-autoscaler/FAQ.md`, `--nodes=MIN:MAX:GROUP`.

use super::Cluster;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::syntax::tree::YamlRef;

/// Adds the cluster autoscaler as an `[[actor]]` if the input has one and some node pool has a size range.
pub(super) fn add_cluster_autoscaler(cluster: &mut Cluster, objects: &[Object<'_>]) {
    let is_autoscaler =
        |object: &&Object<'_>| object.kind == Kind::Deployment && object.name.contains("cluster-autoscaler");
    if let Some(object) = objects.iter().find(is_autoscaler) {
        for container in object.yaml.items_at("spec.template.spec.containers") {
            container.command_and_args().for_each(|word| apply_nodes_flag(cluster, word));
        }
        if cluster.actor_tables.is_empty() {
            cluster.add_actor("cluster-autoscaler", object.yaml.location());
        }
    }
    let scales = cluster.pools.iter().any(|pool| pool.autoscaling_range.is_some());
    cluster.actor_tables.retain(|actor| scales || actor.value("name") != Some(&"cluster-autoscaler".into()));
}

fn apply_nodes_flag(cluster: &mut Cluster, argument: YamlRef<'_>) {
    let Some(given) = argument.text().and_then(|text| text.strip_prefix("--nodes=")) else { return };
    let mut parts = given.splitn(3, ':');
    let mut number = || parts.next().and_then(|part| part.parse::<u32>().ok());
    let (Some(min), Some(max)) = (number(), number()) else { return };
    let group = parts.next().unwrap_or_default();
    let alone = cluster.pools.len() == 1;
    let pool = cluster.pools.iter_mut().find(|pool| alone || group.contains(&pool.name));
    if let Some(pool) = pool.filter(|_| min < max) {
        pool.autoscaling_range = Some((min.max(1), max, argument.location()));
    }
}
