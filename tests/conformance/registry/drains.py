"""Drains all cases in one cluster. `measure` starts this module in a sandbox. Times are in seconds."""

import json
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

from .. import sandbox
from ..control_plane import Json
from ..objects import condition, is_ready, manifest, node_of, workload_of
from ..traffic.cluster import WORKERS, Cluster
from ..traffic.upgrade import cpu_ticks, report, run_isolated
from .cases import CASE, CASES, DRAIN, NODE, PAUSE, STORAGE, Case, Workload
from .images import DATA

#: The time between the starts of two drains. A pull from a pod that has just exited can hang for 30 s, and the pulls of
#: other cases on that node would wait behind it.
_STAGGER = 40
#: A line of containerd's log, with the time, the image and the last part of the error.
_FAILED_PULL = re.compile(r'time="(\S+)" level=error msg="PullImage \\"(\S+)\\" failed" error=".*: (.*)"')


class _Drain(NamedTuple):
    start: float
    seconds: float
    #: All pods of the cluster at the end of the pause.
    pods: list[Json]


class _RegistryCluster(Cluster):
    def install(self, built: Path) -> None:
        self.connect_workers()
        self.share(built / DATA, STORAGE)
        for worker in self.workers:
            worker.import_images(built / f"{worker.name}.tar")
        for case in CASES:
            hosts = self.folder / "hosts" / case.host
            hosts.mkdir(parents=True)
            (hosts / "hosts.toml").write_text(f'[host."http://{case.host}"]\n')
        self.share(self.folder / "hosts", sandbox.REGISTRY_HOSTS)
        self.create([manifest("Namespace", case.name) for case in CASES])
        self._start({case: case.registry for case in CASES})
        self._start({case: case.web for case in CASES})
        self.kubectl("uncordon", *WORKERS)

    def drain(self, position: int, case: Case) -> _Drain:
        time.sleep(position * _STAGGER)
        start = time.time()
        self.kubectl(*DRAIN, f"--pod-selector={CASE}={case.name}")
        seconds = time.time() - start
        time.sleep(PAUSE)
        return _Drain(start, seconds, self.get("pods"))

    def failed_pulls(self, image: str, drain: _Drain) -> list[Json]:
        """Return the failures from the start of the drain to the end of its pause."""
        logs = "".join((self.folder / f"{name}-containerd.log").read_text() for name in WORKERS)
        failures = [(_since(drain.start, at), error) for at, name, error in _FAILED_PULL.findall(logs) if name == image]
        return [{"at": at, "error": error} for at, error in sorted(failures) if 0 <= at <= drain.seconds + PAUSE]

    def _start(self, workloads: dict[Case, Workload]) -> None:
        """Start each workload on its node, and wait until all are Ready."""
        for node in sorted({workload.node for workload in workloads.values()}):
            self.kubectl("cordon", *WORKERS)
            self.kubectl("uncordon", node)
            self.create([obj for case, it in workloads.items() if it.node == node for obj in case.manifests(it)])
            self.wait(self._is_available, f"the pods to start on {node}")

    def _is_available(self) -> bool:
        return all(it["status"].get("readyReplicas") == it["spec"]["replicas"] for it in self.get("deployments"))


def measure(tools: Path, built: Path) -> list[Json]:
    """Return what happened in each case."""
    command = [sys.executable, "-m", __name__, str(tools), str(built)]
    return list(json.loads(sandbox.run(command, "", sandbox.root_cgroups())))


def _record(cluster: _RegistryCluster) -> list[Json]:
    report(f"draining {NODE}")
    ticks = cpu_ticks()
    with ThreadPoolExecutor(len(CASES)) as pool:
        drains = list(pool.map(cluster.drain, range(len(CASES)), CASES))
    idle, total = (after - before for before, after in zip(ticks, cpu_ticks(), strict=True))
    cluster.check()
    return [
        {
            "drain_s": round(drain.seconds, 1),
            "workloads": {workload.name: _outcome(cluster, case, workload, drain) for workload in case.workloads},
            "idle": round(idle / total, 2),
        }
        for case, drain in zip(CASES, drains, strict=True)
    ]


def _outcome(cluster: _RegistryCluster, case: Case, workload: Workload, drain: _Drain) -> Json:
    pods = [pod for pod in drain.pods if workload_of(pod) == f"{case.name}/{workload.name}"]
    ready = [_since(drain.start, condition(pod, "Ready")["lastTransitionTime"]) for pod in pods if is_ready(pod)]
    return {
        "ready_s": max(0, *ready) if len(ready) == workload.replicas else None,
        "nodes": sorted(map(node_of, pods)),
        "failed_pulls": cluster.failed_pulls(case.image(workload), drain),
    }


def _since(start: float, timestamp: str) -> float:
    return round(datetime.fromisoformat(timestamp).timestamp() - start, 1)


def _main(tools: str, built: str, cgroup: str) -> object:
    cluster = _RegistryCluster(Path(tools), Path(built), cgroup)
    report(f"starting {len(CASES)} registries")
    cluster.install(Path(built))
    return _record(cluster)


if __name__ == "__main__":
    sys.exit(run_isolated("--registry", _main))
