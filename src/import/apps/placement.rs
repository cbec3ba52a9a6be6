//! Where pods may run: selectors, affinities and tolerations against the labels and taints of pools; and how they keep
//! apart.

use super::{App, Shape};
use crate::import::machines::{Pool, Taint};
use crate::import::node::{At, Spot};
use crate::import::selector::Selector;
use crate::import::sheet::names;

/// Where and how far apart an app's pods run.
pub(in crate::import) fn rows(app: &mut App<'_>, pools: &[Pool], masters_run_apps: bool) {
    pool(app, pools, masters_run_apps);
    if app.shape != Shape::DaemonSet {
        spread(app);
    }
}

/// Labels that every node has, or that no pool differs by here.
fn is_common(key: &str) -> bool {
    matches!(key, "kubernetes.io/os" | "kubernetes.io/arch" | "beta.kubernetes.io/os" | "beta.kubernetes.io/arch")
}

/// What a pod asks of its node, and where it says so.
fn wishes<'a>(pod: At<'a>) -> (Vec<Selector>, Option<Spot>) {
    let plain = pod.get("nodeSelector");
    let terms = "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms";
    let given = pod.get(terms);
    let selector = Selector::plain(plain).without(is_common);
    let mut all: Vec<Selector> = given
        .into_iter()
        .flat_map(At::items)
        .map(|term| {
            let mut one = selector.clone();
            one.expressions(term.list("matchExpressions"));
            one.without(is_common)
        })
        .collect();
    if all.is_empty() {
        all.push(selector);
    }
    // One term that asks for nothing is enough: they are alternatives.
    let asks = all.iter().all(|term| !term.is_empty());
    (all, plain.or(given).map(At::spot).filter(|_| asks))
}

fn tolerates(pod: At<'_>, taint: &Taint) -> bool {
    !taint.keeps_away()
        || pod.list("tolerations").any(|at| {
            let key = at.text_at("key").is_none_or(|key| key == taint.key);
            let exists = at.text_at("operator") == Some("Exists");
            let value = exists || at.text_at("value").unwrap_or_default() == taint.value;
            let effect = at.text_at("effect").is_none_or(|effect| effect.is_empty() || effect == taint.effect);
            (key || at.text_at("key") == Some("")) && value && effect
        })
}

fn tolerates_all(pod: At<'_>) -> Option<Spot> {
    let all = |at: &At<'_>| at.text_at("operator") == Some("Exists") && at.text_at("key").is_none_or(str::is_empty);
    let hard = |at: &At<'_>| at.text_at("effect").is_none_or(|effect| effect.is_empty() || effect == "NoSchedule");
    pod.list("tolerations").find(|at| all(at) && hard(at)).map(At::spot)
}

fn pool(app: &mut App<'_>, pools: &[Pool], masters_run_apps: bool) {
    let (wishes, spot) = wishes(app.pod);
    let everywhere = tolerates_all(app.pod).filter(|_| app.shape == Shape::DaemonSet);
    let fits = |pool: &Pool| {
        let Some(labels) = pool.labels.as_ref().filter(|_| spot.is_some()) else { return true };
        let labels: Vec<(&str, &str)> = labels.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
        wishes.iter().any(|wish| wish.fits(&labels))
    };
    let open = |pool: &Pool| pool.taints.iter().all(|taint| tolerates(app.pod, taint));
    let suited: Vec<&str> =
        pools.iter().filter(|pool| fits(pool) && open(pool)).map(|pool| pool.name.as_str()).collect();
    // Where a pod without wishes and tolerations runs.
    let usual: Vec<&str> = pools.iter().filter(|pool| !pool.is_tainted()).map(|pool| pool.name.as_str()).collect();
    if let Some(at) = everywhere {
        app.table.taken("tolerate_all", true, at);
    }
    let at = spot.or_else(|| app.pod.get("tolerations").map(At::spot)).unwrap_or(app.pod.spot());
    if suited.is_empty() && !pools.is_empty() {
        let reason = "no worker node pool matches these scheduling constraints, so they are ignored";
        app.table.lose("nodeSelector, affinity, tolerations", reason, at);
        return;
    }
    let all = everywhere.is_some() && suited.len() == pools.len();
    // Naming pools keeps pods off the masters, where those run apps, too.
    if suited != usual && !all && !(masters_run_apps && spot.is_none()) {
        app.table.taken("pool", names(&suited), at);
    }
}

const HOST: &str = "kubernetes.io/hostname";

fn is_zone(key: &str) -> bool {
    key.ends_with("/zone")
}

/// Rules between pods. A scenario has one for an app: the strictest of those about its own pods.
fn spread(app: &mut App<'_>) {
    const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
    const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
    let affinity = |kind: &str, strength: &str| -> Vec<At<'_>> {
        app.pod.get("affinity").and_then(|at| at.key(kind)).into_iter().flat_map(|at| at.list(strength)).collect()
    };
    let own = |term: &At<'_>| term.key("labelSelector").is_some_and(|at| Selector::of(at).fits(&app.labels));
    let topology = |term: &At<'_>| term.text_at("topologyKey").unwrap_or_default().to_owned();
    let (apart, together) = (affinity("podAntiAffinity", REQUIRED), affinity("podAffinity", REQUIRED));
    let constraints: Vec<At<'_>> = app.pod.list("topologySpreadConstraints").collect();
    let hard = |at: &&At<'_>| at.text_at("whenUnsatisfiable") != Some("ScheduleAnyway");
    let wished = affinity("podAntiAffinity", PREFERRED);
    let soft = wished.iter().chain(constraints.iter().filter(|at| !hard(at))).next();
    let one = |terms: &[At<'_>], fits: &dyn Fn(&str) -> bool| {
        terms.iter().find(|term| own(term) && fits(&topology(term))).map(|at| at.spot())
    };
    let skew = |at: &At<'_>| at.count_at("maxSkew").unwrap_or(1).max(1);
    let over = |fits: &dyn Fn(&str) -> bool| {
        constraints
            .iter()
            .filter(hard)
            .find(|at| fits(&topology(at)))
            .map(|at| (skew(at), at.spot(), at.key("nodeTaintsPolicy")))
    };
    let taints = |policy: Option<At<'_>>| {
        let at = policy.filter(|at| at.text() == Some("Honor"))?;
        Some(("node_taints_policy", "\"Honor\"".to_owned(), at.spot()))
    };
    let is_host = |key: &str| key == HOST;
    let mut rows: Vec<(&str, String, Spot)> = Vec::new();
    if let Some(spot) = one(&apart, &is_host) {
        rows.push(("spread", "\"one-per-host\"".to_owned(), spot));
    } else if let Some(spot) = one(&apart, &is_zone) {
        rows.push(("spread", "\"zones\"".to_owned(), spot));
    } else if let Some((skew, spot, policy)) = over(&is_zone) {
        rows.extend([("spread", "\"zones\"".to_owned(), spot), ("max_skew", skew.to_string(), spot)]);
        rows.extend(taints(policy));
    } else if let Some((skew, spot, policy)) = over(&is_host) {
        rows.extend([("spread", "\"hosts\"".to_owned(), spot), ("max_skew", skew.to_string(), spot)]);
        rows.extend(taints(policy));
    } else if let Some(spot) = one(&together, &is_host) {
        rows.push(("spread", "\"together\"".to_owned(), spot));
    } else if let Some(at) = soft {
        rows.push(("spread", "\"default\"".to_owned(), at.spot()));
    }
    let others: Vec<Spot> = apart.iter().chain(&together).filter(|term| !own(term)).map(|term| term.spot()).collect();
    let hard_rules = constraints.iter().filter(hard).count();
    let second = constraints.iter().filter(hard).nth(1).map(|at| at.spot());
    rows.into_iter().for_each(|(key, value, spot)| app.table.taken(key, value, spot));
    if let Some(spot) = others.first() {
        app.table.lose(
            "podAffinity, podAntiAffinity",
            "affinity rules that refer to pods of other workloads are not supported",
            *spot,
        );
    }
    if let Some(spot) = second.filter(|_| hard_rules > 1) {
        app.table.lose(
            "topologySpreadConstraints",
            "only one constraint per workload is simulated; a zone constraint takes precedence",
            spot,
        );
    }
}
