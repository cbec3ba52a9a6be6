//! HorizontalPodAutoscalers and KEDA ScaledObjects.
//!
//! An autoscaler overrides `spec.replicas`. A manifest does not show the load, so its workload is simulated at the
//! autoscaler's minimum, where a drain is most likely to block. A live workload keeps the size that it has, unless that
//! is below the minimum. It is a gap if the autoscaler is shrinking it, and its minimum cannot be drained safely.

use super::network::services::Service;
use super::{App, pdbs};
use crate::base::{Collect, VecMap, first_some};
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::objects::{Object, has_live_pods};
use crate::import::output::gaps::{UnsimulatedInput, UnsimulatedInputKind};
use crate::import::output::tables::{LineValue, ScenarioTable, ValueWithOrigin, toml_table};
use crate::import::syntax::tree::YamlRef;

/// KEDA's default `maxReplicaCount`. An HPA must give its maximum. Source: KEDA documentation, ScaledObject
/// specification.
const KEDA_DEFAULT_MAX_REPLICAS: u32 = 100;

fn find_metrics_server(apps: &[App<'_>], services: &[Service<'_>], objects: &[Object<'_>]) -> Option<String> {
    let is_metrics_api = |object: &&Object<'_>| {
        object.kind == Kind::ApiService && object.name.split_once('.').is_some_and(|(_, it)| it == "metrics.k8s.io")
    };
    let name = objects.iter().find(is_metrics_api)?.yaml.text_at("spec.service.name")?;
    let app = services.iter().find(|service| service.object.name == name)?.apps.first()?;
    Some(apps[*app].name.clone())
}

/// A live workload, by index, and the HPA that is about to remove some of its replicas.
pub(crate) struct Shrinking<'a> {
    app: usize,
    hpa: Object<'a>,
}

impl Shrinking<'_> {
    /// The gap for this workload, if a drain would block or stop its only pod at the HPA's minimum. Needs the PDBs.
    pub(crate) fn gap(&self, apps: &[App<'_>]) -> Option<UnsimulatedInput> {
        let app = &apps[self.app];
        let min = self.hpa.yaml.get("spec.minReplicas").and_then(YamlRef::as_u32).unwrap_or(1).max(1);
        if app.replicas.value <= min {
            return None;
        }
        let harm = if pdbs::needs_all_of(app, min) {
            format!("its PodDisruptionBudget allows no eviction at the minimum of {min}")
        } else if min == 1 {
            "it may be left with one replica".to_owned()
        } else {
            return None;
        };
        let message = format!("{} is scaling down `{}`, and {harm}", self.hpa.display_name(), app.object.name);
        let fix = "raise `minReplicas` for the upgrade";
        Some(UnsimulatedInput::for_object(UnsimulatedInputKind::Field("minReplicas"), &self.hpa, message, fix))
    }
}

/// Whether an HPA wants fewer than `replicas`, now or once its stabilization window has passed. Source:
/// `pkg/controller/podautoscaler/horizontal.go`, `normalizeDesiredReplicas`.
fn is_scaling_down(hpa: &Object<'_>, replicas: u32) -> bool {
    let is_lower = |path| hpa.yaml.u64_at(path).is_some_and(|count| (1..u64::from(replicas)).contains(&count));
    let mut conditions = hpa.yaml.items_at("status.conditions");
    is_lower("spec.maxReplicas")
        || is_lower("status.desiredReplicas")
        || conditions.any(|condition| condition.text_at("reason") == Some("ScaleDownStabilized"))
        || wanted_for_cpu(hpa, replicas).is_some_and(|wanted| wanted < u64::from(replicas))
}

/// The replicas that the current CPU utilization calls for, if that is the HPA's only metric.
fn wanted_for_cpu(hpa: &Object<'_>, replicas: u32) -> Option<u64> {
    let only = |path| match hpa.yaml.items_at(path).collect_vec()[..] {
        [metric] if metric.text_at("resource.name") == Some("cpu") => Some(metric),
        _ => None,
    };
    let target = only("spec.metrics")?.u64_at("resource.target.averageUtilization").filter(|percent| *percent > 0)?;
    let current = only("status.currentMetrics")?.u64_at("resource.current.averageUtilization")?;
    Some(current.saturating_mul(replicas.into()).div_ceil(target))
}

/// Sets `hpa` and the replica count of each autoscaled workload. Returns the workloads that are being scaled down.
pub(crate) fn apply_autoscalers<'a>(
    apps: &mut [App<'_>],
    services: &[Service<'_>],
    objects: &[Object<'a>],
    cluster: &mut ScenarioTable,
) -> Vec<Shrinking<'a>> {
    let mut shrinking = Vec::new();
    let (metrics, is_dump) = (find_metrics_server(apps, services, objects), has_live_pods(objects));
    let mut by_name: VecMap<(&str, &str), Vec<usize>> = VecMap::new();
    for (index, app) in apps.iter().enumerate() {
        by_name.entry((app.object.namespace, app.object.name)).or_default().push(index);
    }
    for scaler in objects.iter().filter(|object| matches!(object.kind, Kind::Hpa | Kind::ScaledObject)) {
        let named =
            scaler.yaml.text_at("spec.scaleTargetRef.name").and_then(|name| by_name.get(&(scaler.namespace, name)));
        let target = named.into_iter().flatten().copied().find(|index| is_scale_target(scaler, &apps[*index]));
        let outcome = match target {
            Some(index) => apply_autoscaler(&mut apps[index], scaler, metrics.as_deref()),
            None if is_dump && scaler.is_exported_from_cluster() => {
                cluster.idle_objects.push((scaler.definition(), "scales no workload"));
                Err(format!("the scale target of `{}` is not in the input", scaler.name))
            }
            None => {
                cluster.unsimulated_inputs.push(missing_target_gap(scaler));
                continue;
            }
        };
        if let Err(reason) = outcome {
            cluster.add_unsupported_field(scaler.kind_name, reason, scaler.yaml.location());
        }
        if let Some(app) = target.filter(|app| is_scaling_down(scaler, apps[*app].replicas.value)) {
            shrinking.push(Shrinking { app, hpa: *scaler });
        }
    }
    shrinking
}

fn missing_target_gap(scaler: &Object<'_>) -> UnsimulatedInput {
    let kind = scaler.yaml.text_at("spec.scaleTargetRef.kind").unwrap_or("Deployment");
    let name = scaler.yaml.text_at("spec.scaleTargetRef.name").unwrap_or_default();
    let message = format!("{} scales {kind} `{name}`, which is not a workload of the input", scaler.display_name());
    let fix = "correct `scaleTargetRef`, or add the workload";
    UnsimulatedInput::for_object(UnsimulatedInputKind::Reference, scaler, message, fix)
}

/// Whether a HorizontalPodAutoscaler forbids a second replica of the workload.
pub(super) fn is_capped_at_one(app: &App<'_>, lookup: &ObjectIndex<'_>) -> bool {
    let mut scalers = lookup.all_of_kind("HorizontalPodAutoscaler");
    scalers.any(|scaler| scaler.yaml.u64_at("spec.maxReplicas") == Some(1) && is_scale_target(&scaler, app))
}

fn is_scale_target(scaler: &Object<'_>, app: &App<'_>) -> bool {
    let target = |field| scaler.yaml.get("spec.scaleTargetRef")?.text_at(field);
    // Skip the kind check for a workload that was derived from Pod objects: pods name only their direct owner, such as
    // a ReplicaSet, and not the kind that is scaled.
    let is_same_kind = app.object.kind == Kind::Pod || target("kind").unwrap_or("Deployment") == app.object.kind_name;
    app.object.namespace == scaler.namespace && target("name") == Some(app.object.name) && is_same_kind
}

/// Applies an HPA or KEDA ScaledObject to its workload's replica count. The error explains why autoscaling during the
/// upgrade is not simulated.
fn apply_autoscaler(app: &mut App<'_>, scaler: &Object<'_>, metrics_server_name: Option<&str>) -> Result<(), String> {
    let (name, is_keda) = (scaler.name, scaler.kind == Kind::ScaledObject);
    let count = |path: &str| scaler.yaml.get(path).and_then(YamlRef::as_u32);
    let (min_path, max_path) = match is_keda {
        true => ("spec.minReplicaCount", "spec.maxReplicaCount"),
        false => ("spec.minReplicas", "spec.maxReplicas"),
    };
    // Simulate at least one replica: a workload that can scale to zero has one as soon as it has work.
    let min = count(min_path).unwrap_or(1).max(1);
    let max = count(max_path).unwrap_or(KEDA_DEFAULT_MAX_REPLICAS).max(min);
    let at_min = ValueWithOrigin::from_input(min, scaler.yaml.location_of(min_path));
    let is_live = app.object.is_exported_from_cluster() || app.object.yaml.get("status.replicas").is_some();
    let target = cpu_and_rps_targets(scaler);
    let has_no_cpu = app.table.value("cpu").and_then(LineValue::as_u32) == Some(0);
    let lacks_requests = has_no_cpu && target.as_ref().is_some_and(|(_, rate)| rate.is_none());
    let paused_at = scaler.annotation("autoscaling.keda.sh/paused-replicas").and_then(|count| count.parse().ok());
    if let Some(count) = paused_at.filter(|_| !is_live) {
        app.replicas = ValueWithOrigin::from_input(count, scaler.yaml.location());
    }
    // The autoscaler is inactive if it is paused or the workload has zero replicas. The exception is a KEDA
    // ScaledObject whose workload is not deployed yet: it is assumed to scale up from zero, which an HPA never does.
    if is_keda && is_paused(scaler) || paused_at.is_some() || app.replicas.value == 0 && (is_live || !is_keda) {
        return Err(format!("`{name}` is not scaling; the replica count stays at {}", app.replicas.value));
    }
    if !is_live {
        // Start the workload at the autoscaler's minimum. If the pods have no CPU requests, the autoscaler never scales
        // down, so keep a higher replica count.
        if !lacks_requests || app.replicas.value < min {
            app.replicas = at_min;
        }
    } else if app.object.kind != Kind::Pod && app.object.yaml.get("spec.replicas").is_none() {
        let status = app.object.yaml.get("status.replicas");
        let current = status.and_then(|at| Some(ValueWithOrigin::from_input(at.as_u32()?, at.location())));
        app.replicas = current.filter(|count| count.value >= min).unwrap_or(at_min);
    } else if app.object.kind != Kind::Pod && app.replicas.value < min {
        // The live replica count is below the autoscaler's minimum, so the autoscaler will raise it at its next sync.
        app.replicas = at_min;
    }
    let stays = format!("the replica count stays at {}", app.replicas.value);
    let Some((cpu, rate)) = target else {
        return Err(format!("the scaling metric of `{name}` is not supported; {stays}"));
    };
    if lacks_requests {
        return Err(format!("`{name}` cannot scale on CPU utilization because the pods have no CPU requests; {stays}"));
    }
    if app.replicas.value > min {
        return Err(format!("`{name}` has already scaled up under an unknown load; {stays}"));
    }
    // Use only the first autoscaler of a workload: an export from a cluster with KEDA has both a ScaledObject and its
    // HPA.
    if !app.table.has_key("hpa") {
        let by = rate.map_or(("target_cpu", cpu), |rate| ("target", rate.into()));
        let metrics = metrics_server_name.map(|name| ("metrics", name.into()));
        let hpa = toml_table([("min", min.into()), ("max", max.into()), by].into_iter().chain(metrics));
        app.table.add_from_input("hpa", hpa, scaler.yaml.location());
    }
    Ok(())
}

/// A paused ScaledObject enforces no minimum. Source: keda `apis/keda/v1alpha1/scaledobject_types.go`,
/// `NeedToBePausedByAnnotation`.
fn is_paused(scaler: &Object<'_>) -> bool {
    let value = scaler.annotation("autoscaling.keda.sh/paused");
    value.is_some_and(|value| !["0", "f", "false"].contains(&value.to_ascii_lowercase().as_str()))
}

/// The target CPU utilization as a fraction, and the target requests per second if the autoscaler scales on the request
/// rate. `None` if the scaling metric is not supported.
fn cpu_and_rps_targets(autoscaler: &Object<'_>) -> Option<(LineValue, Option<u32>)> {
    let share = |at: YamlRef<'_>| {
        let percent = at.as_int().filter(|percent| (1..=100).contains(percent))?;
        Some(LineValue::Decimal(percent as f64 / 100.0, Some(2)))
    };
    if let Some(at) = autoscaler.yaml.get("spec.targetCPUUtilizationPercentage") {
        return Some((share(at)?, None));
    }
    if let Some(trigger) = autoscaler.yaml.items_at("spec.triggers").find(|it| it.text_at("type") == Some("cpu")) {
        let kind = trigger.text_at("metricType").or(trigger.text_at("metadata.type"));
        return Some((share(trigger.get("metadata.value").filter(|_| kind == Some("Utilization"))?)?, None));
    }
    let metrics = autoscaler.yaml.items_at("spec.metrics").collect_vec();
    let is_cpu = |metric: &&YamlRef<'_>| metric.text_at("resource.name") == Some("cpu");
    if let Some(metric) = metrics.iter().find(is_cpu) {
        let old = metric.get("resource.targetAverageUtilization");
        return Some((share(metric.get("resource.target.averageUtilization").or(old)?)?, None));
    }
    let is_rate = |metric: &&YamlRef<'_>| {
        let name =
            first_some([metric.text_at("pods.metric.name"), metric.text_at("pods.metricName")]).unwrap_or_default();
        name.contains("request") && name.contains("per_second")
    };
    if let Some(metric) = metrics.iter().find(is_rate) {
        let at = metric.get("pods.target.averageValue").or(metric.get("pods.targetAverageValue"))?;
        let rate = crate::import::syntax::quantity::parse_millicores(at.text()?)?.div_ceil(1000);
        return Some((LineValue::Decimal(0.8, None), Some(rate)));
    }
    // An HPA without metrics defaults to 80% CPU utilization. Source: kubernetes `pkg/apis/autoscaling/v1/defaults.go`.
    metrics.is_empty().then_some((LineValue::Decimal(0.8, None), None)).filter(|_| autoscaler.kind == Kind::Hpa)
}
