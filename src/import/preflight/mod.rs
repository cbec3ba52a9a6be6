//! Pre-flight rules: problems that the manifests show without a simulation, written as `[[preflight]]` tables.
//!
//! The rules do not depend on the target version or the strategy, which the user can override after the import. A
//! problem states the targets to which it applies, and each run decides whether its upgrade meets it.

mod addons;
mod apis;
mod balancers;
mod data;
mod features;
mod flags;
pub(crate) mod found;
mod images;
mod kops;
mod node_images;
mod nodes;
mod pod_security;
mod policy_reports;
pub(super) mod problem;
mod proxies;
mod revisions;
mod routes;
pub(super) mod starts;
mod tables;
mod template;
mod webhooks;

use super::objects::Object;
use super::objects::lookup::ObjectIndex;
use crate::import::syntax::file_names::FileNames;
use found::ImportedObjects;
use problem::Problems;

/// Checks the `objects` that the user gave. `found` also has those that operators create.
pub(super) fn check(objects: &[Object<'_>], found: &ImportedObjects<'_, '_>, file_names: &FileNames) -> Problems {
    let ImportedObjects { apps, current_version: from, hosts, .. } = *found;
    let (index, templates) = (ObjectIndex::new(objects), template::pod_templates(objects, apps));
    let mut problems = nodes::check(&index);
    for template in &templates {
        problems.extend(data::check(template, &index, hosts));
        problems.extend(data::check_claims(template));
        problems.extend(pod_security::check(template, &index));
        problems.extend(revisions::check(template));
        problems.extend(starts::check(template, &index));
        problems.extend(images::check_kube_proxy(template, from));
        problems.extend(images::check_registries(template));
    }
    problems.extend(pod_security::check_unseen(apps, &templates, &index));
    problems.extend(policy_reports::check(objects, &templates, &index));
    problems.extend(features::check(&templates, &index, from));
    problems.extend(objects.iter().filter_map(|object| features::check_static_pod(object, from)));
    problems.extend(flags::check(objects, from));
    problems.extend(data::check_elasticsearch(apps));
    problems.extend(nodes::dropped_labels(objects));
    problems.extend(objects.iter().filter_map(|object| routes::check(object, &index)));
    problems.extend(objects.iter().filter_map(|object| webhooks::check(object, objects, apps, &index)));
    problems.extend(found.services.iter().filter_map(|service| balancers::check(service, apps, &found.zones)));
    problems.extend(apps.iter().filter_map(starts::check_named_nodes));
    problems.extend(apps.iter().filter_map(addons::check));
    problems.extend(apps.iter().filter_map(proxies::check));
    problems.extend(images::check_addons(&templates));
    problems.extend(objects.iter().filter_map(apis::check));
    problems.extend(objects.iter().filter_map(nodes::pinned_image));
    problems.extend(objects.iter().filter_map(nodes::pinned_group_image));
    problems.extend(node_images::check(objects));
    problems.extend(objects.iter().filter_map(|object| images::check_kube_proxy_addon(object, from)));
    problems.extend(objects.iter().flat_map(kops::check));
    Problems::new(problems, found.assumed_target, file_names)
}
