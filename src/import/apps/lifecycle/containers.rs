//! Decides what each container of a pod is for: the application, a proxy in front of it, or a helper that requests
//! need or do not need.

use crate::base::Collect;
use crate::config::quantity::label_of;
use crate::import::apps::network::services::{Service, client_ports_by_workload};
use crate::import::apps::software::{is_bystander, is_database_helper, is_reverse_proxy, is_worker};
use crate::import::apps::{App, PodContainer, is_mesh_proxy};
use crate::import::output::basis::Basis;
use crate::import::profiles::ProductProfiles;
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;
use crate::world::spec::containers::{ContainerKind, ContainerRole};

/// Fills in each workload's `parts`, and lists the containers of a pod that has several. Call this after simulated
/// clients have been added.
pub(crate) fn classify<'a>(apps: &mut [App<'a>], services: &[Service<'a>], profiles: &ProductProfiles) {
    for (index, mut ports) in client_ports_by_workload(services, apps.len()).into_iter().enumerate() {
        let app = &mut apps[index];
        ports.extend(app.unexposed_port.and_then(YamlRef::text));
        // In an ingress proxy or a product with a shutdown rule, other containers only configure or watch the server.
        let serves_alone =
            app.table.has_key("router") || profiles.find_network_setting(app, |rule| rule.shutdown.as_ref()).is_some();
        app.parts = list_containers(app);
        assign_roles(&mut app.parts, app.object.name, &ports, serves_alone);
        if app.parts.len() > 1 {
            write_roles(app, serves_alone);
        }
    }
}

/// The pod's containers, all as helpers. A mesh proxy is left out unless it is the only one.
fn list_containers<'a>(app: &App<'a>) -> Vec<PodContainer<'a>> {
    let has_only_proxies = app.pod_spec.items_at("containers").all(|container| is_mesh_proxy(&container));
    let mut parts: Vec<PodContainer<'a>> = Vec::new();
    for field in ["containers", "initContainers"] {
        for (index, yaml) in
            app.pod_spec.items_at(field).enumerate().filter(|(_, it)| has_only_proxies || !is_mesh_proxy(it))
        {
            let kind = match (field, yaml.text_at("restartPolicy")) {
                ("containers", _) => ContainerKind::Regular,
                (_, Some("Always")) => ContainerKind::Sidecar,
                (_, _) => ContainerKind::Init,
            };
            let name = yaml.text_at("name").and_then(label_of).filter(|name| parts.iter().all(|it| it.name != *name));
            let name = name.unwrap_or_else(|| format!("container_{}", parts.len()));
            parts.push(PodContainer {
                name,
                yaml,
                index,
                kind,
                role: ContainerRole::Helper,
                needed: false,
                is_target: false,
                probe: None,
            });
        }
    }
    let probes = parts.iter().filter_map(|part| {
        let probe = part.yaml.field("readinessProbe").or(part.yaml.field("startupProbe"))?;
        Some((part.answering(probe, &parts).name.clone(), probe))
    });
    let probes = probes.collect_map();
    parts.iter_mut().for_each(|part| part.probe = probes.get(&part.name).copied());
    parts
}

/// Picks the container that receives requests, and the application behind it if that one is a proxy. With
/// `serves_alone`, it needs no other container.
fn assign_roles(parts: &mut [PodContainer<'_>], workload: &str, ports: &[&str], serves_alone: bool) {
    parts.iter_mut().for_each(|part| part.is_target = ports.iter().any(|port| part.declares(port)));
    let is_bystander = |part: &PodContainer<'_>| is_bystander(part.yaml, workload);
    let is_worker = |part: &PodContainer<'_>| is_worker(part.yaml);
    let is_database = |part: &PodContainer<'_>| is_database_helper(part.yaml);
    let is_proxy = |part: &PodContainer<'_>| is_reverse_proxy(part.yaml);
    let running = (0..parts.len()).filter(|at| parts[*at].kind != ContainerKind::Init).collect_vec();
    let rank = |at: &&usize| {
        let part = &parts[**at];
        (!part.is_target, is_bystander(part), is_database(part), !is_proxy(part), is_worker(part))
    };
    let Some(&target) = running.iter().min_by_key(rank) else { return };
    let forwards = is_proxy(&parts[target]) || parts[target].kind == ContainerKind::Sidecar;
    let is_backend = |at: &&usize| **at != target && !is_bystander(&parts[**at]) && !is_database(&parts[**at]);
    let backend =
        running.iter().filter(is_backend).min_by_key(|at| (is_proxy(&parts[**at]), is_worker(&parts[**at]))).copied();
    let backend = backend.filter(|_| forwards && !serves_alone);
    for at in running {
        let part = &mut parts[at];
        part.needed = at == target || !serves_alone && (part.is_target || !is_bystander(part));
        if at == backend.unwrap_or(target) {
            part.role = ContainerRole::Application;
        } else if at == target {
            part.role = ContainerRole::Proxy;
        }
    }
}

fn write_roles(app: &mut App<'_>, serves_alone: bool) {
    for part in &app.parts {
        let (table, at) = (&mut app.table, part.yaml.location());
        match part.kind {
            ContainerKind::Regular => {}
            ContainerKind::Sidecar => table.add_from_input(&part.key("kind"), "sidecar", at),
            ContainerKind::Init => {
                table.add_from_input(&part.key("kind"), "init", at);
                continue;
            }
        }
        match part.role {
            ContainerRole::Application => table.add_from_input(&part.key("role"), "application", at),
            ContainerRole::Proxy => table.add_from_input(&part.key("role"), "proxy", at),
            ContainerRole::Helper | ContainerRole::Mesh if serves_alone => {
                table.add_from_input(&part.key("needed"), false, at)
            }
            ContainerRole::Helper | ContainerRole::Mesh => {
                let reason = match part.needed {
                    true => "requests may pass through this container",
                    false => "its name suggests logging, monitoring or another task beside the requests",
                };
                let basis = if part.needed { Basis::Worst } else { Guess::Needed.into() };
                table.add_assumed(basis, &part.key("needed"), part.needed, reason);
            }
        }
    }
}
