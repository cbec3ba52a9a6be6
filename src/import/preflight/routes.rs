//! Finds Ingresses and routes that name a port which their backend Service does not have.

use super::problem::Problem;
use crate::import::apps::network::alb_actions::ACTION_PORT;
use crate::import::apps::network::routes::backends;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::tree::YamlRef;
use crate::world::behaviour::preflight::PreflightRule;

pub(super) fn check(route: &Object<'_>, index: &ObjectIndex<'_>) -> Option<Problem> {
    let keys: &[&str] = if route.kind == Kind::Ingress {
        // Some ingress controllers also accept the port of the pods.
        &["port", "name", "targetPort"]
    } else if route.kind == Kind::Route {
        &["port", "name"]
    } else {
        return None;
    };
    let (name, port) = backends(route, route.namespace).into_iter().find_map(|((namespace, name), port)| {
        let service = index.get_in_group("", "Service", namespace, name)?.yaml;
        let port = port.filter(|port| *port != ACTION_PORT)?;
        let is_named = |at: YamlRef<'_>| keys.iter().any(|key| at.text_at(key) == Some(port));
        let is_alias = service.text_at("spec.type") == Some("ExternalName");
        let mut ports = service.items_at("spec.ports").peekable();
        (!is_alias && ports.peek().is_some() && !ports.any(is_named)).then_some((name, port))
    })?;
    let text = format!("Service {name} has no port {port}, so requests fail, although they are simulated as served");
    let fix = format!("use a port of Service {name} in the backend");
    Some(Problem::of_object(PreflightRule::BackendPort, route, text, &fix))
}
