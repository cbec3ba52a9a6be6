"""A generated workload, and the manifests and true facts that describe it. Times are in seconds."""

import json
import math
from dataclasses import dataclass, field
from typing import Literal

from ..control_plane import Json
from ..objects import KINDS, PDB
from . import images

NAMESPACE = "default"
#: The label that selects a workload's pods.
LABEL = "app"
#: The label that tells a workload's pods from those of its twin.
TRACK = "track"
SERVICE_PORT = 80
#: How much longer than a request takes a client waits for it.
PATIENCE = 2
#: Requests per second to each workload. The CPU time that they take limits the workloads per upgrade.
RPS = 10

OnSigterm = Literal["exit", "close-idle", "drain", "ignore"]
Hook = Literal["sleep", "exec", "shell"]
Role = Literal["app", "nginx", "db-proxy", "logs", "migrate"]
#: `http` passes through nginx to the application, whereas nginx answers `local` itself.
Probe = Literal["none", "tcp", "http", "local"]

#: nginx.conf has the first two as well.
_PORTS: dict[Role, int] = {"nginx": 8080, "app": 9000, "db-proxy": 5432}
#: The time that the programs need to listen if they do not wait. Estimate.
_LAUNCH = 0.05


@dataclass
class Container:
    role: Role
    image: str
    on_sigterm: OnSigterm = "exit"
    #: The time until it listens, or the run time of `migrate`.
    start_up: int = 0
    #: The length of its preStop sleep, if it has one.
    sleep: int = 0
    hook: Hook = "sleep"
    probe: Probe = "none"
    #: Whether it is a native sidecar.
    native: bool = False

    @property
    def needed(self) -> bool:
        return self.role in _PORTS


@dataclass
class Workload:
    name: str
    #: In the order of the manifest.
    containers: list[Container]
    kind: str
    replicas: int
    #: The spec of its PodDisruptionBudget without the selector, if it has one.
    budget: Json
    probe_period: int
    latency: float
    keep_alive: bool
    idempotent: bool
    grace: int | None = None
    #: Further fields of the Service's spec.
    service: Json = field(default_factory=dict)
    #: What the generator did to a sound workload. A hazard does not always lose requests.
    hazards: list[str] = field(default_factory=list)
    #: A second workload whose pods the Service selects. Only its name, replicas and pod template are used.
    twin: "Workload | None" = None
    #: Whether the PodDisruptionBudget selects the twin's pods too.
    shares_budget: bool = False

    def find(self, role: Role) -> Container | None:
        return next((container for container in self.containers if container.role == role), None)

    @property
    def app(self) -> Container:
        return next(container for container in self.containers if container.role == "app")

    @property
    def needed(self) -> list[Container]:
        return [container for container in self.containers if container.needed]

    def case(self) -> Json:
        """Return the part of the workload's record that precedes the upgrade."""
        members = [self, self.twin] if self.twin else [self]
        facts = "".join(member._facts(RPS // len(members)) for member in members)
        return {"name": self.name, "hazards": self.hazards, "manifests": self._manifests(), "facts": facts}

    def _manifests(self) -> list[Json]:
        shared = {LABEL: self.name}
        own = shared | {TRACK: self.name} if self.twin else shared
        port = {"port": SERVICE_PORT, "targetPort": _PORTS["nginx" if self.find("nginx") else "app"]}
        objects = [
            self._controller(own),
            self._object("Service", {"selector": shared, "ports": [port], **self.service}),
        ]
        if self.budget:
            selector = {"selector": {"matchLabels": shared if self.shares_budget else own}}
            objects.append(self._object(PDB, self.budget | selector))
        if self.twin:
            objects.append(self.twin._controller(shared | {TRACK: self.twin.name}))
        return objects

    def _controller(self, labels: Json) -> Json:
        pod: Json = {}
        for container in self.containers:
            is_init = container.native or container.role == "migrate"
            pod.setdefault("initContainers" if is_init else "containers", []).append(self._container(container))
        if self.grace is not None:
            pod["terminationGracePeriodSeconds"] = self.grace
        template = {"metadata": {"labels": labels}, "spec": pod}
        spec = {"replicas": self.replicas, "selector": {"matchLabels": labels}, "template": template}
        if self.kind == "StatefulSet":
            spec["serviceName"] = self.name
        return self._object(self.kind, spec)

    def _object(self, kind: str, spec: Json) -> Json:
        return {"apiVersion": KINDS[kind].api_version, "kind": kind, "metadata": {"name": self.name}, "spec": spec}

    def _container(self, container: Container) -> Json:
        spec: Json = {"name": container.role, "image": container.image}
        if container.native:
            spec["restartPolicy"] = "Always"
        if container.needed:
            spec["ports"] = [{"containerPort": _PORTS[container.role]}]
        if container.role == "logs" and container.on_sigterm == "ignore":
            spec["command"] = ["sh", "-c", "while true; do sleep 60; done"]
        elif environment := self._environment(container):
            spec["env"] = [{"name": name, "value": value} for name, value in environment.items()]
        if container.probe != "none":
            check: Json = {"port": _PORTS[container.role]}
            if container.probe != "tcp":
                check["path"] = "/up" if container.probe == "local" else "/healthz"
            action = "tcpSocket" if container.probe == "tcp" else "httpGet"
            spec["readinessProbe"] = {action: check, "periodSeconds": self.probe_period}
        if container.sleep:
            hooks = {
                "sleep": {"sleep": {"seconds": container.sleep}},
                "exec": {"exec": {"command": ["sleep", str(container.sleep)]}},
                "shell": {"exec": {"command": ["sh", "-c", f"sleep {container.sleep}"]}},
            }
            spec["lifecycle"] = {"preStop": hooks[container.hook]}
        return spec

    def _environment(self, container: Container) -> dict[str, str]:
        """Return the settings of programs/server."""
        if container.image in (images.NGINX, images.NGINX_SIGTERM):
            return {}
        environment = {}
        if container.start_up:
            environment["START"] = _duration(container.start_up)
        if container.on_sigterm != "exit":
            environment["STOP"] = container.on_sigterm
        if container.needed:
            environment["PORT"] = str(_PORTS[container.role])
            if container.role == "app" and self.find("db-proxy"):
                environment["BACKEND"] = str(_PORTS["db-proxy"])
            else:
                environment["LATENCY"] = _duration(self.latency)
        return environment

    def _facts(self, rps: int) -> str:
        table = f'workload."{NAMESPACE}/{self.name}"'
        tables: dict[str, Json] = {
            table: {
                **_process_facts(self.app),
                "latency": _duration(self.latency),
                "image_pull": "0s",
                "rps": rps,
                "connections": "keep-alive" if self.keep_alive else "new",
                "idempotent": self.idempotent,
                "timeout": _duration(math.ceil(self.latency) + PATIENCE),
            }
        }
        nginx = self.find("nginx")
        for container in self.containers if len(self.containers) > 1 else []:
            facts = _process_facts(container)
            if container.role == "migrate":
                del facts["on_sigterm"]
            else:
                through_nginx = container.role == "app" and nginx is not None and nginx.probe == "http"
                facts |= {"needed": container.needed, "probed": container.probe != "none" or through_nginx}
            tables[f"{table}.container.{container.role}"] = facts
        return "".join(
            f"[{name}]\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in facts.items())
            for name, facts in tables.items()
        )


def seconds(duration: str) -> float:
    """Parse a duration of the true facts."""
    return int(duration.removesuffix("ms")) / 1000 if duration.endswith("ms") else int(duration.removesuffix("s"))


def _duration(time: float) -> str:
    return f"{round(time)}s" if time == round(time) else f"{round(time * 1000)}ms"


def _process_facts(container: Container) -> Json:
    facts: Json = {"on_sigterm": container.on_sigterm, "start_up": _duration(container.start_up or _LAUNCH)}
    if container.sleep and container.hook != "sleep":
        facts["has_sleep"] = True
    return facts
