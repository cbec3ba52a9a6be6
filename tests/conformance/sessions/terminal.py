"""Runs commands in Bash against a real control plane, whose pods start and stop at once."""

import http.client
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http import HTTPStatus
from pathlib import Path

from ..control_plane import GO_ENVIRONMENT, TIMEOUT_SECONDS, ClusterError, ControlPlane, Json
from ..kubelets import CORDON_TAINT, running_status
from ..objects import PDB, collection_path, is_of_job, is_terminating, name_of, namespace_of, node_of, path_of, uid_of
from .state import State, is_complete, is_cordoned, taints_of

_POLL_SECONDS = 0.15
#: A rollout that cannot finish has no final state to wait for, so it must be unchanged for this long.
_STUCK_SECONDS = 1
#: kubectl refuses to restart a Deployment twice within this time.
_RESTART_SECONDS = 1
_GONE = (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT)


class _Plane(ControlPlane):
    controllers = "deployment,replicaset,disruption,garbagecollector"


class Terminal:
    def __init__(self, plane: ControlPlane) -> None:
        self._plane = plane
        self._connection_lock = threading.Lock()
        self.folder = plane.folder / "work"
        self.folder.mkdir()
        threading.Thread(target=self._run_kubelets, daemon=True).start()

    @classmethod
    @contextmanager
    def start(cls, tools: Path) -> Iterator["Terminal"]:
        with _Plane.start(tools, events=False) as plane:
            yield cls(plane)

    def run(self, command: str) -> Json:
        if "rollout restart" in command:
            time.sleep(_RESTART_SECONDS)
        environment = GO_ENVIRONMENT | {
            "PATH": f"{self._plane.tools}:/usr/bin:/bin",
            "HOME": str(self._plane.folder),
            "KUBECONFIG": str(self._plane.kubeconfig()),
        }
        result = subprocess.run(
            ["bash", "-c", command],
            cwd=self.folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
            check=False,
        )
        return {"command": command, "ok": result.returncode == 0, "stdout": result.stdout, "stderr": result.stderr}

    def write(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            (self.folder / name).write_text(text)

    def finish_jobs(self) -> None:
        """Stand in for the Job controller: leave one finished pod of each Job."""
        for job in self._list("Job"):
            template = job["spec"]["template"]
            owner = {"apiVersion": "batch/v1", "kind": "Job", "name": name_of(job), "uid": uid_of(job)}
            metadata = {"name": name_of(job), "ownerReferences": [owner | {"controller": True}]}
            pod = {"metadata": template["metadata"] | metadata, "spec": template["spec"]}
            self._call("POST", collection_path("Pod", namespace_of(job)), pod)

    def settle(self) -> State:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        previous = None
        while time.monotonic() < deadline:
            state = self._snapshot()
            for node in state.nodes:
                self._sync_cordon_taint(node)
            # The real taint eviction controller works only beside the node lifecycle controller.
            for pod in filter(state.must_leave, state.pods):
                self._call("DELETE", path_of(pod))
            is_settled = state.is_settled()
            if is_settled and state == previous:
                return state
            previous = state
            is_stuck = is_settled and not all(map(is_complete, state.deployments))
            time.sleep(_STUCK_SECONDS if is_stuck else _POLL_SECONDS)
        objects = self.run("kubectl get deployments,pdb,pods --all-namespaces")["stdout"]
        raise ClusterError(f"the cluster did not settle in {TIMEOUT_SECONDS} s:\n{objects}")

    def reset(self) -> None:
        """Delete all files, and all objects except namespaces."""
        for kind in (PDB, "Service", "Deployment", "Job"):
            self._delete_all(kind)
        self.settle()
        self._delete_all("Pod")
        self._delete_all("ReplicaSet")
        self._delete_all("Node")
        for path in self.folder.iterdir():
            path.unlink()

    def _delete_all(self, kind: str) -> None:
        for obj in self._list(kind):
            self._call("DELETE", path_of(obj), {"propagationPolicy": "Background"})

    def _snapshot(self) -> State:
        nodes, deployments, budgets, services, pods = map(self._list, ("Node", "Deployment", PDB, "Service", "Pod"))
        others = [pod for pod in pods if not is_of_job(pod)]
        return State(nodes, deployments, budgets, services, others, list(filter(is_of_job, pods)))

    def _list(self, kind: str) -> list[Json]:
        items = self._call("GET", collection_path(kind))["items"]
        return [item | {"kind": kind} for item in items if name_of(item) != "kubernetes"]

    def _call(self, method: str, path: str, body: Json | None = None) -> Json:
        with self._connection_lock:
            return self._plane.call(method, path, body, allow=_GONE)

    def _sync_cordon_taint(self, node: Json) -> None:
        """Stand in for the node lifecycle controller."""
        taints = taints_of(node)
        if is_cordoned(node) == (CORDON_TAINT in taints):
            return
        if is_cordoned(node):
            taints.append(CORDON_TAINT)
        else:
            taints.remove(CORDON_TAINT)
        self._call("PATCH", path_of(node), {"spec": {"taints": taints}})

    def _run_kubelets(self) -> None:
        # Requests fail once the control plane stops.
        with suppress(OSError, http.client.HTTPException):
            for event in self._plane.watch(collection_path("Pod")):
                pod = event["object"]
                if event["type"] == "DELETED":
                    continue
                if is_terminating(pod):
                    self._call("DELETE", path_of(pod), {"gracePeriodSeconds": 0})
                elif node_of(pod) and pod["status"]["phase"] == "Pending":
                    status = {"phase": "Succeeded"} if is_of_job(pod) else running_status(pod, healthy=True)
                    self._call("PATCH", path_of(pod) + "/status", {"status": status})
