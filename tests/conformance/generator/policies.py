"""Generates PodDisruptionBudgets, PriorityClasses, LimitRanges and ResourceQuotas."""

import math
from random import Random

from ..control_plane import Json
from ..objects import APP, PDB, covers, manifest, name_of, namespace_of, select
from .plan import Plan, Workload

PART_OF = "app.kubernetes.io/part-of"
UNITS = {"cpu": "m", "memory": "Mi"}


def add_budgets(rng: Random, plan: Plan) -> None:
    """Give most replicated workloads a PDB, and sometimes add one that selects two workloads."""
    pair = rng.sample(plan.workloads, 2) if plan.tags.draw(rng, "shared-pdb", 0.14) else []
    may_overlap = rng.random() < 0.4
    for workload in plan.workloads:
        chance = 0.7 if workload.replicas > 1 else 0.15
        if (may_overlap or workload not in pair) and workload.tags.draw(rng, "pdb", chance):
            spec = _budget_spec(rng, select(workload.name), workload.replicas)
            plan.policies.append(manifest(PDB, workload.name, workload.namespace, spec=spec))
    if pair:
        for workload in pair:
            workload.pod_labels[PART_OF] = "shop"
        by_name = {"matchExpressions": [{"key": APP, "operator": "In", "values": [w.name for w in pair]}]}
        selectors: list[Json] = [{"matchLabels": {PART_OF: "shop"}}, by_name]
        replicas = sum(w.replicas for w in pair if w.namespace == pair[0].namespace)
        spec = _budget_spec(rng, rng.choice(selectors), replicas)
        plan.policies.append(manifest(PDB, "shop", pair[0].namespace, spec=spec))


def _budget_spec(rng: Random, selector: Json, replicas: int) -> Json:
    weighted: list[tuple[int, Json]] = [
        (36, {"maxUnavailable": 1}),
        (4, {"maxUnavailable": 2}),
        (1, {"maxUnavailable": 0}),
        (12, {"maxUnavailable": rng.choice(["10%", "25%", "33%", "50%"])}),
        (20, {"minAvailable": 1}),
        (12, {"minAvailable": max(1, replicas - 1)}),
        (3, {"minAvailable": 2}),
        (12, {"minAvailable": rng.choice(["30%", "50%", "50%", "60%", "66%", "75%", "80%"])}),
        (1, {"minAvailable": "100%"}),
    ]
    _, rule = rng.choices(weighted, [weight for weight, _ in weighted])[0]
    spec = {"selector": selector, **rule}
    if rng.random() < 0.25:
        spec["unhealthyPodEvictionPolicy"] = rng.choice(["AlwaysAllow", "AlwaysAllow", "IfHealthyBudget"])
    return spec


def has_permanent_block(plan: Plan) -> bool:
    """Whether a workload has two PDBs, or a PDB requires all of its pods."""
    guarded: list[str] = []
    for budget in (policy for policy in plan.policies if policy["kind"] == PDB):
        covered = [workload for workload in plan.workloads if covers(budget, workload.pod_manifest())]
        guarded += [workload.key for workload in covered]
        replicas, minimum = sum(workload.replicas for workload in covered), budget["spec"].get("minAvailable", 0)
        if isinstance(minimum, str):
            minimum = math.ceil(int(minimum.removesuffix("%")) * replicas / 100)
        if minimum >= replicas or budget["spec"].get("maxUnavailable") == 0:
            return True
    return len(set(guarded)) < len(guarded)


def add_priorities(rng: Random, plan: Plan) -> None:
    """Raise the first workloads' priority, and sometimes lower the last one's.

    Priorities never rise in the order of installation, so preemption happens only during a drain.
    """
    policy = "Never" if plan.tags.draw(rng, "non-preempting", 0.2) else "PreemptLowerPriority"
    plan.prerequisites.append(manifest("PriorityClass", "critical", value=100_000, preemptionPolicy=policy))
    for workload in plan.workloads[: rng.randint(1, len(plan.workloads) // 2)]:
        workload.pod["priorityClassName"] = "critical"
        workload.tags.append("high-priority")
        if policy != "Never" and all(other.weight < workload.weight for other in plan.workloads if other != workload):
            workload.tags.append("likely-preemptor")
    if plan.tags.draw(rng, "default-priority", 0.3):
        plan.prerequisites.append(manifest("PriorityClass", "standard", value=1000, globalDefault=True))
    if plan.workloads[-1].tags.draw(rng, "low-priority", 0.5):
        plan.prerequisites.append(manifest("PriorityClass", "batch", value=-10))
        plan.workloads[-1].pod["priorityClassName"] = "batch"


def add_limit_range(rng: Random, plan: Plan) -> None:
    """Add a LimitRange that supplies one workload's requests, or whose maximum rejects its new pods."""
    workload = rng.choice(plan.workloads)
    if "resources" not in workload.container:
        return
    tag = rng.choice(["default-requests", "default-requests", "late-default-requests", "late-maximum"])
    workload.tags.append(tag)
    if tag == "late-maximum":
        limit = {"max": {"cpu": f"{_request(plan, workload, 'cpu') - 10}m"}}
    else:
        # A default limit is also the default request, unless the LimitRange has both.
        limit = {rng.choice(["defaultRequest", "default"]): workload.container.pop("resources")["requests"]}
    spec = {"limits": [{"type": "Container", **limit}]}
    stage = plan.policies if tag.startswith("late-") else plan.prerequisites
    stage.append(manifest("LimitRange", "limits", workload.namespace, spec=spec))


def add_quota(rng: Random, plan: Plan) -> None:
    """Add a ResourceQuota that is above, exactly at or just below its namespace's usage."""
    namespace = rng.choice(plan.workloads).namespace
    workloads = [w for w in plan.workloads if w.namespace == namespace]
    tag = rng.choice(["quota-spare", "quota-full", "quota-full", "quota-exceeded"])
    for workload in workloads:
        workload.tags.append(tag)

    def hard(used: int) -> int:
        return {"quota-spare": 2 * used, "quota-full": used, "quota-exceeded": max(0, used - 1)}[tag]

    # Every quota counts pods, because that count shows when the quota controller has caught up.
    resource = rng.choice(["pods", "cpu", "memory"])
    if resource == "pods":
        limits = {"pods": str(hard(sum(w.replicas for w in workloads)))}
    else:
        used = sum(w.replicas * _request(plan, w, resource) for w in workloads)
        limits = {"pods": "100", f"requests.{resource}": f"{hard(used)}{UNITS[resource]}"}
    plan.policies.append(manifest("ResourceQuota", "quota", namespace, spec={"hard": limits}))


def _request(plan: Plan, workload: Workload, resource: str) -> int:
    """Return what a pod requests when it is first installed, in the unit that `UNITS` gives."""
    requests = workload.container.get("resources", {}).get("requests")
    for obj in plan.prerequisites:
        if not requests and (name_of(obj), namespace_of(obj)) == ("limits", workload.namespace):
            limit = obj["spec"]["limits"][0]
            requests = limit.get("defaultRequest") or limit["default"]
    return int(requests[resource].removesuffix(UNITS[resource])) if requests else 0
