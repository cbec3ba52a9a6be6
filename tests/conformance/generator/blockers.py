"""Adds what can block a drain from outside a workload: Job pods under its PDB, a shared PDB, or a webhook."""

from collections.abc import Callable
from random import Random

from ..control_plane import Json
from ..objects import APP, CONTROL_PLANE, PDB, WEBHOOK, covers, labels_of, manifest, name_of
from .plan import JobPod, Plan, Workload

GROUP = "app.kubernetes.io/component"
WEBHOOK_BACKEND = "policy"
WEBHOOK_PORT = 8443
RELATIVE_RULES: tuple[Json, ...] = ({"maxUnavailable": 1}, {"maxUnavailable": "50%"}, {"minAvailable": "30%"})
ABSOLUTE_RULE = {"minAvailable": 1}


def add_running_job(rng: Random, plan: Plan) -> None:
    workload = _replicated(rng, plan)
    _guard(plan, [workload], rng.choice(RELATIVE_RULES))
    plan.job_pods.append(JobPod("report", workload.namespace, {GROUP: "guarded"}, rng.choice(_workers(plan)), False))
    plan.tags.append("running-job")


def add_finished_jobs(rng: Random, plan: Plan) -> None:
    """Leave one finished pod, or one on each worker as a CronJob's history may."""
    workload = _replicated(rng, plan)
    _guard(plan, [workload], rng.choice([*RELATIVE_RULES, ABSOLUTE_RULE]))
    nodes = _workers(plan) if rng.random() < 0.7 else [rng.choice(_workers(plan))]
    for number, node in enumerate(nodes):
        plan.job_pods.append(JobPod(f"cleanup-{number}", workload.namespace, {GROUP: "guarded"}, node, True))
    plan.tags.append("finished-job")


def add_twin(rng: Random, plan: Plan) -> None:
    """Put two Deployments under one PDB."""
    namespace = rng.choice(plan.workloads).namespace
    pair = [_add_small(plan, "Deployment", namespace, name) for name in ("front", "front-canary")]
    pair[0].replicas = rng.choice([1, 2, 3])
    total = pair[0].replicas + 1
    _guard(plan, pair, rng.choice([*RELATIVE_RULES, {"minAvailable": total - 1}, {"minAvailable": total}]))
    plan.tags.append("two-deployments")


def add_webhook(rng: Random, plan: Plan) -> None:
    """Add a `Fail` webhook for new pods, which has one pod.

    A backend that needs its own webhook is a StatefulSet. The replacement of a Deployment's pod would race with the
    old pod's shutdown, which only real kubelets can decide.
    """
    _guard(plan, [_replicated(rng, plan)], {"maxUnavailable": 1})
    is_exempt = rng.random() < 0.35
    backend = _add_small(plan, "Deployment" if is_exempt else "StatefulSet", "default", WEBHOOK_BACKEND)
    workers = _workers(plan)
    backend.first_node = workers[(len(workers) - 1) // 2]
    backend.service = {"ports": [{"port": WEBHOOK_PORT, "targetPort": 8080}]}
    if not is_exempt:
        backend.stateful = {"serviceName": WEBHOOK_BACKEND, "podManagementPolicy": "OrderedReady"}
    webhook = {
        "name": "pods.policy.example",
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "failurePolicy": "Fail",
        "clientConfig": {"service": {"namespace": "default", "name": WEBHOOK_BACKEND, "port": WEBHOOK_PORT}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
        "namespaceSelector": _excluding("kubernetes.io/metadata.name", ["kube-public", "kube-system"]),
        "objectSelector": _excluding(APP, [WEBHOOK_BACKEND]) if is_exempt else {},
    }
    plan.policies.append(manifest(WEBHOOK, "policy", webhooks=[webhook]))
    plan.tags.append("webhook-exempt" if is_exempt else "webhook")


SHAPES: tuple[Callable[[Random, Plan], None], ...] = (add_running_job, add_finished_jobs, add_twin, add_webhook)


def _replicated(rng: Random, plan: Plan) -> Workload:
    return rng.choice([workload for workload in plan.workloads if workload.replicas > 1])


def _workers(plan: Plan) -> list[str]:
    untainted = [node for node in plan.nodes if not node["spec"]["taints"]]
    return sorted(name_of(node) for node in untainted if CONTROL_PLANE not in labels_of(node))


def _add_small(plan: Plan, kind: str, namespace: str, name: str) -> Workload:
    container = {
        "name": name,
        "image": f"registry.example/{name}:1.0",
        "ports": [{"containerPort": 8080}],
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 5},
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}},
    }
    plan.workloads.append(Workload(kind, namespace, name, {"containers": [container]}, weight=0))
    return plan.workloads[-1]


def _guard(plan: Plan, workloads: list[Workload], rule: Json) -> None:
    """Replace the workloads' PDBs with one that has a name of its own, and selects a label that Job pods can share."""

    def is_replaced(policy: Json) -> bool:
        return policy["kind"] == PDB and any(covers(policy, workload.pod_manifest()) for workload in workloads)

    plan.policies = [policy for policy in plan.policies if not is_replaced(policy)]
    for workload in workloads:
        workload.pod_labels[GROUP] = "guarded"
    spec = {"selector": {"matchLabels": {GROUP: "guarded"}}, **rule}
    plan.policies.append(manifest(PDB, "guard", workloads[0].namespace, spec=spec))


def _excluding(key: str, values: list[str]) -> Json:
    return {"matchExpressions": [{"key": key, "operator": "NotIn", "values": values}]}
