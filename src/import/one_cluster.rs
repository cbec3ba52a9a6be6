//! Files that define several clusters: a scenario has one.

use super::kinds::Kind;
use super::message::{Message, code};
use super::objects::Object;

/// Keeps the first cluster that is defined and what belongs to it, and says so.
pub(super) fn one_cluster(objects: &mut Vec<Object<'_>>) -> Option<Message> {
    let is_definition =
        |object: &Object<'_>| matches!(object.kind, Kind::KopsCluster | Kind::ClusterApi | Kind::Eksctl | Kind::Local);
    let all: Vec<Object<'_>> = objects.iter().filter(|object| is_definition(object)).copied().collect();
    let first = *all.first().filter(|_| all.len() > 1)?;
    let plane = first.at.text_at("spec.controlPlaneRef.name");
    objects.retain(|object| match object.kind {
        Kind::KopsCluster | Kind::ClusterApi | Kind::Eksctl | Kind::Local => {
            object.at.spot() == first.at.spot() && object.name == first.name
        }
        Kind::KopsGroup => {
            let own = object.labels().contains(&("kops.k8s.io/cluster", first.name));
            first.kind == Kind::KopsCluster && own
        }
        Kind::Machines => object.at.text_at("spec.clusterName") == Some(first.name),
        Kind::ControlPlane => first.kind == Kind::ClusterApi && plane == Some(object.name),
        _ => true,
    });
    let text = format!(
        "{} clusters are defined in the input, but a scenario describes only one; using `{}`",
        all.len(),
        first.name
    );
    Some(Message::warning(code::DOUBTFUL, "", text).help("pass the files of only one cluster"))
}
