//! Builds objects from the flags of `kubectl create` and `kubectl expose`. Source: the dry runs of kubectl 1.34.

use serde_json::{Value as Json, json};

use super::{Action, Stop};
use crate::base::Collect;
use crate::config::selector::{Selector, SelectorOperator};
use crate::strategy::runbook::tools::arguments::{CommandArguments, UsageError};

const KINDS: [&str; 8] = ["deployment", "deploy", "poddisruptionbudget", "pdb", "service", "svc", "namespace", "ns"];

/// `command` has the words after `--`.
pub(super) fn parse(arguments: &mut CommandArguments, command: &[String]) -> Result<Action, Stop> {
    let help = "use -f FILE, or create a deployment, pdb, service or namespace; add other kinds to the input";
    match arguments.take_subcommand(&KINDS).map_err(|error| UsageError::new(error.message, help))? {
        "deployment" | "deploy" => deployment(arguments, command),
        "poddisruptionbudget" | "pdb" => budget(arguments),
        "service" | "svc" => service(arguments),
        _ => Ok(Action::Generate { object: blank("v1", "Namespace", &take_name(arguments)?), noun: None }),
    }
}

/// Takes a flag that may be repeated, and whose values are separated by commas.
pub(super) fn take_list(arguments: &mut CommandArguments, names: &[&'static str]) -> Result<Vec<String>, Stop> {
    let values = arguments.take_flag_values(names)?.join(",");
    Ok(values.split_terminator(',').map(str::to_owned).collect_vec())
}

/// Takes a flag such as `--labels=a=1,b=2`.
pub(super) fn take_pairs(arguments: &mut CommandArguments, names: &[&'static str]) -> Result<Option<Json>, Stop> {
    let Some(text) = arguments.take_flag_value(names)? else { return Ok(None) };
    let mut pairs = Json::Null;
    for pair in text.split(',') {
        let Some((key, value)) = pair.split_once('=') else {
            return Err(Stop::Failed(format!("invalid argument syntax {pair}, expected <key>=<value>")));
        };
        pairs[key] = value.into();
    }
    Ok(Some(pairs))
}

fn take_name(arguments: &mut CommandArguments) -> Result<String, Stop> {
    match &arguments.take_operands(0.., "a name")?[..] {
        [name] => Ok(name.clone()),
        names => Err(Stop::Failed(format!("exactly one NAME is required, got {}", names.len()))),
    }
}

fn blank(api_version: &str, kind: &str, name: &str) -> Json {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, "spec": {}, "status": {}})
}

fn blank_service(name: &str) -> Json {
    let mut service = blank("v1", "Service", name);
    service["status"]["loadBalancer"] = json!({});
    service
}

fn int_or_string(text: &str) -> Json {
    text.parse::<i32>().map_or_else(|_| text.into(), Json::from)
}

fn deployment(arguments: &mut CommandArguments, command: &[String]) -> Result<Action, Stop> {
    let images = take_list(arguments, &["--image"])?;
    let replicas = arguments.take_flag_value(&["--replicas", "-r"])?.map_or(Ok(1), |text| text.parse::<i32>());
    let replicas = replicas.or(Err("invalid argument for \"-r, --replicas\" flag"))?;
    let port = arguments.take_integer_flag("--port")?;
    let name = take_name(arguments)?;
    let mut containers = images.iter().map(|image| container(image)).collect_vec();
    let first = containers.first_mut().ok_or("required flag(s) \"image\" not set")?;
    if let Some(port) = port.filter(|port| *port >= 0) {
        first["ports"] = json!([{"containerPort": port}]);
    }
    if !command.is_empty() {
        if images.len() > 1 {
            return Err("cannot specify multiple --image options and command".into());
        }
        first["command"] = command.into();
    }
    let labels = json!({"app": name});
    let mut object = blank("apps/v1", "Deployment", &name);
    object["spec"] = json!({
        "replicas": replicas,
        "selector": {"matchLabels": labels},
        "strategy": {},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": containers}},
    });
    object["metadata"]["labels"] = labels;
    Ok(Action::Generate { object, noun: Some("deployment".to_owned()) })
}

/// kubectl also adds a random suffix to a name in which it replaces a character.
fn container(image: &str) -> Json {
    let base = image.rsplit('/').next().unwrap_or(image);
    let name = base.split([':', '@']).next().unwrap_or(base);
    json!({"image": image, "name": name.replace(['_', '.'], "-"), "resources": {}})
}

fn budget(arguments: &mut CommandArguments) -> Result<Action, Stop> {
    let selector = arguments.take_flag_value(&["--selector"])?.filter(|text| !text.is_empty());
    let min = arguments.take_flag_value(&["--min-available"])?;
    let max = arguments.take_flag_value(&["--max-unavailable"])?;
    let mut object = blank("policy/v1", "PodDisruptionBudget", &take_name(arguments)?);
    object["spec"]["selector"] = label_selector(&selector.ok_or("a selector must be specified")?)?;
    match (min, max) {
        (Some(min), None) => object["spec"]["minAvailable"] = int_or_string(&min),
        (None, Some(max)) => object["spec"]["maxUnavailable"] = int_or_string(&max),
        (Some(_), Some(_)) => return Err("min-available and max-unavailable cannot be both specified".into()),
        (None, None) => return Err("one of min-available or max-unavailable must be specified".into()),
    }
    for field in ["currentHealthy", "desiredHealthy", "disruptionsAllowed", "expectedPods"] {
        object["status"][field] = 0.into();
    }
    Ok(Action::Generate { object, noun: Some("poddisruptionbudgets".to_owned()) })
}

fn label_selector(text: &str) -> Result<Json, Stop> {
    if text.contains("!=") {
        return Err("\"!=\" is not a valid label selector operator".into());
    }
    let equated = text.split(',').filter_map(|part| Some(part.split_once('=')?.0.trim())).collect_set();
    let mut selector = json!({});
    let mut expressions = Vec::new();
    for rule in text.parse::<Selector>().map_err(Stop::Failed)?.requirements {
        let (operator, mut values) = match rule.operator {
            SelectorOperator::In(values) if values.len() == 1 && equated.contains(rule.key.as_str()) => {
                selector["matchLabels"][&rule.key] = values.concat().into();
                continue;
            }
            SelectorOperator::In(values) => ("In", values),
            SelectorOperator::NotIn(values) => ("NotIn", values),
            SelectorOperator::Exists => ("Exists", Vec::new()),
            SelectorOperator::DoesNotExist => ("DoesNotExist", Vec::new()),
            SelectorOperator::GreaterThan(_) | SelectorOperator::LessThan(_) => {
                return Err("a comparison isn't supported in label selectors".into());
            }
        };
        let mut expression = json!({"key": rule.key, "operator": operator});
        if !values.is_empty() {
            values.sort();
            expression["values"] = values.into();
        }
        expressions.push(expression);
    }
    if !expressions.is_empty() {
        selector["matchExpressions"] = expressions.into();
    }
    Ok(selector)
}

fn service(arguments: &mut CommandArguments) -> Result<Action, Stop> {
    let pairs = take_list(arguments, &["--tcp"])?;
    let mut spec = json!({});
    let mut node_port = None;
    let kind = match arguments.take_subcommand(&["clusterip", "nodeport", "loadbalancer", "externalname"])? {
        "clusterip" => copy_flag(arguments, "--clusterip", &mut spec, "clusterIP").map(|()| "ClusterIP")?,
        "externalname" => {
            copy_flag(arguments, "--external-name", &mut spec, "externalName").map(|()| "ExternalName")?
        }
        "nodeport" => {
            node_port = arguments.take_integer_flag("--node-port")?;
            "NodePort"
        }
        _ => "LoadBalancer",
    };
    let name = take_name(arguments)?;
    if !pairs.is_empty() {
        spec["ports"] = pairs.iter().map(|pair| service_port(pair, node_port)).collect::<Result<_, _>>()?;
    } else if kind != "ExternalName" && spec["clusterIP"] != "None" {
        return Err("at least one tcp port specifier must be provided".into());
    }
    spec["type"] = kind.into();
    spec["selector"] = json!({"app": name});
    let mut object = blank_service(&name);
    object["metadata"]["labels"] = spec["selector"].clone();
    object["spec"] = spec;
    Ok(Action::Generate { object, noun: Some(format!("{kind} service")) })
}

fn service_port(pair: &str, node_port: Option<i32>) -> Result<Json, Stop> {
    let (number, target) = pair.split_once(':').unwrap_or((pair, pair));
    let is_port = |text: &str| text.parse::<u16>().is_ok_and(|port| port > 0);
    if !is_port(number) || !is_port(target) && !target.contains(char::is_alphabetic) {
        return Err("must be between 1 and 65535, inclusive".into());
    }
    let mut port = json!({"name": pair.replace(':', "-"), "protocol": "TCP"});
    port["port"] = int_or_string(number);
    port["targetPort"] = int_or_string(target);
    if let Some(number) = node_port {
        port["nodePort"] = number.into();
    }
    Ok(port)
}

fn copy_flag(arguments: &mut CommandArguments, flag: &'static str, to: &mut Json, field: &str) -> Result<(), Stop> {
    if let Some(value) = arguments.take_flag_value(&[flag])? {
        to[field] = int_or_string(&value);
    }
    Ok(())
}

pub(super) fn parse_expose(arguments: &mut CommandArguments) -> Result<Action, Stop> {
    let mut service = blank_service(&arguments.take_flag_value(&["--name"])?.unwrap_or_default());
    if let Some(labels) = take_pairs(arguments, &["--labels", "-l"])? {
        service["metadata"]["labels"] = labels;
    }
    let spec = &mut service["spec"];
    if let Some(selector) = take_pairs(arguments, &["--selector"])? {
        spec["selector"] = selector;
    }
    if let Some(address) = arguments.take_flag_value(&["--external-ip"])? {
        spec["externalIPs"] = vec![address].into();
    }
    copy_flag(arguments, "--type", spec, "type")?;
    copy_flag(arguments, "--cluster-ip", spec, "clusterIP")?;
    copy_flag(arguments, "--session-affinity", spec, "sessionAffinity")?;
    let mut port = json!({});
    copy_flag(arguments, "--port", &mut port, "port")?;
    copy_flag(arguments, "--target-port", &mut port, "targetPort")?;
    copy_flag(arguments, "--protocol", &mut port, "protocol")?;
    Ok(Action::Expose { service, port })
}
