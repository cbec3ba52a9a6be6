"""Records where the real scheduler puts the pods of generated rollouts, and compares `rollproof shell` with it."""

import json
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from pathlib import Path
from random import Random
from typing import NamedTuple

from ..cluster import Cluster
from ..control_plane import TIMEOUT_SECONDS, ClusterError, ControlPlane, Json
from ..generator.nodes import ready_node
from ..kubelets import CORDON_TAINT, running_status
from ..objects import HOST, ZONE, condition, is_ready, is_terminating, name_of, node_of, path_of
from . import manifests, queries
from .scoring import ShellError, ask
from .state import container_of, is_complete, is_observed

MIN_AGREEING_PERCENT = 90
_APP = "web"
_REPEATS = 6
#: The controllers and the scheduler count as idle once no pod has changed for this long.
_IDLE_SECONDS = 0.08
#: Outlasts the scheduler's back-off.
_STALLED_SECONDS = 2
_CHANGES = (f"rollout restart deployment/{_APP}", f"set image deployment/{_APP} {_APP}={manifests.IMAGES[1]}")
#: `maxSurge` and `maxUnavailable`.
_PACES = (("25%", "25%"), ("25%", "25%"), (1, 0), (0, 1), (1, 1), (2, 0), ("50%", 0), ("100%", 0), (0, "50%"))
_REQUESTS = (("50m", "64Mi"), ("100m", "128Mi"), ("250m", "256Mi"), ("500m", "512Mi"))
#: Seeds take these in turn. Each is a constraint's `whenUnsatisfiable` and whether it has `matchLabelKeys`.
_RULES = (
    None,
    ("DoNotSchedule", True),
    ("ScheduleAnyway", True),
    None,
    ("DoNotSchedule", True),
    ("DoNotSchedule", False),
    None,
    ("DoNotSchedule", True),
    ("ScheduleAnyway", True),
    None,
    ("DoNotSchedule", True),
    ("ScheduleAnyway", False),
)


class _Case(NamedTuple):
    nodes: list[Json]
    #: The Deployment comes last.
    objects: list[Json]
    #: The node that is cordoned once the pods run, if any.
    cordoned: str
    change: str
    about: str


class _Outcome(NamedTuple):
    completes: bool
    #: The number of pods on each node that has any, in descending order.
    pods: list[int]


def _generate(seed: int) -> _Case:
    rng = Random(seed)
    zones = rng.choice((0, 2, 3, 3))
    cores = rng.choice((4, 8))
    nodes = [ready_node(f"worker-{i + 1}", i % (zones or 1), cores, {}, []) for i in range(rng.choice((3, 3, 4, 5)))]
    if not zones:
        for node in nodes:
            del node["metadata"]["labels"][ZONE]
    deployment = manifests.plain_deployment(_APP, _APP)
    spec = deployment["spec"]
    spec["replicas"] = rng.randint(2, 9)
    surge, unavailable = rng.choice(_PACES)
    spec["strategy"] = {"rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}}
    cpu, memory = rng.choice(_REQUESTS)
    container_of(deployment)["resources"] = {"requests": {"cpu": cpu, "memory": memory}}
    container_of(deployment)["readinessProbe"] = {"httpGet": {"path": "/", "port": manifests.PORT}, "periodSeconds": 5}
    about = [f"{spec['replicas']} replicas", f"+{surge}/-{unavailable}", f"{len(nodes)} nodes", f"{zones} zones"]
    if rule := _RULES[seed % len(_RULES)]:
        action, by_revision = rule
        key = rng.choice((HOST, ZONE)) if zones else HOST
        constraint = {"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": action, "labelSelector": spec["selector"]}
        if by_revision:
            constraint["matchLabelKeys"] = ["pod-template-hash"]
        spec["template"]["spec"]["topologySpreadConstraints"] = [constraint]
        about.append(f"{action} by {key.rpartition('/')[2]}{' with matchLabelKeys' * by_revision}")
    services = [manifests.plain_service(_APP)] * rng.randint(0, 1)
    cordoned = name_of(rng.choice(nodes)) if rng.randrange(3) == 0 else ""
    about += ["Service"] * len(services) + ["cordon"] * bool(cordoned)
    objects = [*services, deployment]
    for obj in objects:
        obj["metadata"]["namespace"] = "default"
    return _Case(nodes, objects, cordoned, rng.choice(_CHANGES), ", ".join(about))


@contextmanager
def start(tools: Path) -> Iterator[Cluster]:
    with ControlPlane.start(tools, events=False) as plane:
        yield Cluster(plane)


def record(cluster: Cluster, seed: int) -> Json:
    """Roll out several times from the placement that the scheduler chose at first."""
    case = _generate(seed)
    rng = Random(seed)
    placement = _install(cluster, case, rng, [])
    dump = _kubectl(cluster, "get nodes,services,deployments,replicasets,pods --output=json")
    outcomes = []
    for repeat in range(_REPEATS):
        if repeat:
            _install(cluster, case, rng, placement)
        _kubectl(cluster, case.change)
        completes = _run_kubelets(cluster, rng, stop_first=repeat % 2 == 0)
        outcomes.append(_Outcome(completes, _counts(list(map(node_of, cluster.cached("Pod")))))._asdict())
    return {
        "seed": seed,
        "about": case.about,
        "dump": json.loads(dump),
        "command": f"kubectl {case.change}",
        "outcomes": outcomes,
    }


def _install(cluster: Cluster, case: _Case, rng: Random, placement: list[str]) -> list[str]:
    """Start the pods on the nodes in `placement`, or else where the scheduler puts them. Return their nodes."""
    cluster.wipe()
    for node in case.nodes:
        cluster.create(node | {"spec": {"unschedulable": bool(placement)}})
    # The scheduler must know all nodes before the first pod.
    cluster.await_scheduler()
    for obj in case.objects:
        cluster.create(obj)
    if placement:
        cluster.wait(lambda: len(cluster.cached("Pod")) == len(placement), "the pods")
        for pod, name in zip(cluster.cached("Pod"), placement, strict=True):
            binding = {"metadata": {"name": name_of(pod)}, "target": {"name": name}}
            cluster.plane.call("POST", path_of(pod) + "/binding", binding)
    if not _run_kubelets(cluster, rng, stop_first=True, together=True):
        raise ClusterError("the first pods did not start")
    for node in case.nodes:
        cordon = name_of(node) == case.cordoned
        cluster.patch(node, {"spec": {"unschedulable": cordon, "taints": [CORDON_TAINT] * cordon}})
    return list(map(node_of, cluster.cached("Pod")))


def _run_kubelets(cluster: Cluster, rng: Random, stop_first: bool, together: bool = False) -> bool:
    """Start and stop pods until the rollout completes or stalls, and return whether it completed.

    Pods become Ready one at a time in random order, unless `together`. With `stop_first`, terminating pods are gone
    before the next pod is Ready. Otherwise they stay, and keep their resources, until no other pod can start.
    """
    deadline = time.monotonic() + TIMEOUT_SECONDS
    pods: list[Json] = []
    changed = time.monotonic()
    while time.monotonic() < deadline:
        time.sleep(_IDLE_SECONDS)
        previous, pods = pods, cluster.cached("Pod")
        if not pods or pods != previous or not all(node_of(pod) or condition(pod, "PodScheduled") for pod in pods):
            changed = time.monotonic()
            continue
        old = list(filter(is_terminating, pods))
        new = [pod for pod in pods if node_of(pod) and not is_ready(pod) and not is_terminating(pod)]
        if old and (stop_first or not new):
            for pod in old:
                cluster.delete(pod)
        elif new:
            for pod in new if together else [rng.choice(new)]:
                _start(cluster, pod)
        elif all(map(node_of, pods)):
            [deployment] = cluster.fetch("Deployment")
            if is_observed(deployment) and is_complete(deployment):
                return True
        elif time.monotonic() - changed > _STALLED_SECONDS:
            return False
    raise ClusterError(f"the rollout did not settle in {TIMEOUT_SECONDS} s")


def _start(cluster: Cluster, pod: Json) -> None:
    status = {"status": running_status(pod, healthy=True)}
    cluster.plane.call("PATCH", path_of(pod) + "/status", status, allow=(HTTPStatus.NOT_FOUND,))


def _kubectl(cluster: Cluster, arguments: str) -> str:
    result = cluster.plane.kubectl(*arguments.split())
    if result.returncode:
        raise ClusterError(f"kubectl {arguments}: {result.stderr}")
    return result.stdout


def _counts(nodes: list[str]) -> list[int]:
    return sorted(Counter(filter(None, nodes)).values(), reverse=True)


def score(binary: Path, rollouts: list[Json], details: bool) -> bool:
    """Print the differences and their counts, and return whether rollproof passes."""
    completions, placements = [], []
    for rollout in rollouts:
        outcomes = [_Outcome(**outcome) for outcome in rollout["outcomes"]]
        real = outcomes[0]
        if any(outcome.completes != real.completes for outcome in outcomes):
            continue
        try:
            ours = _predict(binary, rollout)
        except ShellError as error:
            print(f"seed {rollout['seed']}: the shell did not complete the rollout:\n{error}")
            return False
        completions.append(ours.completes == real.completes)
        is_stable = all(outcome == real for outcome in outcomes)
        if is_stable:
            placements.append(ours.pods == real.pods)
        if details and (ours.completes != real.completes or (is_stable and ours != real)):
            print(f"seed {rollout['seed']}: {rollout['about']}\n  Kubernetes: {real}\n  rollproof:  {ours}\n")
    print(f"Of {len(rollouts)} rollouts, {len(completions)} always complete or always stall.")
    print(f"{sum(completions)} of {len(completions)} agree on completing; all must.")
    print(f"{sum(placements)} of {len(placements)} with a stable placement agree on it; {MIN_AGREEING_PERCENT}% must.")
    return bool(placements) and all(completions) and sum(placements) * 100 >= MIN_AGREEING_PERCENT * len(placements)


def _predict(binary: Path, rollout: Json) -> _Outcome:
    inputs = {"files": {"dump.json": json.dumps(rollout["dump"])}, "inputs": ["dump.json"]}
    status = f"kubectl rollout status deployment/{_APP} --timeout=5m"
    query = "kubectl " + queries.get("pods", "{.items[*].spec.nodeName}")
    change, completion, nodes = ask(binary, inputs, [rollout["command"], status, query])
    if not change.ok or not nodes.ok:
        raise ShellError(f"{change.output}\n{nodes.output}")
    return _Outcome(completion.ok, _counts(nodes.output.split()))
