"""The drains to record, and rollproof's input for each. Times are in seconds."""

from dataclasses import dataclass, replace
from typing import Literal

from ..control_plane import Json
from ..objects import APP, PDB, manifest, select
from ..traffic.cluster import CLUSTER_FACTS, NAME_WORKERS, WORKERS

IMAGE = "registry.test/task:1"
#: The node that has all pods at first, and is drained.
NODE = WORKERS[0]
#: A folder that all nodes share. Each case has a subfolder.
JOURNALS = "/run/journals"
#: The age of a Job's task when the drain starts.
HEAD_START = 2


@dataclass(frozen=True)
class Case:
    name: str
    #: At SIGTERM, `job` and `idle` exit, `job-ignore` works on, and `worker` begins a whole task.
    mode: Literal["job", "job-ignore", "worker", "idle"]
    task: int = 0
    grace: int = 30
    timeout: int = 60
    pods: int = 1
    pdb: Json | None = None
    pre_stop: int = 0
    #: The value of `kubectl drain --grace-period`.
    drain_grace: int | None = None
    #: The container's `command`, if it has one.
    command: tuple[str, ...] = ()
    #: The `command` of a second container, if there is one.
    helper: tuple[str, ...] = ()

    @property
    def is_job(self) -> bool:
        return self.mode in ("job", "job-ignore")

    def manifests(self) -> list[Json]:
        template = {"metadata": {"labels": {APP: self.name}}, "spec": self._pod_spec()}
        if self.is_job:
            spec = {"parallelism": self.pods, "completions": self.pods, "template": template}
            # The status tells rollproof that the Job is running. The API server ignores it.
            workload = manifest("Job", self.name, "default", spec=spec, status={"active": self.pods})
        else:
            spec = {"replicas": self.pods, "selector": select(self.name), "template": template}
            workload = manifest("Deployment", self.name, "default", spec=spec)
        objects = [workload]
        if self.pdb:
            objects.append(manifest(PDB, self.name, "default", spec=self.pdb | {"selector": select(self.name)}))
        return objects

    def drain_arguments(self) -> list[str]:
        arguments = ["drain", NODE, f"--timeout={self.timeout}s"]
        if self.drain_grace is not None:
            arguments.append(f"--grace-period={self.drain_grace}")
        return arguments

    def runbook(self) -> str:
        """Return the drain, and a pause in which a pod that outlasts the drain's timeout can end."""
        return f"kubectl {' '.join(self.drain_arguments())} || true\nsleep 2m\nkubectl uncordon {NODE}\n"

    def facts(self) -> str:
        if self in SHUTDOWNS:
            return CLUSTER_FACTS
        lines = [
            f'[workload."default/{self.name}"]',
            f'task_time = "{self.task}s"',
            'start_up = "0s"',
            'image_pull = "0s"',
        ]
        if self.mode == "job-ignore":
            lines.append('on_sigterm = "ignore"')
        return CLUSTER_FACTS + "\n".join(lines) + "\n"

    def overrides(self) -> list[str]:
        """Return the `--set` values for the placement and the start of the drain."""
        pods = ",".join([f'"{NODE}"'] * self.pods)
        return [
            NAME_WORKERS,
            f"app.{self.name}.pods=[{pods}]",
            f'strategy.start="{HEAD_START}s"',
        ]

    def _pod_spec(self) -> Json:
        container: Json = {
            "name": "task",
            "image": IMAGE,
            "env": [{"name": "MODE", "value": self.mode}, {"name": "TASK_TIME", "value": f"{self.task}s"}],
            "volumeMounts": [{"name": "journal", "mountPath": "/journal"}],
        }
        if self.pre_stop:
            container["lifecycle"] = {"preStop": {"sleep": {"seconds": self.pre_stop}}}
        if self.command:
            container["command"] = list(self.command)
        containers = [container]
        if self.helper:
            containers.append({"name": "helper", "image": IMAGE, "command": list(self.helper)})
        return {
            "restartPolicy": "Never" if self.is_job else "Always",
            "terminationGracePeriodSeconds": self.grace,
            "containers": containers,
            "volumes": [{"name": "journal", "hostPath": {"path": f"{JOURNALS}/{self.name}"}}],
        }


_KEEP_ONE = {"minAvailable": 1}
_EVICT_NONE = {"maxUnavailable": 0}

#: Each task and each drain ends at least 10 s before or after the limit that decides it.
DRAINS = (
    Case("job-short", "job", task=20, grace=40),
    Case("job-long", "job", task=50, timeout=20),
    Case("job-min-short", "job", task=25, grace=10, pdb=_KEEP_ONE),
    Case("job-min-long", "job", task=50, timeout=20, pdb=_KEEP_ONE),
    Case("job-max-short", "job", task=25, grace=10, pdb=_EVICT_NONE),
    # Under this PDB, one eviction call retries every 10 s for 100 s, and kubectl checks its timeout only afterwards.
    Case("job-max-long", "job", task=120, timeout=20, pdb=_EVICT_NONE),
    Case("job-max-overrun", "job", task=44, timeout=20, pdb=_EVICT_NONE),
    Case("job-pair-min", "job", task=45, pods=2, pdb=_KEEP_ONE),
    Case("job-pair-max", "job", task=25, pods=2, pdb={"maxUnavailable": 1}),
    Case("job-ignore-short", "job-ignore", task=20, grace=40),
    Case("job-ignore-long", "job-ignore", task=45, grace=20),
    Case("job-ignore-timeout", "job-ignore", task=40, grace=60, timeout=20),
    Case("job-ignore-override", "job-ignore", task=30, grace=60, drain_grace=10),
    Case("worker-short", "worker", task=15),
    Case("worker-long", "worker", task=45),
    Case("worker-timeout", "worker", task=35, grace=60, timeout=20),
    Case("worker-long-timeout", "worker", task=50, grace=35, timeout=20),
    Case("worker-pair-short", "worker", task=15, pods=2, pdb=_KEEP_ONE),
    Case("worker-pair-long", "worker", task=45, grace=20, pods=2, pdb=_KEEP_ONE),
    Case("worker-blocked", "worker", task=15, timeout=35, pdb=_KEEP_ONE),
    Case("worker-hook-short", "worker", task=20, grace=45, pre_stop=10),
    Case("worker-hook-long", "worker", task=20, pre_stop=22),
    Case("worker-override", "worker", task=30, grace=60, drain_grace=10),
    Case("worker-extended", "worker", task=25, grace=10, drain_grace=40),
)

_LOOP = ("sh", "-c", "while true; do sleep 1; done")

#: How a container without a Service is started. The names of those in which a shell stays PID 1 begin with `shell`.
_PROCESSES = (
    Case("plain", "idle", command=("/task",)),
    Case("busy", "worker", task=50, command=("/task",)),
    Case("sleep", "idle", command=("sleep", "3600")),
    Case("exec", "idle", command=("sh", "-c", "echo starting; exec /task")),
    Case("bash", "idle", command=("bash", "-c", "/task")),
    Case("shell-dash", "idle", command=("sh", "-c", "echo starting; /task")),
    Case("shell-pipe", "idle", command=("bash", "-c", "/task | cat")),
    Case("shell-loop", "idle", command=_LOOP),
    Case("shell-helper", "idle", command=("/task",), helper=_LOOP),
)

#: Each process with a grace period above and below the drain's timeout. Their facts describe only the cluster.
SHUTDOWNS = tuple(
    replace(case, name=f"{case.name}-{grace}", grace=grace, timeout=20) for case in _PROCESSES for grace in (45, 8)
)

#: The cases of each file of the recording. Each file gets a cluster of its own.
SUITES = {"drains": DRAINS, "shutdowns": SHUTDOWNS}
