"""A cluster made by kubeadm, behind HAProxy. Start it only in a sandbox, which also ends it.

The sandbox's network namespace has HAProxy, the clients and any external etcd. There is no route to anywhere else.
"""

import base64
import json
import re
import secrets
import shutil
from pathlib import Path

from .. import sandbox
from ..control_plane import Json
from .generator import WORKER, Upgrade
from .install import BAD_IMAGE, ETCD, ETCD_TAGS, PROGRAMS, REPOSITORY
from .node import ENVIRONMENT, Node, joining, spawn, wait

BALANCER = "10.99.0.1"
KUBECONFIG = "/run/admin.conf"
PKI = Path("/run/pki")

_NODE_PKI = "etc/kubernetes/pki"
_WORKER_NUMBER = 9
_EXTERNAL_MEMBERS = {f"etcd-{number}": f"10.99.0.{20 + number}" for number in (1, 2, 3)}
_THRIFTY = {"extraEnvs": [{"name": "GOGC", "value": ENVIRONMENT["GOGC"]}]}
_KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "cgroupDriver": "cgroupfs",
    "failSwapOn": False,
    "evictionHard": {"memory.available": "0%"},
    "imageGCHighThresholdPercent": 100,
}
_PROXY = {
    "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
    "kind": "KubeProxyConfiguration",
    "conntrack": {"maxPerCore": 0},
}
#: rollproof's preset `haproxy`.
_HAPROXY_PRESET = """option httpchk GET /readyz
    timeout client 1h
    timeout server 1h
    default-server inter 2s fall 2 rise 2 on-marked-down shutdown-sessions"""
#: Source: kubeadm docs/ha-considerations.md.
_HAPROXY_GUIDE = """option httpchk GET /healthz
    timeout client 35s
    timeout server 35s
    retries 1
    option redispatch"""


class Cluster:
    def __init__(self, upgrade: Upgrade, lab: Path, folder: Path, cgroup: str) -> None:
        """Create the cluster at its old version, and wait until all its pods are Ready."""
        self._upgrade = upgrade
        self._lab = lab
        self._folder = folder
        self._token = f"{secrets.token_hex(3)}.{secrets.token_hex(8)}"
        self._certificate_key = secrets.token_hex(32)
        self.on_host = joining(f"{cgroup}/host")
        sandbox.shell(f"""mount -t tmpfs tmpfs /run; mkdir /run/bin
            cp '{PROGRAMS}'/host/* /run/bin; ln -s '{lab}/{upgrade.new}/bin/kubectl' /run/bin
            ip link set lo up; ip link add nodes type bridge; ip address add {BALANCER}/24 dev nodes
            ip link set nodes up; sysctl -qw net.bridge.bridge-nf-call-iptables=0""")
        numbers = {name: number for number, name in enumerate(upgrade.masters, 1)} | {WORKER: _WORKER_NUMBER}
        self.nodes = [Node(name, number, lab, folder / name, cgroup) for name, number in numbers.items()]
        self.masters = self.nodes[:-1]
        self.servers = {node.name: node.address for node in self.masters}
        is_external = upgrade.feature == "external-etcd"
        self.members = _EXTERNAL_MEMBERS if is_external else self.servers
        for node in self.nodes:
            node.install(upgrade.old)
        self._start_haproxy()
        self._init(self._start_external_etcd() if is_external else self._stacked_etcd())
        for node in self.nodes[1:]:
            self._join(node)
        self.kubectl("wait --for=condition=Ready nodes --all --timeout=120s")
        pods = (3 if is_external else 4) * len(self.masters) + len(self.nodes)
        wait(lambda: self.kubectl("get pods -A").count(" 1/1 ") == pods, "the pods", every=2)
        if upgrade.feature == "bad-image":
            self._break_image()

    def kubectl(self, arguments: str) -> str:
        return sandbox.shell(f"kubectl --kubeconfig={KUBECONFIG} --cache-dir=/run/cache {arguments}")

    def leaders(self) -> list[str]:
        """Return the nodes of the leading controller manager and scheduler."""
        leases = "leases -n kube-system kube-controller-manager kube-scheduler"
        holders = self.kubectl(f"get {leases} -o 'jsonpath={{.items[*].spec.holderIdentity}}'")
        return [holder.partition("_")[0] for holder in holders.split()]

    def is_upgraded(self) -> bool:
        """Whether the manifest of every API server has the new version."""
        manifests = [node.root / "etc/kubernetes/manifests/kube-apiserver.yaml" for node in self.masters]
        return all(f":v{self._upgrade.new}" in manifest.read_text() for manifest in manifests)

    def _start_haproxy(self) -> None:
        servers = [
            f"server {name} {address}:6443 check check-ssl verify none" for name, address in self.servers.items()
        ]
        config = f"""global
            nbthread 1
            maxconn 2000
            log stdout format iso daemon notice
        listen api
            mode tcp
            log global
            bind {BALANCER}:6443
            balance roundrobin
            timeout connect 5s
            {_HAPROXY_GUIDE if self._upgrade.follows_guide else _HAPROXY_PRESET}
        """
        Path("/run/haproxy.cfg").write_text(config + "\n".join(servers) + "\n")
        spawn([*self.on_host, "haproxy", "-db", "-f", "/run/haproxy.cfg"], self._folder / "haproxy.log")

    def _stacked_etcd(self) -> Json:
        return {"local": _THRIFTY | ({"imageTag": ETCD_TAGS[-1]} if self._upgrade.pins_etcd else {})}

    def _start_external_etcd(self) -> Json:
        """Start the members, and return kubeadm's settings for them."""
        first = self.masters[0]
        init = {"kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": first.address}}
        names = {"local": {"serverCertSANs": list(self.members.values())}}
        cluster = self._cluster_configuration(names)
        for certificate in ("etcd-ca", "etcd-server", "etcd-healthcheck-client", "apiserver-etcd-client"):
            first.kubeadm(f"init phase certs {certificate}", init, cluster)
        pki = first.root / _NODE_PKI / "etcd"
        peers = ",".join(f"{name}=http://{address}:2380" for name, address in self.members.items())
        for name, address in self.members.items():
            sandbox.shell(f"ip address add {address}/24 dev nodes")
            flags = f"""--name={name} --data-dir=/run/{name} --initial-cluster={peers}
                --listen-peer-urls=http://{address}:2380 --initial-advertise-peer-urls=http://{address}:2380
                --listen-client-urls=https://{address}:2379 --advertise-client-urls=https://{address}:2379
                --cert-file={pki}/server.crt --key-file={pki}/server.key --trusted-ca-file={pki}/ca.crt"""
            spawn([*self.on_host, str(self._lab / ETCD), *flags.split()], self._folder / f"{name}.log")
        external = {
            "endpoints": [f"https://{address}:2379" for address in self.members.values()],
            "caFile": f"/{_NODE_PKI}/etcd/ca.crt",
            "certFile": f"/{_NODE_PKI}/apiserver-etcd-client.crt",
            "keyFile": f"/{_NODE_PKI}/apiserver-etcd-client.key",
        }
        return {"external": external}

    def _cluster_configuration(self, etcd: Json) -> Json:
        delay = {"name": "shutdown-delay-duration", "value": f"{self._upgrade.shutdown_delay}s"}
        return {
            "kind": "ClusterConfiguration",
            "kubernetesVersion": f"v{self._upgrade.old}",
            "imageRepository": REPOSITORY,
            "controlPlaneEndpoint": f"{BALANCER}:6443",
            "networking": {"podSubnet": "10.244.0.0/16"},
            # Takes less CPU time than RSA.
            "encryptionAlgorithm": "ECDSA-P256",
            "etcd": etcd,
            "apiServer": _THRIFTY | {"extraArgs": [delay]},
        }

    def _init(self, etcd: Json) -> None:
        first = self.masters[0]
        init = {
            "kind": "InitConfiguration",
            "bootstrapTokens": [{"token": self._token}],
            "certificateKey": self._certificate_key,
            "localAPIEndpoint": {"advertiseAddress": first.address},
            "nodeRegistration": first.registration(),
            "skipPhases": ["addon/coredns", "show-join-command"],
        }
        first.kubeadm("init --upload-certs", init, self._cluster_configuration(etcd), _KUBELET, _PROXY)
        shutil.copy(first.root / "etc/kubernetes/admin.conf", KUBECONFIG)
        shutil.copytree(first.root / _NODE_PKI, PKI)
        fields = dict(re.findall(r"(client-\w+)-data: (\S+)", Path(KUBECONFIG).read_text()))
        (PKI / "admin.crt").write_bytes(base64.b64decode(fields["client-certificate"]))
        (PKI / "admin.key").write_bytes(base64.b64decode(fields["client-key"]))

    def _join(self, node: Node) -> None:
        token = {"apiServerEndpoint": f"{BALANCER}:6443", "token": self._token, "unsafeSkipCAVerification": True}
        join: Json = {
            "kind": "JoinConfiguration",
            "discovery": {"bootstrapToken": token},
            "nodeRegistration": node.registration(),
        }
        if node in self.masters:
            endpoint = {"advertiseAddress": node.address}
            join["controlPlane"] = {"certificateKey": self._certificate_key, "localAPIEndpoint": endpoint}
        node.kubeadm("join", join)

    def _break_image(self) -> None:
        for node in self.masters:
            node.shell(f"ctr -n k8s.io images tag --force {BAD_IMAGE} {REPOSITORY}/kube-apiserver:v{self._upgrade.new}")

    def create(self, objects: list[Json]) -> None:
        Path("/run/objects.json").write_text("\n".join(map(json.dumps, objects)))
        self.kubectl("create --validate=false --filename=/run/objects.json")
