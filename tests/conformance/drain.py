"""Rolls the nodes as an in-place upgrade does: cordon, evict, wait for the pods to settle, uncordon."""

import time
from http import HTTPStatus
from random import Random
from typing import NamedTuple

from .control_plane import ClusterError, Json
from .kubelets import Kubelets
from .objects import (
    CONTROL_PLANE,
    PDB,
    condition,
    covers,
    has_failed_sync,
    is_of_job,
    is_ready,
    is_terminating,
    labels_of,
    name_of,
    node_of,
    path_of,
    uid_of,
    workload_of,
)

#: Time for caches to catch up before a refused eviction is tried for the last time.
RETRY_SECONDS = 0.3
#: The reasons for a refusal that no state of the other pods can remove.
PERMANENT_REASONS = ("overlapping-pdbs", "budget-never-allows")


class _Refusal(NamedTuple):
    pod: Json
    answer: Json


class Roll:
    """One upgrade of all nodes. Its number determines the order of the nodes and of the pods' transitions."""

    def __init__(self, kubelets: Kubelets, seed: int, number: int) -> None:
        self._kubelets = kubelets
        self._cluster = kubelets.cluster
        self._number = number
        self._rng = Random(f"{seed}:{number}")
        self._ready_at_start = {uid_of(pod) for pod in kubelets.pods() if is_ready(pod)}
        self._min_ready = kubelets.ready_counts()
        self._degraded = False
        self._preempted: set[str] = set()

    def run(self) -> Json:
        """Return the roll's entry for the recording."""
        order = self._node_order()
        result: Json = {"order": order, "outcome": "completed"}
        self._settle()
        for node in order:
            if refusals := self._drain(node):
                reasons = {workload_of(refusal.pod): self._explain(refusal) for refusal in refusals}
                result |= {"outcome": "blocked", "node": node, "reasons": [reasons[key] for key in sorted(reasons)]}
                result["inevitable"] = any(map(self._is_inevitable, refusals))
                if self._number == 0:
                    self._confirm_with_kubectl(node)
                break
            self._kubelets.set_cordoned(self._kubelets.cordoned - {node})
            self._settle()
        return result | {"min_ready": self._min_ready, "degraded": self._degraded, "preempted": sorted(self._preempted)}

    def _node_order(self) -> list[str]:
        """Roll 0 uses name order, roll 1 the reverse, and later rolls shuffle. Control-plane nodes come first."""
        kubelets = self._kubelets
        order = sorted(map(name_of, kubelets.plan.nodes), reverse=self._number == 1)
        if self._number > 1:
            self._rng.shuffle(order)
        if self._number in (2, 3):
            # Upgrading these nodes can repair the cluster, so try them first and last.
            with_unready_pod = {node_of(pod) for pod in kubelets.pods() if not is_ready(pod)}
            order.sort(
                key=lambda node: (node in with_unready_pod, node in kubelets.cordoned), reverse=self._number == 2
            )
        workers = {name_of(node) for node in kubelets.plan.nodes if CONTROL_PLANE not in labels_of(node)}
        return sorted(order, key=lambda node: node in workers)

    def _settle(self) -> None:
        kubelets = self._kubelets
        kubelets.settle(stop_first=self._number % 2 == 0, on_step=self._track_pods)
        self._degraded |= any(
            ready < kubelets.workloads[key].replicas for key, ready in kubelets.ready_counts().items()
        )

    def _track_pods(self) -> None:
        for pod in self._kubelets.pods():
            if condition(pod, "DisruptionTarget").get("reason") == "PreemptionByScheduler":
                self._preempted.add(workload_of(pod))
        self._min_ready = {key: min(n, self._min_ready[key]) for key, n in self._kubelets.ready_counts().items()}

    def _drain(self, node: str) -> list[_Refusal]:
        """Return the evictions that are still refused after the scheduler has retried every unscheduled pod."""
        self._kubelets.set_cordoned(self._kubelets.cordoned | {node})
        previous = 0
        while (refusals := self._evict_all(node)) and len(refusals) != previous:
            previous = len(refusals)
            self._kubelets.retry_unscheduled()
            time.sleep(RETRY_SECONDS)
            self._settle()
        return refusals

    def _evict_all(self, node: str) -> list[_Refusal]:
        """Evict in rounds, as kubectl does, until the node is empty or a whole round is refused."""
        while pods := [pod for pod in self._kubelets.pods() + self._kubelets.job_pods() if node_of(pod) == node]:
            self._rng.shuffle(pods)
            refusals = [refusal for refusal in map(self._evict, pods) if refusal]
            if len(refusals) == len(pods):
                return refusals
            refused = [refusal.pod for refusal in refusals]
            self._kubelets.observe([pod for pod in pods if pod not in refused], is_terminating)
            self._settle()
        return []

    def _evict(self, pod: Json) -> _Refusal | None:
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name_of(pod)}}
        # The API server answers 500 for a pod that has more than one PDB.
        refused = (HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.INTERNAL_SERVER_ERROR)
        answer = self._cluster.plane.call("POST", path_of(pod) + "/eviction", eviction, allow=refused)
        return _Refusal(pod, answer) if answer["code"] in refused else None

    def _explain(self, refusal: _Refusal) -> Json:
        kubelets = self._kubelets
        budgets = [budget for budget in self._cluster.cached(PDB) if covers(budget, refusal.pod)]
        if not budgets:
            raise ClusterError(f"the eviction of a pod without a PDB failed: {refusal.answer['message']}")
        covered = [w for w in kubelets.workloads.values() if covers(budgets[0], w.pod_manifest())]
        keys = {workload.key for workload in covered}
        unscheduled = [pod for pod in kubelets.unscheduled() if workload_of(pod) in keys]
        scheduler = sorted({condition(pod, "PodScheduled")["message"].split(". ")[0] for pod in unscheduled})
        admission = [kubelets.rejection(w) for w in kubelets.incomplete_workloads() if w.key in keys]
        if len(budgets) > 1:
            why = "overlapping-pdbs"
        elif has_failed_sync(budgets[0]):
            why = "job-pod"
        elif budgets[0]["status"]["desiredHealthy"] >= sum(workload.replicas for workload in covered):
            why = "budget-never-allows"
        else:
            why = "pending-pod" if scheduler else "rejected-pod" if admission else "unready-pod"
        return {
            "workload": workload_of(refusal.pod),
            "pdbs": list(map(name_of, budgets)),
            "why": why,
            "scheduler": scheduler,
            "admission": admission,
            "api": refusal.answer.get("details", {}).get("causes", [refusal.answer])[0]["message"],
        }

    def _is_inevitable(self, refusal: _Refusal) -> bool:
        """Whether every roll must block: the pod was Ready in the dump, and can be neither evicted nor preempted."""
        return is_of_job(refusal.pod) or (
            uid_of(refusal.pod) in self._ready_at_start
            and "priorities" not in self._kubelets.plan.tags
            and self._explain(refusal)["why"] in PERMANENT_REASONS
        )

    def _confirm_with_kubectl(self, node: str) -> None:
        """Check that the real `kubectl drain` is refused too, and that no pod moves while it tries."""

        def state() -> set[tuple[str, str, bool]]:
            return {(uid_of(pod), node_of(pod), is_terminating(pod)) for pod in self._kubelets.pods()}

        before = state()
        flags = ("--ignore-daemonsets", "--delete-emptydir-data", "--timeout=4s")
        result = self._cluster.plane.kubectl("drain", node, *flags)
        if result.returncode == 0 or "disruption" not in result.stderr.lower() or state() != before:
            raise ClusterError(f"kubectl drain does not confirm that {node} is blocked: {result.stderr}")
