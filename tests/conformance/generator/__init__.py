"""Generates random clusters as a pure function of a seed.

The probabilities are not measurements. They make hazards frequent, so that half or more of the upgrades block.
"""

from random import Random

from ..objects import CONTROL_PLANE, labels_of, name_of
from . import blockers, placement, policies
from .nodes import MEBIBYTES_PER_CORE, add_nodes
from .plan import NAMESPACES, Plan, Workload
from .volumes import add_volumes

STATELESS_NAMES = ("web", "api", "auth", "cart", "search")
STATEFUL_NAMES = ("cache", "queue", "db")

#: Consecutive seeds take turns at these sets of tags, so that a short run covers the rare hazards too.
THEMES = (
    "",
    "zonal-volume",
    "tight priorities",
    "cross-namespace",
    "schedulable-control-plane",
    "default-requests tight",
    "quota-exceeded",
    "local-volume",
    "one-unready",
    "pinned-to-pool",
    "",
    "spread-hard",
    "exceeds-its-limit",
    "pod-affinity",
    "tight likely-preemptor",
    "quota-full",
    "tight bunched",
    "never-ready",
    "anti-affinity-other",
    "",
    "cordoned fills-its-limit",
    "host-port",
    "pinned-to-zone",
    "late-default-requests",
    "tolerates-control-plane",
    "same-name",
    "tight likely-preemptor",
)
#: A PDB that can never allow an eviction hides all other hazards, so only one seed in this many may have one.
PERMANENT_BLOCK_PERIOD = 4
#: From this seed on, the seeds take turns at the shapes in `blockers.py`, and at none.
FIRST_SHAPED_SEED = 2000


def generate(seed: int) -> Plan:
    turn = seed % (len(blockers.SHAPES) + 1)
    if seed < FIRST_SHAPED_SEED or turn == len(blockers.SHAPES):
        return _themed_cluster(seed)
    rng = Random(seed)
    plan = _plain_cluster(rng)
    blockers.SHAPES[turn](rng, plan)
    return plan


def _plain_cluster(rng: Random) -> Plan:
    """Draw clusters until one has a replicated workload, and nothing that would hide a shape or reject its pods."""
    while True:
        plan = _draw_cluster(rng)
        has_limits = any(obj["kind"] in ("LimitRange", "ResourceQuota") for obj in plan.policies + plan.prerequisites)
        has_workers = (
            sum(not node["spec"]["taints"] and CONTROL_PLANE not in labels_of(node) for node in plan.nodes) > 1
        )
        is_plain = has_workers and not has_limits and "tight" not in plan.tags and "priorities" not in plan.tags
        if is_plain and not policies.has_permanent_block(plan) and any(w.replicas > 1 for w in plan.workloads):
            return plan


def _themed_cluster(seed: int) -> Plan:
    """Draw clusters until a replicated workload with a PDB has the seed's theme."""
    rng, theme = Random(seed), set(THEMES[seed % len(THEMES)].split())
    while True:
        plan = _draw_cluster(rng)
        if seed % PERMANENT_BLOCK_PERIOD and policies.has_permanent_block(plan):
            continue
        if any(w.replicas > 1 and theme | {"pdb"} <= {*w.tags, *plan.tags} for w in plan.workloads):
            # A generator of its own leaves the rest of each seed's cluster as it is.
            placement.add_taints_policies(Random(f"taints-policy-{seed}"), plan)
            return plan


def _draw_cluster(rng: Random) -> Plan:
    plan = Plan()
    cores = add_nodes(rng, plan)
    namespaces = NAMESPACES if plan.tags.draw(rng, "namespaces", 0.4) else NAMESPACES[:1]
    for name in rng.sample(STATELESS_NAMES + STATEFUL_NAMES, rng.choice([2, 3, 3, 4, 4, 5])):
        _add_workload(rng, plan, rng.choice(namespaces), name)
    if len(namespaces) > 1 and plan.tags.draw(rng, "same-name", 0.3):
        twin = rng.choice(plan.workloads)
        _add_workload(rng, plan, rng.choice([n for n in namespaces if n != twin.namespace]), twin.name)

    _add_requests(rng, plan, cores)
    policies.add_budgets(rng, plan)
    if plan.tags.draw(rng, "priorities", 0.2):
        policies.add_priorities(rng, plan)
    if rng.random() < 0.15:
        policies.add_limit_range(rng, plan)
    if rng.random() < 0.12:
        policies.add_quota(rng, plan)
    plan.tags.draw(rng, "daemonset", 0.3)
    if plan.tags.draw(rng, "cordoned", 0.12):
        plan.cordoned.append(name_of(rng.choice(plan.nodes)))
    return plan


def _add_workload(rng: Random, plan: Plan, namespace: str, name: str) -> None:
    container = {
        "name": name,
        "image": f"registry.example/{name}:1.0",
        "ports": [{"containerPort": 8080}],
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 5},
    }
    kind = "StatefulSet" if name in STATEFUL_NAMES and rng.random() < 0.75 else "Deployment"
    workload = Workload(kind, namespace, name, {"containers": [container]}, weight=rng.choice([1, 1, 2, 3, 4]))
    tags = workload.tags
    if kind == "StatefulSet":
        workload.stateful = {"serviceName": name, "podManagementPolicy": rng.choice(["OrderedReady", "Parallel"])}
    if rng.random() < 0.25:
        workload.pod["volumes"] = [{"name": "scratch", "emptyDir": {}}]

    nodes = placement.choose_nodes(rng, plan, workload)
    limit = placement.separate_replicas(rng, plan, workload, nodes)
    placement.relate_to_earlier(rng, plan, workload)
    workload.replicas = rng.choice([1, 1, 2, 2, 2, 3, 3, 3, 4, 5, 6])
    if limit and workload.replicas >= limit:
        workload.replicas = min(workload.replicas, limit + (rng.random() < 0.3))
        tags.append("fills-its-limit" if workload.replicas == limit else "exceeds-its-limit")
    add_volumes(rng, plan, workload, nodes)

    if workload.replicas > 1 and tags.draw(rng, "bunched", 0.15):
        workload.first_node = name_of(rng.choice(nodes))
    if rng.random() < 0.06:
        # The replacement of a single unready pod is healthy. Pods that are never ready stay so when replaced.
        tags.append("one-unready" if workload.replicas > 1 and rng.random() < 0.65 else "never-ready")
    plan.workloads.append(workload)


def _add_requests(rng: Random, plan: Plan, cores: int) -> None:
    """Size the pods so that together they fill a random share of the untainted nodes."""
    is_tight = plan.tags.draw(rng, "tight", 0.35)
    share = rng.uniform(0.68, 0.88) if is_tight else rng.uniform(0.1, 0.45)
    capacity = sum(int(node["status"]["capacity"]["cpu"]) for node in plan.nodes if not node["spec"]["taints"])
    cores_per_weight = share * capacity / sum(w.weight * w.replicas for w in plan.workloads)
    cpu_factor, memory_factor = rng.choice([(1, 0.5), (0.5, 0.95)])
    for workload in plan.workloads:
        size = min(cores_per_weight * workload.weight, 0.7 * cores)
        if is_tight or rng.random() < 0.85:
            cpu = _round_down(size * cpu_factor * 1000, step=50)
            memory = _round_down(size * memory_factor * MEBIBYTES_PER_CORE, step=64)
            workload.container["resources"] = {"requests": {"cpu": f"{cpu}m", "memory": f"{memory}Mi"}}


def _round_down(value: float, step: int) -> int:
    return max(1, int(value / step)) * step
