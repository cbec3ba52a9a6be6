//! Finds combinations of settings that the real upgrade tool rejects or ignores.
//!
//! Whether a single value is in range is not checked here: each `Setting` declares its own limits.

use crate::base::{Collect, IntOrPercent, Span};
use crate::config::{Diagnostic, InputLocation, SettingValues, Severity, code};

/// The most nodes that EKS updates at once. Source: EKS API reference, NodegroupUpdateConfig.
const EKS_MAX_UNAVAILABLE_NODES: u32 = 100;
/// The shortest maintenance window that GKE considers and AKS recommends. Sources: GKE documentation, "Configure
/// maintenance windows and exclusions"; AKS documentation, planned-maintenance.
const MIN_MAINTENANCE_WINDOW_DURATION: Span = Span::mins(4 * 60);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ToolSettingProblem {
    pub(crate) key: &'static str,
    pub(crate) severity: Severity,
    pub(crate) message: String,
    help: &'static str,
}

impl ToolSettingProblem {
    fn error(key: &'static str, message: String, help: &'static str) -> ToolSettingProblem {
        ToolSettingProblem { key, severity: Severity::Error, message, help }
    }

    fn warning(key: &'static str, message: String, help: &'static str) -> ToolSettingProblem {
        ToolSettingProblem { key, severity: Severity::Warning, message, help }
    }

    /// Converts the problem to a diagnostic that points at the setting's location in the scenario file.
    pub(crate) fn into_diagnostic(self, values: &SettingValues) -> Diagnostic {
        let place = values.given(self.key).unwrap_or(InputLocation::Nowhere);
        Diagnostic { severity: self.severity, ..Diagnostic::error(code::VALUE, self.message, place) }.help(self.help)
    }
}

/// Checks a built-in strategy's settings. `largest_pool_size` is the size of the largest node pool that they apply to.
pub(crate) fn check_upgrade_settings(values: &SettingValues, largest_pool_size: u32) -> Vec<ToolSettingProblem> {
    let found = match values.entry().name {
        "eks-managed" | "eks-managed-minimal" => vec![check_eks_max_unavailable(values, largest_pool_size)],
        // GKE rejects maxSurge 0 with maxUnavailable 0. Source: terraform-provider-google documentation,
        // google_container_node_pool, upgrade_settings.
        "gke-surge" => {
            vec![
                check_surge_or_unavailable_nonzero(values, "GKE"),
                check_maintenance_window_length(values, "maintenance_window_duration"),
            ]
        }
        "gke-blue-green" | "gke-autopilot" => {
            vec![check_maintenance_window_length(values, "maintenance_window_duration")]
        }
        "aks-rolling" => check_aks_settings(values),
        "aks-auto-upgrade" => {
            [check_aks_settings(values), vec![check_maintenance_window_length(values, "window_lasts")]].concat()
        }
        // AKS rejects a drain batch size of 0. Source: AKS documentation, blue-green-node-pool-upgrade.
        "aks-blue-green" => vec![check_node_count_is_nonzero(values, "drain_batch_size")],
        // Gardener rejects maxSurge 0 with maxUnavailable 0. Source: gardener/gardener
        // pkg/api/core/validation/shoot.go.
        "gardener-mcm" => vec![check_surge_or_unavailable_nonzero(values, "Gardener")],
        // KubeOne's machine-controller rejects maxSurge 0 with maxUnavailable 0. Source: kubermatic/machine-controller
        // pkg/admission/machinedeployments_validation.go.
        "kubeone" => vec![check_surge_or_unavailable_nonzero(values, "KubeOne's machine-controller")],
        // Cluster API forbids maxSurge 0 with maxUnavailable 0, but its own defaults can produce that pair, so only
        // warn about it. Source: cluster-api api/v1beta1/machinedeployment_types.go.
        "cluster-api" => {
            vec![check_surge_or_unavailable_nonzero(values, "Cluster API").map(zero_surge_and_unavailable_as_warning)]
        }
        // `max_surge` and `max_unavailable` both being 0 is a warning, not an error: a saved scenario lists the default
        // `max_unavailable` of 0, which kOps raises to 1 if there is no surge. Source: kops
        // pkg/apis/kops/validation/validation.go and pkg/instancegroups/settings.go.
        "kops" | "kops-1.30" => {
            let is_explicit = values.given("max_unavailable").is_some();
            let problem = check_surge_or_unavailable_nonzero(values, "kOps").filter(|_| is_explicit);
            vec![problem.map(zero_surge_and_unavailable_as_warning)]
        }
        "karpenter-drift" => vec![check_karpenter_budget_has_duration(values)],
        "karpenter-expiration" => vec![check_node_count_is_nonzero(values, "of_one_age")],
        "canary-pool" => vec![check_node_count_is_nonzero(values, "canary")],
        _ => Vec::new(),
    };
    found.into_iter().flatten().collect_vec()
}

fn check_node_count_is_nonzero(values: &SettingValues, key: &'static str) -> Option<ToolSettingProblem> {
    let message = || format!("`{key}` cannot be 0 with strategy `{}`", values.entry().name);
    is_zero(values.int_or_percent(key))
        .then(|| ToolSettingProblem::error(key, message(), "set it to at least 1 or \"1%\""))
}

/// Reports a problem if the surge and the number of unavailable nodes are both zero, so that no node could be upgraded.
fn check_surge_or_unavailable_nonzero(values: &SettingValues, tool: &str) -> Option<ToolSettingProblem> {
    let is_stuck = is_zero(values.int_or_percent("max_surge")) && is_zero(values.int_or_percent("max_unavailable"));
    let message = format!("{tool} does not allow both `max_surge` and `max_unavailable` to be 0");
    is_stuck.then(|| ToolSettingProblem::error("max_surge", message, "set one of them to at least 1"))
}

/// Downgrades the error that `max_surge` and `max_unavailable` are both 0 to a warning.
fn zero_surge_and_unavailable_as_warning(zero_values_error: ToolSettingProblem) -> ToolSettingProblem {
    let message = format!("{}; `max_unavailable` is simulated as 1", zero_values_error.message);
    ToolSettingProblem { severity: Severity::Warning, message, ..zero_values_error }
}

fn check_eks_max_unavailable(values: &SettingValues, pool_size: u32) -> Option<ToolSettingProblem> {
    const MAX_UNAVAILABLE_SETTING_KEY: &str = "max_unavailable";
    let amount = values.int_or_percent(MAX_UNAVAILABLE_SETTING_KEY);
    let count = amount.of_rounding_up(pool_size);
    match amount {
        IntOrPercent::Int(_) if count > EKS_MAX_UNAVAILABLE_NODES => {
            let message =
                format!("EKS does not allow `{MAX_UNAVAILABLE_SETTING_KEY}` above {EKS_MAX_UNAVAILABLE_NODES}");
            Some(ToolSettingProblem::error(MAX_UNAVAILABLE_SETTING_KEY, message, "set it to at most 100"))
        }
        IntOrPercent::Percent(_) if count > EKS_MAX_UNAVAILABLE_NODES => {
            let message = format!(
                "`{MAX_UNAVAILABLE_SETTING_KEY}` is simulated as {count} nodes, but EKS updates at most \
                 {EKS_MAX_UNAVAILABLE_NODES}"
            );
            Some(ToolSettingProblem::warning(MAX_UNAVAILABLE_SETTING_KEY, message, "set it to 100 for this node pool"))
        }
        IntOrPercent::Int(_) | IntOrPercent::Percent(_) => {
            check_node_count_is_nonzero(values, MAX_UNAVAILABLE_SETTING_KEY)
        }
    }
}

/// Finds AKS rolling upgrade settings that are invalid or have no effect. Source: AKS documentation,
/// upgrade-aks-node-pools-rolling and upgrade-options.
fn check_aks_settings(values: &SettingValues) -> Vec<Option<ToolSettingProblem>> {
    let is_set = |key: &str| !is_zero(values.int_or_percent(key));
    let fallback = (is_set("max_surge") && is_set("max_unavailable")).then(|| {
        let message = "`max_unavailable` has no effect: AKS's fallback from surge nodes to it is not simulated";
        let help = "set `max_surge = 0` to upgrade without surge nodes";
        ToolSettingProblem::warning("max_unavailable", message.to_owned(), help)
    });
    let blocked = (is_set("max_blocked_nodes") && values.choice("undrainable_node_behavior") != "Cordon").then(|| {
        let message = "`max_blocked_nodes` has no effect: the first undrainable node stops the upgrade";
        let help = "set `undrainable_node_behavior = \"Cordon\"`";
        ToolSettingProblem::warning("max_blocked_nodes", message.to_owned(), help)
    });
    vec![check_surge_or_unavailable_nonzero(values, "AKS"), fallback, blocked]
}

/// Warns about a maintenance window that is too short. This is not an error, because the simulation still shows how
/// many hours the upgrade needs.
fn check_maintenance_window_length(values: &SettingValues, key: &'static str) -> Option<ToolSettingProblem> {
    let lasts = values.span(key);
    let message = format!(
        "the provider expects a maintenance window of at least {MIN_MAINTENANCE_WINDOW_DURATION}, but `{key}` is \
         {lasts}"
    );
    let help = "the shorter window is simulated, but you may not be able to configure it";
    (!lasts.is_zero() && lasts < MIN_MAINTENANCE_WINDOW_DURATION)
        .then(|| ToolSettingProblem::warning(key, message, help))
}

fn check_karpenter_budget_has_duration(values: &SettingValues) -> Option<ToolSettingProblem> {
    let by_time = (!values.span("schedule").is_zero()).then_some("schedule");
    let by_amount = (!is_zero(values.int_or_percent("scheduled_budget"))).then_some("scheduled_budget");
    let key = by_time.or(by_amount).filter(|_| values.span("duration").is_zero())?;
    let help = "set `duration` to how long the scheduled budget is active each day";
    Some(ToolSettingProblem::warning(key, format!("`{key}` has no effect without a `duration`"), help))
}

/// Whether `amount` is 0 or 0%.
pub const fn is_zero(amount: IntOrPercent) -> bool {
    matches!(amount, IntOrPercent::Int(0) | IntOrPercent::Percent(0))
}
