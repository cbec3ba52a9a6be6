//! HorizontalPodAutoscalers, old and new.

use super::App;
use super::services::Service;
use crate::import::kinds::Kind;
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::sheet::{Known, Lost, quoted};

/// The app that serves the metrics of pods, by the APIService that leads to it.
fn metrics(apps: &[App<'_>], services: &[Service<'_>], objects: &[Object<'_>]) -> Option<String> {
    let is_it = |object: &&Object<'_>| object.kind == Kind::ApiService && object.name.ends_with(".metrics.k8s.io");
    let name = objects.iter().find(is_it)?.at.text_at("spec.service.name")?;
    let app = services.iter().find(|service| service.object.name == name)?.apps.first()?;
    Some(apps[*app].name.clone())
}

/// Sets `hpa` and the replicas that go with it.
pub(in crate::import) fn rows(
    apps: &mut [App<'_>],
    services: &[Service<'_>],
    objects: &[Object<'_>],
    lost: &mut Vec<Lost>,
) {
    let metrics = metrics(apps, services, objects);
    for object in objects.iter().filter(|object| matches!(object.kind, Kind::Autoscaler | Kind::ScaledObject)) {
        let target = object.at.text_at("spec.scaleTargetRef.name");
        let app =
            apps.iter_mut().find(|app| app.object.namespace == object.namespace && Some(app.object.name) == target);
        let mut lose = |reason: String| {
            lost.push(Lost { field: object.word.to_owned(), reason, spot: object.at.spot() });
        };
        let Some(app) = app else {
            lose(format!("the scale target of `{}` is not in the input", object.name));
            continue;
        };
        one(app, object, metrics.as_deref(), &mut lose);
    }
}

fn one(app: &mut App<'_>, object: &Object<'_>, metrics: Option<&str>, lose: &mut dyn FnMut(String)) {
    let name = object.name;
    let count = |path: &str| object.at.count_at(path).and_then(|count| u32::try_from(count).ok());
    let (least, most) = match object.kind {
        Kind::ScaledObject => ("spec.minReplicaCount", "spec.maxReplicaCount"),
        _ => ("spec.minReplicas", "spec.maxReplicas"),
    };
    let min = count(least).unwrap_or(1).max(1);
    let max = count(most).unwrap_or(10).max(min);
    let spot = object.at.spot();
    // Where a workload leaves its number to the autoscaler, it has the least; a live one says what it has.
    if app.object.at.get("spec.replicas").is_none() {
        let live =
            app.object.at.get("status.replicas").and_then(|at| Some((u32::try_from(at.whole()?).ok()?, at.spot())));
        let (count, spot) =
            live.filter(|(count, _)| *count > 0).unwrap_or((min, object.at.get(least).map_or(spot, At::spot)));
        app.replicas = Known::taken(count, spot);
    }
    let asks_nothing = app.table.rows.iter().any(|row| row.key == "cpu" && row.value == "0");
    let Some((target, rate)) = wanted(object) else {
        return lose(format!(
            "the scaling metric of `{name}` is not supported; the replica count stays at {}",
            app.replicas.value
        ));
    };
    if asks_nothing && rate.is_none() {
        return lose(format!("`{name}` cannot scale on CPU utilization because the pods have no CPU requests"));
    }
    if app.replicas.value > min {
        return lose(format!(
            "`{name}` has already scaled up under an unknown load; the replica count stays at {}",
            app.replicas.value
        ));
    }
    let by = rate.map_or(format!("target_cpu = {target}"), |rate| format!("target = {rate}"));
    let served = metrics.map_or(String::new(), |name| format!(", metrics = {}", quoted(name)));
    app.table.taken("hpa", format!("{{ min = {min}, max = {max}, {by}{served} }}"), spot);
}

/// The share of CPU to use, and requests a second where those are the measure.
fn wanted(object: &Object<'_>) -> Option<(String, Option<u32>)> {
    let share = |at: At<'_>| {
        at.whole().filter(|percent| (1..=100).contains(percent)).map(|percent| format!("{:.2}", percent as f64 / 100.0))
    };
    if let Some(at) = object.at.get("spec.targetCPUUtilizationPercentage") {
        return Some((share(at)?, None));
    }
    let metrics: Vec<At<'_>> = object.at.list("spec.metrics").collect();
    let is_cpu = |metric: &&At<'_>| metric.text_at("resource.name") == Some("cpu");
    if let Some(metric) = metrics.iter().find(is_cpu) {
        let old = metric.get("resource.targetAverageUtilization");
        return Some((share(metric.get("resource.target.averageUtilization").or(old)?)?, None));
    }
    let is_rate = |metric: &&At<'_>| {
        let name = metric.text_at("pods.metric.name").or(metric.text_at("pods.metricName")).unwrap_or_default();
        name.contains("request") && name.contains("per_second")
    };
    if let Some(metric) = metrics.iter().find(is_rate) {
        let at = metric.get("pods.target.averageValue").or(metric.get("pods.targetAverageValue"))?;
        let rate = crate::import::quantity::millicores(at.text()?)?.div_ceil(1000);
        return Some(("0.8".to_owned(), Some(rate)));
    }
    // Without a metric it is 80 % of the CPU. Source: kubernetes `pkg/apis/autoscaling/v1/defaults.go`.
    metrics.is_empty().then(|| ("0.8".to_owned(), None)).filter(|_| object.kind == Kind::Autoscaler)
}
