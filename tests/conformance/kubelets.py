"""Stands in for the kubelets, in lock-step: pods start and stop only once the controllers have caught up.

Outcomes therefore do not depend on the speed of the machine.
"""

import time
from collections.abc import Callable, Iterable
from http import HTTPStatus

from .cluster import Cluster
from .control_plane import Json
from .generator.plan import Plan, Workload
from .objects import (
    PDB,
    WEBHOOK,
    collection_path,
    condition,
    covers,
    has_failed_sync,
    is_of_job,
    is_ready,
    is_terminating,
    labels_of,
    manifest,
    name_of,
    namespace_of,
    node_of,
    uid_of,
    workload_of,
)

CORDON_TAINT = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
ADMISSION_KINDS = ("LimitRange", "ResourceQuota")
#: Time for the scheduler to bind a pod that it retried, which it does asynchronously.
BINDING_SECONDS = 0.1


class Kubelets:
    def __init__(self, cluster: Cluster, plan: Plan) -> None:
        self.cluster = cluster
        self.plan = plan
        #: The workloads that have been created so far, by `namespace/name`.
        self.workloads: dict[str, Workload] = {}
        self.cordoned: set[str] = set()

    def pods(self) -> list[Json]:
        """Return the pods of the workloads, which excludes those of DaemonSets and Jobs, and static pods."""
        return [pod for pod in self.cluster.cached("Pod") if workload_of(pod) in self.workloads]

    def job_pods(self) -> list[Json]:
        return list(filter(is_of_job, self.cluster.cached("Pod")))

    def unscheduled(self) -> list[Json]:
        return [pod for pod in self.pods() if not node_of(pod)]

    def ready_counts(self) -> dict[str, int]:
        ready = [workload_of(pod) for pod in self.pods() if is_ready(pod)]
        return {key: ready.count(key) for key in sorted(self.workloads)}

    def set_cordoned(self, names: Iterable[str]) -> None:
        """Cordon exactly these nodes, with the taint that the node lifecycle controller would add."""
        wanted = set(names)
        for node in self.plan.nodes:
            cordon = name_of(node) in wanted
            if cordon != (name_of(node) in self.cordoned):
                taints = node["spec"]["taints"] + [CORDON_TAINT] * cordon
                self.cluster.patch(node, {"spec": {"unschedulable": cordon, "taints": taints}})
        self.cordoned = wanted

    def start(self, pods: list[Json], crashing: bool = False) -> None:
        for pod in pods:
            workload = self.workloads.get(workload_of(pod))
            healthy = not crashing and not (workload and "never-ready" in workload.tags)
            self.cluster.patch(pod, {"status": running_status(pod, healthy)}, "/status")
        self.observe(pods, lambda pod: pod["status"]["phase"] == "Running" and not (crashing and is_ready(pod)))

    def remove(self, pods: list[Json]) -> None:
        # Lowest ordinal first: otherwise an ordered StatefulSet recreates a pod whose predecessor is about to go.
        for pod in sorted(pods, key=name_of):
            self.cluster.delete(pod)
        self.observe(pods, lambda _: False)

    def observe(self, pods: list[Json], is_updated: Callable[[Json], bool]) -> None:
        """Wait until the watch shows each of the pods as updated or deleted."""
        uids = set(map(uid_of, pods))
        self.cluster.wait(
            lambda: all(is_updated(pod) for pod in self.cluster.cached("Pod") if uid_of(pod) in uids), "the pod watch"
        )

    def settle(self, stop_first: bool = True, on_step: Callable[[], None] = lambda: None) -> None:
        """Start and stop pods until nothing changes any more.

        With `stop_first`, terminating pods are gone before their replacements become Ready.
        """
        while True:
            self.await_controllers()
            on_step()
            pods = self.cluster.cached("Pod")
            old = [pod for pod in pods if is_terminating(pod)]
            new = [p for p in pods if node_of(p) and not is_terminating(p) and p["status"]["phase"] == "Pending"]
            if old and (stop_first or not new):
                self.remove(old)
            elif new:
                self.start(new)
            else:
                if self.unscheduled():
                    self.cluster.await_scheduler()
                    time.sleep(BINDING_SECONDS)
                if pods == self.cluster.cached("Pod"):
                    return

    def retry_unscheduled(self) -> None:
        """Recreate unscheduled pods, in place of the retry that the scheduler makes only every five minutes.

        Pods under a ResourceQuota are kept, because their replacements might not be admitted.
        """
        limited = set(map(namespace_of, self.cluster.cached("ResourceQuota")))
        self.remove([pod for pod in self.unscheduled() if namespace_of(pod) not in limited])

    def await_controllers(self) -> None:
        self.cluster.wait(self._caught_up, "the controllers", self._resync)

    def incomplete_workloads(self) -> list[Workload]:
        """Return the workloads whose controller should create a pod now."""
        pods = self.pods()
        return [w for key, w in self.workloads.items() if _lacks_pod(w, [p for p in pods if workload_of(p) == key])]

    def rejection(self, workload: Workload) -> str:
        """Return why admission control refuses a new pod of the workload, or nothing if it admits one."""
        objects = self.plan.prerequisites + self.plan.policies
        has_limits = any(o["kind"] in ADMISSION_KINDS and namespace_of(o) == workload.namespace for o in objects)
        if not has_limits and all(obj["kind"] != WEBHOOK for obj in objects):
            return ""
        spec = {"containers": [{**workload.container, "volumeMounts": []}]}
        pod = manifest("Pod", "dry-run", workload.namespace, labels_of(workload.pod_manifest()), spec=spec)
        path = collection_path("Pod", workload.namespace) + "?dryRun=All"
        refusals = (HTTPStatus.FORBIDDEN, HTTPStatus.UNPROCESSABLE_ENTITY, HTTPStatus.INTERNAL_SERVER_ERROR)
        return str(self.cluster.plane.call("POST", path, pod, allow=refusals).get("message", ""))

    def _caught_up(self) -> bool:
        pods = self.cluster.cached("Pod")
        return (
            all(node_of(pod) or condition(pod, "PodScheduled") for pod in pods)
            and not self._stale_budgets()
            and all(_quota_is_current(quota, pods) for quota in self.cluster.cached("ResourceQuota"))
            and all(map(self.rejection, self.incomplete_workloads()))
        )

    def _stale_budgets(self) -> list[Json]:
        return [budget for budget in self.cluster.cached(PDB) if not self._is_current(budget)]

    def _is_current(self, budget: Json) -> bool:
        needs_scale = not isinstance(budget["spec"].get("minAvailable"), int)
        if needs_scale and any(covers(budget, pod) for pod in self.job_pods()):
            return has_failed_sync(budget)
        status = budget["status"]
        healthy = sum(covers(budget, pod) and is_ready(pod) for pod in self.pods())
        is_synced = status.get("observedGeneration") and not has_failed_sync(budget)
        return bool(is_synced and not status.get("disruptedPods") and status["currentHealthy"] == healthy)

    def _resync(self) -> None:
        # A pod event wakes only one of several overlapping PDBs, and controllers back off after a rejected pod.
        for obj in self._stale_budgets() + [workload.manifest() for workload in self.incomplete_workloads()]:
            self.cluster.resync(obj)


def _lacks_pod(workload: Workload, pods: list[Json]) -> bool:
    if workload.kind == "Deployment":
        return sum(not is_terminating(pod) for pod in pods) < workload.replicas
    if workload.stateful["podManagementPolicy"] == "Parallel":
        return len(pods) < workload.replicas
    by_name = {name_of(pod): pod for pod in pods}
    for ordinal in range(workload.replicas):
        pod = by_name.get(f"{workload.name}-{ordinal}")
        if pod is None or not is_ready(pod):
            return pod is None
    return False


def _quota_is_current(quota: Json, pods: list[Json]) -> bool:
    used = quota["status"].get("used", {}).get("pods")
    return used is not None and int(used) <= sum(namespace_of(pod) == namespace_of(quota) for pod in pods)


def running_status(pod: Json, healthy: bool) -> Json:
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    conditions = {"PodScheduled": True, "Initialized": True, "ContainersReady": healthy, "Ready": healthy}
    state = {"running": {"startedAt": now}} if healthy else {"waiting": {"reason": "CrashLoopBackOff"}}
    container = {"ready": healthy, "state": state, "restartCount": 0 if healthy else 12}
    return {
        "phase": "Running",
        "startTime": now,
        "conditions": [{"type": k, "status": str(v), "lastTransitionTime": now} for k, v in conditions.items()],
        "containerStatuses": [{"name": c["name"], "image": c["image"], **container} for c in pod["spec"]["containers"]],
    }
