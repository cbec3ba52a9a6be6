"""Generates the scheduling constraints of a workload."""

from random import Random

from ..control_plane import Json
from ..objects import ARCH, CONTROL_PLANE, HOST, ZONE, labels_of, select
from .nodes import CONTROL_PLANE_TAINT, DEDICATED_TAINT, POOL
from .plan import Plan, Workload

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"


def choose_nodes(rng: Random, plan: Plan, workload: Workload) -> list[Json]:
    """Add tolerations and a node selector or node affinity, and return the nodes that they allow."""
    tags, tolerated, wanted = workload.tags, [], {}
    special = plan.nodes[-1]
    if "two-pools" in plan.tags and tags.draw(rng, "pinned-to-pool", 0.45):
        key = ARCH if labels_of(special)[ARCH] == "arm64" and rng.random() < 0.6 else POOL
        if rng.random() < 2 / 3:
            wanted, tolerated = {key: labels_of(special)[key]}, special["spec"]["taints"]
        else:
            wanted = {key: "amd64" if key == ARCH else "general"}
    elif special["spec"]["taints"] and tags.draw(rng, "toleration", 0.2):
        tolerated = [DEDICATED_TAINT]
    elif "control-plane" in plan.tags and tags.draw(rng, "tolerates-control-plane", 0.25):
        tolerated = [CONTROL_PLANE_TAINT]
        if tags.draw(rng, "pinned-to-control-plane", 0.4):
            wanted = {CONTROL_PLANE: ""}
    elif _has_zones(plan) and tags.draw(rng, "pinned-to-zone", 0.08):
        wanted = {ZONE: labels_of(rng.choice([n for n in plan.nodes if not n["spec"]["taints"]]))[ZONE]}
    elif rng.random() < 0.25:
        wanted = {"kubernetes.io/os": "linux"}

    if tolerated:
        by_key = [{"key": taint["key"], "operator": "Exists"} for taint in tolerated]
        workload.pod["tolerations"] = rng.choice([tolerated, by_key])
    if wanted and rng.random() < 0.6:
        workload.pod["nodeSelector"] = wanted
    elif wanted:
        expressions = [{"key": key, "operator": "In", "values": [value]} for key, value in wanted.items()]
        _affinity(workload, "nodeAffinity")[REQUIRED] = {"nodeSelectorTerms": [{"matchExpressions": expressions}]}
    return [
        node
        for node in plan.nodes
        if wanted.items() <= labels_of(node).items() and all(taint in tolerated for taint in node["spec"]["taints"])
    ]


def separate_replicas(rng: Random, plan: Plan, workload: Workload, nodes: list[Json]) -> int | None:
    """Add constraints between the workload's own pods, and return how many replicas they allow at most."""
    tags, limit = workload.tags, None
    if tags.draw(rng, "host-port", 0.08):
        workload.container["ports"][0]["hostPort"] = rng.choice([80, 443, 8080])
        limit = len(nodes)
    if tags.draw(rng, "anti-affinity-host", 0.18):
        _require(workload, "podAntiAffinity", _term(workload, HOST))
        limit = len(nodes)
    elif _has_zones(plan) and tags.draw(rng, "anti-affinity-zone", 0.07):
        _require(workload, "podAntiAffinity", _term(workload, ZONE))
        limit = len({labels_of(node)[ZONE] for node in nodes})
    elif tags.draw(rng, "anti-affinity-preferred", 0.3):
        _affinity(workload, "podAntiAffinity")[PREFERRED] = [{"weight": 100, "podAffinityTerm": _term(workload, HOST)}]
    if tags.draw(rng, "spread-hard", 0.16) or tags.draw(rng, "spread-soft", 0.12):
        constraint = _term(workload, ZONE if _has_zones(plan) and rng.random() < 0.65 else HOST)
        constraint["maxSkew"] = rng.choice([1, 1, 1, 2])
        constraint["whenUnsatisfiable"] = "DoNotSchedule" if "spread-hard" in tags else "ScheduleAnyway"
        workload.pod["topologySpreadConstraints"] = [constraint]
    return limit


def add_taints_policies(rng: Random, plan: Plan) -> None:
    """Let half of the hard spread constraints disregard tainted nodes, which includes cordoned ones."""
    for workload in plan.workloads:
        if "spread-hard" in workload.tags and workload.tags.draw(rng, "honors-taints", 0.5):
            workload.pod["topologySpreadConstraints"][0]["nodeTaintsPolicy"] = "Honor"


def relate_to_earlier(rng: Random, plan: Plan, workload: Workload) -> None:
    """Sometimes add affinity or anti-affinity to a workload that is installed earlier."""
    if not plan.workloads:
        return
    tags, other = workload.tags, rng.choice(plan.workloads)
    if tags.draw(rng, "anti-affinity-other", 0.09):
        kind, term = "podAntiAffinity", _term(other, HOST)
    elif tags.draw(rng, "pod-affinity", 0.1):
        kind, term = "podAffinity", _term(other, rng.choice([HOST, HOST, ZONE]))
    else:
        return
    if other.namespace != workload.namespace:
        tags.append("cross-namespace")
        label = "kubernetes.io/metadata.name" if other.namespace == "default" else "team"
        scopes: list[Json] = [
            {"namespaces": [other.namespace]},
            {"namespaceSelector": {"matchLabels": {label: other.namespace}}},
            {"namespaceSelector": {}},
            {},  # A common mistake: the term then applies to the workload's own namespace only.
        ]
        term |= rng.choice(scopes)
    _require(workload, kind, term)


def _has_zones(plan: Plan) -> bool:
    return len({labels_of(node)[ZONE] for node in plan.nodes}) > 1


def _term(target: Workload, topology_key: str) -> Json:
    return {"labelSelector": select(target.name), "topologyKey": topology_key}


def _affinity(workload: Workload, kind: str) -> Json:
    rules: Json = workload.pod.setdefault("affinity", {}).setdefault(kind, {})
    return rules


def _require(workload: Workload, kind: str, term: Json) -> None:
    _affinity(workload, kind).setdefault(REQUIRED, []).append(term)
