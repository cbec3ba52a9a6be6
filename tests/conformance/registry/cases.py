"""The drains to record, and rollproof's input for each. Times are in seconds."""

import json
from dataclasses import dataclass, replace

from ..control_plane import Json
from ..objects import APP, PDB, manifest, select
from ..traffic.cluster import CLUSTER_FACTS, NAME_WORKERS, WORKERS

#: The node that is drained.
NODE = WORKERS[0]
DRAIN = ("drain", NODE, "--timeout=120s")
#: The time after the drain in which pods can come back. A kubelet tries a pull at least four times in it.
PAUSE = 180
#: The label whose value is a pod's case.
CASE = "case"
PORT = 5000
#: The registries' data, in a folder that all nodes share.
STORAGE = "/run/storage"
#: Pulls took 70 to 470 ms, because all images have the same layer.
_PULL_TIME = "200ms"


@dataclass(frozen=True)
class Workload:
    """A Deployment with a Service."""

    name: str
    replicas: int = 1
    #: The node that has all its pods at first.
    node: str = NODE
    #: Whether all nodes have its image. Otherwise only `node` has it.
    cached: bool = False
    pull_policy: str = "IfNotPresent"
    probe_delay: int = 0
    pre_stop: int = 0
    #: That of its PDB, if it has one.
    min_available: int = 0


#: Its replacement becomes Ready between a kubelet's second and third attempt to pull.
REGISTRY = Workload("registry", probe_delay=20)
WEB = Workload("web")


@dataclass(frozen=True)
class Case:
    """A namespace with two workloads, which both pull their images from the first."""

    name: str
    registry: Workload = REGISTRY
    web: Workload = WEB

    @property
    def workloads(self) -> tuple[Workload, Workload]:
        return self.registry, self.web

    @property
    def address(self) -> str:
        """The cluster IP of the registry. The API server does not assign addresses in 10.96.0.0/24 by itself."""
        return f"10.96.0.{100 + CASES.index(self)}"

    @property
    def host(self) -> str:
        return f"{self.address}:{PORT}"

    def image(self, workload: Workload) -> str:
        return f"{self.host}/{self.name}/{workload.name}:1"

    def manifests(self, workload: Workload) -> list[Json]:
        selector = select(workload.name)
        template = {"metadata": {"labels": {APP: workload.name, CASE: self.name}}, "spec": self._pod_spec(workload)}
        service: Json = {"selector": {APP: workload.name}, "ports": [{"port": PORT}]}
        if workload == self.registry:
            service["clusterIP"] = self.address
        specs = {
            "Deployment": {"replicas": workload.replicas, "selector": selector, "template": template},
            "Service": service,
        }
        if workload.min_available:
            specs[PDB] = {"minAvailable": workload.min_available, "selector": selector}
        return [manifest(kind, workload.name, self.name, spec=spec) for kind, spec in specs.items()]

    def inputs(self) -> Json:
        placement = [f"app.{it.name}.pods={json.dumps([it.node] * it.replicas)}" for it in self.workloads]
        return {
            "name": self.name,
            "manifests": [obj for workload in self.workloads for obj in self.manifests(workload)],
            "facts": CLUSTER_FACTS + "".join(map(self._facts, self.workloads)),
            "set": [NAME_WORKERS, *placement],
            "runbook": f"kubectl {' '.join(DRAIN)}\nsleep {PAUSE}\nkubectl uncordon {NODE}\n",
        }

    def _facts(self, workload: Workload) -> str:
        lines = [
            f'[workload."{self.name}/{workload.name}"]',
            'on_sigterm = "exit"',
            'start_up = "0s"',
            f'image_pull = "{"0s" if workload.cached else _PULL_TIME}"',
        ]
        return "\n".join(lines) + "\n"

    def _pod_spec(self, workload: Workload) -> Json:
        probe = {"httpGet": {"port": PORT}, "initialDelaySeconds": workload.probe_delay, "periodSeconds": 2}
        container: Json = {
            "name": workload.name,
            "image": self.image(workload),
            "imagePullPolicy": workload.pull_policy,
            "ports": [{"containerPort": PORT}],
            "readinessProbe": probe,
        }
        if workload.pre_stop:
            container["lifecycle"] = {"preStop": {"sleep": {"seconds": workload.pre_stop}}}
        spec: Json = {"containers": [container]}
        if workload == self.registry:
            container["volumeMounts"] = [{"name": "storage", "mountPath": STORAGE, "readOnly": True}]
            spec["volumes"] = [{"name": "storage", "hostPath": {"path": STORAGE}}]
        return spec


_CACHED_REGISTRY = replace(REGISTRY, cached=True)
_ALWAYS = replace(WEB, cached=True, pull_policy="Always")

CASES = (
    Case("only-pod"),
    Case("registry-cached", _CACHED_REGISTRY),
    Case("web-cached", web=replace(WEB, cached=True)),
    Case("elsewhere", replace(REGISTRY, node=WORKERS[1])),
    Case("pair", replace(REGISTRY, replicas=2)),
    # The hook keeps pulls away from a pod that has exited before kube-proxy has removed it.
    Case("pair-pdb", replace(REGISTRY, replicas=2, pre_stop=10, min_available=1)),
    Case("long-hook", replace(REGISTRY, pre_stop=25)),
    Case("always", web=_ALWAYS),
    Case("always-registry-cached", _CACHED_REGISTRY, _ALWAYS),
)
