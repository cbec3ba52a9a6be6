"""Generates manifests as students write them."""

import json
import re
from random import Random

from ..control_plane import Json
from ..objects import KINDS, PDB
from .state import LABEL

IMAGES = ("nginx:1.26", "nginx:1.27", "nginx:1.28", "httpd:2.4")
PORT = 80
#: At first, only one node has this label.
PIN = {"disk": "ssd"}
LIMITS: dict[str, tuple[int | str, ...]] = {
    "minAvailable": (1, 1, 2, 2, 3, "50%", "80%", "100%"),
    "maxUnavailable": (0, 0, 1, 1, 2, "25%", "50%"),
}
CONTAINER_OPTIONS: tuple[Json, ...] = (
    {"readinessProbe": {"httpGet": {"path": "/", "port": PORT}, "periodSeconds": 5}},
    {"livenessProbe": {"tcpSocket": {"port": PORT}, "initialDelaySeconds": 30}},
    {"lifecycle": {"preStop": {"exec": {"command": ["sleep", "5"]}}}},
    {"resources": {"requests": {"cpu": "100m", "memory": "64Mi"}}},
    {"env": [{"name": "MODE", "value": "production"}]},
)
STRATEGIES: tuple[Json, ...] = (
    {"type": "Recreate"},
    {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}},
    {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}},
    {"rollingUpdate": {"maxSurge": "50%"}},
)
_OPTION_CHANCE = 0.3
_PIN_CHANCE = 0.4
#: Text that YAML reads as a string without quotes.
_PLAIN = re.compile(r"(?!(true|false|yes|no|on|off|null|y|n)$)([a-z/][\w./-]*(:[\w.]+)?|\d+(%|m|Mi))", re.IGNORECASE)


def new(kind: str, name: str, spec: Json) -> Json:
    return {"apiVersion": KINDS[kind].api_version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def plain_deployment(name: str, container: str) -> Json:
    pod = {"containers": [{"name": container, "image": IMAGES[0], "ports": [{"containerPort": PORT}]}]}
    template = {"metadata": {"labels": {LABEL: name}}, "spec": pod}
    return new("Deployment", name, {"replicas": 2, "selector": {"matchLabels": {LABEL: name}}, "template": template})


def deployment(rng: Random, name: str, container: str) -> Json:
    obj = plain_deployment(name, container)
    spec = obj["spec"]
    spec["replicas"] = rng.choice((None, 1, 2, 2, 3, 3, 4))
    if rng.random() < _OPTION_CHANCE:
        spec["strategy"] = rng.choice(STRATEGIES)
    pod = spec["template"]["spec"]
    if rng.random() < _PIN_CHANCE:
        pod["nodeSelector"] = PIN
    pod["containers"][0]["image"] = rng.choice(IMAGES)
    for option in CONTAINER_OPTIONS:
        if rng.random() < _OPTION_CHANCE:
            pod["containers"][0].update(option)
    return obj


def limit(rng: Random) -> Json:
    key = rng.choice(list(LIMITS))
    return {key: rng.choice(LIMITS[key])}


def budget(app: str, fields: Json) -> Json:
    return new(PDB, f"{app}-pdb", fields | {"selector": {"matchLabels": {LABEL: app}}})


def job(app: str) -> Json:
    """Return a Job whose pod has the label of the Deployment `app`."""
    pod = {"restartPolicy": "Never", "containers": [{"name": "migrate", "image": "busybox:1.36"}]}
    return new("Job", f"{app}-migrate", {"template": {"metadata": {"labels": {LABEL: app}}, "spec": pod}})


def plain_service(app: str) -> Json:
    return new("Service", app, {"selector": {LABEL: app}, "ports": [{"port": PORT}]})


def service(rng: Random, app: str) -> Json:
    obj = plain_service(app)
    if rng.random() < _OPTION_CHANCE:
        obj["spec"]["ports"] = [{"name": "http", "port": 8080, "targetPort": PORT}]
    if rng.random() < _OPTION_CHANCE:
        obj["spec"]["type"] = "NodePort"
    return obj


def to_yaml(*objects: Json) -> str:
    """Return one document per object, without the fields that are `None`."""
    return "---\n".join("\n".join(_lines(obj)) + "\n" for obj in objects)


def _lines(value: object) -> list[str]:
    lines = []
    if isinstance(value, dict) and value:
        for key, item in value.items():
            if isinstance(item, dict | list) and item:
                indent = "  " if isinstance(item, dict) else ""
                lines.append(f"{key}:")
                lines += [indent + line for line in _lines(item)]
            elif item is not None:
                lines.append(f"{key}: {_lines(item)[0]}")
    elif isinstance(value, list) and value:
        for first, *rest in map(_lines, value):
            lines.append(f"- {first}")
            lines += [f"  {line}" for line in rest]
    elif isinstance(value, str) and _PLAIN.fullmatch(value):
        lines.append(value)
    else:
        lines.append(json.dumps(value))
    return lines
