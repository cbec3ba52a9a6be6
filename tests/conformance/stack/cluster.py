"""The traffic suite's cluster, plus kube-proxy on each worker and HAProxy in front of the node ports."""

import copy
import shutil
from pathlib import Path

from ..control_plane import Json
from ..objects import manifest, name_of, namespace_of
from ..traffic.cluster import ADDRESS, API_PORT, Cluster
from ..traffic.upgrade import CLIENT_NICENESS
from . import images
from .case import PROXY, Balancer, Case, Client

#: The label whose value is a pod's case. The pods of a case are drained together.
CASE = "case"
_FIRST_PORT = 20000
_PROXY_HEALTH_PORT = 10256
_HAPROXY_DEFAULTS = """global
 nbthread 1
 maxconn 1500
defaults
 timeout client 50s
 timeout server 50s
 timeout connect 1s
 balance roundrobin
 option redispatch 1
 option httpchk GET /healthz
"""


class Stack(Cluster):
    def __init__(self, tools: Path, built: Path, cgroup: str) -> None:
        super().__init__(tools, built, cgroup)
        self._apps = images.apps(tools)
        self.connect_workers()
        account = self.folder / "account"
        account.mkdir()
        shutil.copy(self.folder / "cert.pem", account / "ca.crt")
        token, _ = (self.folder / "tokens.csv").read_text().split(",", 1)
        (account / "token").write_text(token)
        ingress_class = {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "IngressClass",
            "metadata": {"name": PROXY},
            "spec": {"controller": "traefik.io/ingress-controller"},
        }
        self.create([ingress_class])

    def write(self, name: str, content: Json) -> Path:
        # A store's member reaches itself through a Service.
        if name.endswith(".conflist"):
            content["plugins"][0]["hairpinMode"] = True
        return super().write(name, content)

    def install(self, cases: list[Case]) -> None:
        objects: list[Json] = []
        for number, case in enumerate(cases):
            own: list[Json] = []
            for obj in copy.deepcopy(case.manifests):
                if "template" in obj["spec"]:
                    self._adapt(case.name, obj)
                if obj["kind"] == "StatefulSet":
                    own += _name_members(obj, _member_addresses(number))
                own.append(obj)
            for obj in own:
                obj["metadata"]["namespace"] = case.name
            objects += [manifest("Namespace", case.name), *own]
        self.create(objects)

    def expose(self, cases: list[Case]) -> list[str]:
        """Start HAProxy and the Redis clients, and return the URL for each client of each case."""
        services = {(namespace_of(service), name_of(service)): service["spec"] for service in self.get("services")}
        listeners = []
        urls = []
        for number, case in enumerate(cases):
            port = _FIRST_PORT + number
            if case.balancer:
                listeners.append(self._listener(case.balancer, port, services[case.name, PROXY]))
            if "redis" in case.facts:
                python = ["env", f"PYTHONPATH={self._apps}/python", "python3"]
                gateway = self._apps / "redis_gateway.py"
                self.spawn(case.name, [*python, gateway, str(port), *_member_addresses(number)])
            urls += [_url(client, port, services[case.name, client.workload]) for client in case.clients]
        if listeners:
            (self.folder / "haproxy.cfg").write_text(_HAPROXY_DEFAULTS + "".join(listeners))
            self.spawn("haproxy", ["nice", f"-n{CLIENT_NICENESS}", "haproxy", "-db", "-f", "haproxy.cfg"])
        return urls

    def _listener(self, balancer: Balancer, port: int, service: Json) -> str:
        node_port = service["ports"][0]["nodePort"]
        health_port = service.get("healthCheckNodePort", _PROXY_HEALTH_PORT)
        check = f"check port {health_port} inter {balancer.interval}s fall {balancer.fall} rise {balancer.rise}"
        lines = [f"listen {port}", f"bind 127.0.0.1:{port}", f"mode {balancer.mode}", f"retries {balancer.retries}"]
        lines += [f"server {worker.name} {worker.address}:{node_port} {check}" for worker in self.workers]
        return "\n ".join(lines) + "\n"

    def _adapt(self, namespace: str, workload: Json) -> None:
        """Add the stand-ins for an image's files, a network volume and a service account."""
        name = name_of(workload)
        template = workload["spec"]["template"]
        template["metadata"]["labels"][CASE] = namespace
        pod = template["spec"]
        pod["enableServiceLinks"] = False
        mounts = {"/usr": "/usr", "/app": str(self._apps)}
        if name == "tomcat":
            mounts["/etc/java-17-openjdk"] = "/etc/java-17-openjdk"
        elif name == "etcd":
            mounts["/data"] = f"{self.folder}/data-{namespace}"
        elif name == "redis":
            # A Sentinel can spin on a whole core, which starves the other cases.
            sentinel = next(container for container in pod["containers"] if container["name"] == "sentinel")
            sentinel["resources"] = {"requests": {"cpu": "1m"}, "limits": {"cpu": "100m"}}
        elif name == PROXY:
            mounts["/var/run/secrets/kubernetes.io/serviceaccount"] = f"{self.folder}/account"
            proxy = pod["containers"][0]
            proxy["env"] = [
                {"name": "KUBERNETES_SERVICE_HOST", "value": ADDRESS},
                {"name": "KUBERNETES_SERVICE_PORT", "value": str(API_PORT)},
            ]
            proxy["args"].append(f"--providers.kubernetesingress.namespaces={namespace}")
        for number, (target, source) in enumerate(mounts.items()):
            pod.setdefault("volumes", []).append({"name": f"host-{number}", "hostPath": {"path": source}})
            mount = {"name": f"host-{number}", "mountPath": target, "readOnly": target != "/data"}
            for container in pod["containers"] + pod.get("initContainers", []):
                container["volumeMounts"] = [*container.get("volumeMounts", []), mount]


def _url(client: Client, port: int, service: Json) -> str:
    # etcd's /health makes a read that needs the quorum.
    resource = "health" if client.workload == "etcd" else client.workload
    if client.route == "service":
        return f"http://{service['clusterIP']}:{service['ports'][0]['port']}/{resource}"
    return f"http://127.0.0.1:{port}/{resource}"


def _member_addresses(case_number: int) -> list[str]:
    return [f"10.96.0.{20 + 3 * case_number + ordinal}" for ordinal in range(3)]


def _name_members(workload: Json, addresses: list[str]) -> list[Json]:
    """There is no cluster DNS, so add each member's name to the pods' /etc/hosts, and return a Service for it."""
    name = name_of(workload)
    pod = workload["spec"]["template"]["spec"]
    numbers = [port["containerPort"] for container in pod["containers"] for port in container["ports"]]
    services = []
    for ordinal, address in enumerate(addresses):
        member = f"{name}-{ordinal}"
        pod.setdefault("hostAliases", []).append({"ip": address, "hostnames": [f"{member}.{name}"]})
        spec = {
            "clusterIP": address,
            "selector": {"statefulset.kubernetes.io/pod-name": member},
            "publishNotReadyAddresses": True,
            "ports": [{"name": f"p{number}", "port": number} for number in numbers],
        }
        services.append(manifest("Service", member, spec=spec))
    return services
