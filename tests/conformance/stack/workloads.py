"""The manifests and true facts of each product."""

from typing import NamedTuple

from ..control_plane import Json
from . import images
from .case import PROXY

_API_VERSIONS = {"Service": "v1", "Ingress": "networking.k8s.io/v1", "PodDisruptionBudget": "policy/v1"}
_ANNOTATION = "traefik.ingress.kubernetes.io/service."
_GUNICORN = ("gunicorn", "--bind", "0.0.0.0:8080", "--preload")
_UVICORN = ("uvicorn", "asgi:app", "--host", "0.0.0.0", "--port", "8080", "--no-access-log")
_FAILOVER = "if redis-cli role | grep -q master; then redis-cli -p 26379 sentinel failover main; fi; sleep 5"


class Server(NamedTuple):
    image: str
    command: tuple[str, ...]
    #: Source: "SIGTERM guesses" in tests/measured/RESULTS.md.
    on_sigterm: str
    start_up: str
    latency: str = "50ms"

    def facts(self) -> Json:
        return {"on_sigterm": self.on_sigterm, "start_up": self.start_up, "latency": self.latency}


SERVERS = {
    "go": Server(images.API, (), "exit", "50ms"),
    "nginx": Server(images.NGINX, (), "close-idle", "50ms", "1ms"),
    "node": Server(images.WEB, ("node", "server.js"), "ignore", "300ms"),
    "node-close": Server(images.WEB, ("node", "graceful.js"), "close-idle", "300ms"),
    "shell": Server(images.WEB, ("sh", "-c", "echo starting && node graceful.js"), "ignore", "300ms"),
    "npm": Server(images.WEB, ("npm", "start"), "exit", "600ms"),
    "gunicorn": Server(images.WEB, (*_GUNICORN, "--workers", "5", "wsgi:app"), "drain", "300ms"),
    "gthread": Server(images.WEB, (*_GUNICORN, "--threads", "8", "wsgi:app"), "drain", "300ms"),
    "uvicorn": Server(images.WEB, _UVICORN, "close-idle", "300ms"),
    "tomcat": Server(images.WEB, ("java", "-jar", "app.jar"), "exit", "1s"),
}
TRAEFIK_FACTS = {"on_sigterm": "close-idle", "start_up": "400ms", "latency": "1ms"}
ETCD_FACTS = {"on_sigterm": "close-idle", "start_up": "1s", "latency": "2ms"}
FAILOVER_HOOK = {"lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", _FAILOVER]}}}}


class Traefik(NamedTuple):
    """The settings that vary. Times are in seconds, and 0 leaves a setting out."""

    policy: str = "Cluster"
    replicas: int = 2
    sleep: int = 0
    #: `requestAcceptGraceTimeout`.
    grace: int = 0
    #: `providersThrottleDuration`.
    throttle: int = 0


def sleep_hook(seconds: int) -> Json:
    return {"lifecycle": {"preStop": {"sleep": {"seconds": seconds}}}} if seconds else {}


def traefik(settings: Traefik) -> list[Json]:
    """The probe and the grace period have the values of Traefik's chart."""
    arguments = [
        "--global.checkNewVersion=false",
        "--global.sendAnonymousUsage=false",
        "--entryPoints.web.address=:8000",
        "--entryPoints.traefik.address=:8080",
        "--ping=true",
        "--providers.kubernetesingress",
        "--providers.kubernetesingress.allowEmptyServices=true",
    ]
    if settings.grace:
        arguments.append(f"--entryPoints.web.transport.lifeCycle.requestAcceptGraceTimeout={settings.grace}s")
    if settings.throttle:
        arguments.append(f"--providers.providersThrottleDuration={settings.throttle}s")
    probe = {
        "httpGet": {"path": "/ping", "port": 8080},
        "initialDelaySeconds": 2,
        "periodSeconds": 10,
        "failureThreshold": 1,
        "timeoutSeconds": 2,
    }
    container = {
        "name": PROXY,
        "image": images.TRAEFIK,
        "args": arguments,
        "ports": [{"name": "web", "containerPort": 8000}],
        "readinessProbe": probe,
        **sleep_hook(settings.sleep),
    }
    pod = {"terminationGracePeriodSeconds": 60, "containers": [container]}
    ports = [{"port": 80, "targetPort": 8000}]
    service = {"type": "LoadBalancer", "externalTrafficPolicy": settings.policy, "ports": ports}
    return [*_controller("Deployment", PROXY, pod, settings.replicas), _service(PROXY, service)]


def backend(name: str, server: Server, sleep: int, option: str = "") -> list[Json]:
    """`option` is one of Traefik's Service annotations, such as `sticky.cookie`."""
    container: Json = {
        "name": "app",
        "image": server.image,
        "ports": [{"containerPort": 8080}],
        "readinessProbe": {"httpGet": {"path": "/healthz", "port": 8080}, "periodSeconds": 5},
        **sleep_hook(sleep),
    }
    if server.command:
        container["command"] = list(server.command)
    service = _service(name, {"ports": [{"port": 80, "targetPort": 8080}]})
    if option:
        service["metadata"]["annotations"] = {_ANNOTATION + option: "true"}
    return [*_controller("Deployment", name, {"containers": [container]}, replicas=2), service]


def ingress(name: str) -> Json:
    path = {"path": f"/{name}", "pathType": "Prefix", "backend": {"service": {"name": name, "port": {"number": 80}}}}
    return _object("Ingress", name, {"ingressClassName": PROXY, "rules": [{"http": {"paths": [path]}}]})


def etcd(hook: Json) -> list[Json]:
    peers = ",".join(f"etcd-{number}=http://etcd-{number}.etcd:2380" for number in range(3))
    command = f"""etcd --name=$(POD) --data-dir=/data/$(POD) --initial-cluster={peers}
        --listen-peer-urls=http://0.0.0.0:2380 --initial-advertise-peer-urls=http://$(POD).etcd:2380
        --listen-client-urls=http://0.0.0.0:2379 --advertise-client-urls=http://$(POD).etcd:2379"""
    container = {
        "name": "etcd",
        "image": images.ETCD,
        "command": command.split(),
        "env": [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
        "ports": [{"containerPort": 2379}, {"containerPort": 2380}],
        "readinessProbe": {"httpGet": {"path": "/health", "port": 2379}, "periodSeconds": 5},
        **hook,
    }
    members = _controller("StatefulSet", "etcd", {"containers": [container]}, replicas=3)
    return [*members, _service("etcd", {"ports": [{"port": 2379}]})]


def redis(sentinel_image: str, hook: Json) -> list[Json]:
    mounts = [{"name": "conf", "mountPath": "/conf"}]

    def container(role: str, image: str, port: int, *flags: str) -> Json:
        return {
            "name": role,
            "image": image,
            "command": ["redis-server", f"/conf/{role}.conf", *flags],
            "ports": [{"name": role, "containerPort": port}],
            "readinessProbe": {"tcpSocket": {"port": port}, "initialDelaySeconds": 5, "periodSeconds": 5},
            "volumeMounts": mounts,
            **hook,
        }

    config = {"name": "config", "image": images.REDIS, "command": ["sh", "/app/redis-config.sh"]}
    server = container("redis", images.REDIS, 6379)
    sentinel = container("sentinel", sentinel_image, 26379, "--sentinel")
    pod = {
        "initContainers": [config | {"volumeMounts": mounts}],
        "containers": [server, sentinel],
        "volumes": [{"name": "conf", "emptyDir": {}}],
    }
    ports = [{"name": "redis", "port": 6379}, {"name": "sentinel", "port": 26379}]
    members = _controller("StatefulSet", "redis", pod, replicas=3)
    return [*members, _service("redis", {"clusterIP": "None", "ports": ports})]


def redis_facts(hook: Json) -> Json:
    replication = {
        "quorum": "majority",
        "leader": True,
        "failover_time": "6s",
        "catch_up": "6s",
        "client_retry": "1s",
        "switchover": "on-stop" if hook == FAILOVER_HOOK else "never",
    }
    return {"on_sigterm": "exit", "start_up": "50ms", "latency": "1ms", "replication": replication}


def writer() -> Json:
    """Stands for apps/redis_gateway.py in rollproof's input, because a headless StatefulSet has no assumed clients."""
    environment = [{"name": "SENTINEL", "value": "redis:26379"}]
    container = {"name": "app", "image": "registry.test/writer:1", "env": environment}
    return _controller("Deployment", "writer", {"containers": [container]}, replicas=2)[0]


def _object(kind: str, name: str, spec: Json) -> Json:
    return {"apiVersion": _API_VERSIONS.get(kind, "apps/v1"), "kind": kind, "metadata": {"name": name}, "spec": spec}


def _service(name: str, spec: Json) -> Json:
    return _object("Service", name, {"selector": {"app": name}} | spec)


def _controller(kind: str, name: str, pod: Json, replicas: int) -> list[Json]:
    """Return the controller and, if it has several replicas, its PDB."""
    selector = {"matchLabels": {"app": name}}
    template = {"metadata": {"labels": {"app": name}}, "spec": pod}
    spec = {"replicas": replicas, "selector": selector, "template": template}
    if kind == "StatefulSet":
        spec |= {"serviceName": name, "podManagementPolicy": "Parallel"}
    objects = [_object(kind, name, spec)]
    if replicas > 1:
        objects.append(_object("PodDisruptionBudget", name, {"maxUnavailable": 1, "selector": selector}))
    return objects
