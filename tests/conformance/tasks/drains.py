"""Drains all cases of a suite in one cluster. `measure` starts this module in a sandbox. Times are in seconds."""

import json
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from .. import sandbox
from ..control_plane import ClusterError, Json
from ..objects import APP, condition, is_ready, is_terminating, name_of, node_of
from ..traffic.cluster import WORKERS, Cluster
from ..traffic.upgrade import cpu_ticks, report, run_isolated
from .cases import HEAD_START, JOURNALS, NODE, SUITES, Case

#: The time between the starts of two drains, so that the replacement pods do not compete for the CPUs.
_STAGGER = 1
#: How kubectl reports its timeout, depending on whether it was waiting or sending a request.
_TIMEOUT_MESSAGES = ("global timeout reached", "context deadline")


class _Drain(NamedTuple):
    start: float
    seconds: float
    finished: bool


class _TaskCluster(Cluster):
    controllers = (*Cluster.controllers, "job")

    def journal(self, case: Case) -> Path:
        return self.folder / "journals" / case.name

    def install(self, cases: Sequence[Case]) -> None:
        """Start all pods on `NODE`, and leave the other workers free for their replacements."""
        for case in cases:
            self.journal(case).mkdir(parents=True)
        self.share(self.folder / "journals", JOURNALS)
        others = [name for name in WORKERS if name != NODE]
        self.kubectl("cordon", *others)
        self.create([obj for case in cases for obj in case.manifests()])
        self.wait(lambda: self._has_started(cases), f"the pods to start on {NODE}")
        self.kubectl("uncordon", *others)

    def drain(self, position: int, case: Case) -> _Drain:
        time.sleep(position * _STAGGER)
        (self.journal(case) / "start").touch()
        time.sleep(HEAD_START)
        start = time.time()
        result = self.run_kubectl(*case.drain_arguments(), f"--pod-selector={APP}={case.name}")
        if result.returncode and not any(message in result.stderr for message in _TIMEOUT_MESSAGES):
            raise ClusterError(f"the drain of {case.name} failed: {result.stderr}")
        return _Drain(start, time.time() - start, result.returncode == 0)

    def is_idle(self) -> bool:
        """Whether no task is running, so that each one that has not finished was killed."""
        if any(map(is_terminating, self.get("pods"))):
            return False
        return all(condition(job, "Complete") for job in self.get("jobs"))

    def _has_started(self, cases: Sequence[Case]) -> bool:
        ready = [pod for pod in self.get("pods") if is_ready(pod) and node_of(pod) == NODE]
        return len(ready) == sum(case.pods for case in cases)


def measure(tools: Path, built: Path, suite: str) -> list[Json]:
    """Return what happened in each case of the suite."""
    command = [sys.executable, "-m", __name__, str(tools), str(built), suite]
    return list(json.loads(sandbox.run(command, "", sandbox.root_cgroups())))


def _record(cluster: _TaskCluster, cases: Sequence[Case]) -> list[Json]:
    report(f"starting {len(cases)} workloads")
    cluster.install(cases)
    report(f"draining {NODE}")
    ticks = cpu_ticks()
    with ThreadPoolExecutor(len(cases)) as pool:
        drains = list(pool.map(cluster.drain, range(len(cases)), cases))
    idle, total = (after - before for before, after in zip(ticks, cpu_ticks(), strict=True))
    cluster.wait(cluster.is_idle, "the tasks to end")
    cluster.check()

    statuses = {name_of(job): job["status"] for job in cluster.get("jobs")}
    results = []
    for case, drain in zip(cases, drains, strict=True):
        tasks = _read_tasks(cluster.journal(case), drain.start)
        real = {
            "drained": drain.finished,
            "drain_s": round(drain.seconds, 1),
            "killed": sum("finished" not in task for task in tasks),
            "tasks": tasks,
            "idle": round(idle / total, 2),
        }
        if case.is_job:
            real["started_again"] = len(tasks) > case.pods
            real["failed_pods"] = statuses[case.name].get("failed", 0)
        results.append(real)
    return results


def _read_tasks(journal: Path, start: float) -> list[dict[str, float]]:
    """Return the time of each event that each pod wrote, counted from `start`."""
    tasks = []
    for path in journal.glob("*.log"):
        events = map(str.split, path.read_text().splitlines())
        tasks.append({event: round(int(millis) / 1000 - start, 1) for event, millis in events})
    return sorted(tasks, key=lambda task: task["began"])


def _main(tools: str, built: str, suite: str, cgroup: str) -> object:
    return _record(_TaskCluster(Path(tools), Path(built), cgroup), SUITES[suite])


if __name__ == "__main__":
    sys.exit(run_isolated("--tasks", _main))
