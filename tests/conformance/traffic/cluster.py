"""A cluster with real kubelets. Start it only in a sandbox, which also ends it.

The sandbox's network namespace has the control plane, the clients and their kube-proxy. Each worker has network, mount
and UTS namespaces of its own, and is attached to a bridge. There is no route to anywhere else.
"""

import json
import secrets
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from .. import sandbox
from ..control_plane import GO_ENVIRONMENT, TIMEOUT_SECONDS, ClusterError, Json
from ..objects import ZONE, manifest
from . import images

WORKERS = ("workers-1", "workers-2", "workers-3")
#: The true facts of the cluster, as TOML.
CLUSTER_FACTS = f"""\
[cluster]
version = "1.34"
provider = "self-hosted"
strategy = "kubeadm"
[pool.workers]
count = {len(WORKERS)}
"""
#: The `--set` value that gives the simulated workers their real names.
NAME_WORKERS = "node_pool.workers.nodes=[" + ",".join(f'{{name="{name}"}}' for name in WORKERS) + "]"

ADDRESS = "10.99.0.1"
API_PORT = 6443
_KUBELET_HEALTH_PORT = 10248
_CRI_SOCKET = "/run/cri.sock"
#: crun does not support cgroup v2 beside v1.
_HYBRID_CGROUP = "/sys/fs/cgroup/unified"
_POLL_SECONDS = 0.5
#: The workers and kubectl take much CPU time, which must not delay the control plane or kube-proxy. Estimate.
_NICE = ("nice", "-n5")
_ENVIRONMENT = GO_ENVIRONMENT | {"PATH": sandbox.PATH}


class Cluster:
    controllers: tuple[str, ...] = ("deployment", "replicaset", "statefulset", "disruption", "endpointslice")

    def __init__(self, tools: Path, built: Path, cgroup: str) -> None:
        """Start the programs in `tools` with the images in `built`, and wait until all workers are Ready."""
        self.tools = tools
        self.folder = built / "cluster"
        self.folder.mkdir(exist_ok=True)
        self.kubeconfig = self.folder / "kubeconfig"
        self._children: dict[str, subprocess.Popen[bytes]] = {}
        self._commands: dict[str, list[str | Path]] = {}
        sandbox.shell(f"""mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs '{self.folder}'
            ip link set lo up; ip link add nodes type bridge; ip address add {ADDRESS}/24 dev nodes
            ip link set nodes up; ip route add default dev nodes""")
        self._start_api_server()
        self.workers = [Worker(self, name, cgroup) for name in WORKERS]
        for worker in self.workers:
            worker.import_images(built / images.ARCHIVE)
        self.wait(lambda: self.run_kubectl("get", "--raw=/readyz").returncode == 0, "kube-apiserver")
        self.start_controllers()
        flags = [f"--kubeconfig={self.kubeconfig}", "--leader-elect=false", "--secure-port=0"]
        self.spawn("scheduler", [tools / "kube-scheduler", *flags])
        self._start_proxy()
        for worker in self.workers:
            worker.start_kubelet()
        self.wait(lambda: sum(map(_is_ready, self.get("nodes"))) == len(WORKERS), "the workers")

    def start_controllers(self) -> None:
        self.spawn("controllers", self.controller_manager("--leader-elect=false"))

    def controller_manager(self, election: str) -> list[str | Path]:
        flags = [f"--kubeconfig={self.kubeconfig}", "--secure-port=0", f"--controllers={','.join(self.controllers)}"]
        return [self.tools / "kube-controller-manager", election, *flags]

    def kubectl_command(self, *arguments: str) -> list[str]:
        files = (f"--kubeconfig={self.kubeconfig}", f"--cache-dir={self.folder}/cache")
        return [*_NICE, str(self.tools / "kubectl"), *files, *arguments]

    def run_kubectl(self, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        command = self.kubectl_command(*arguments)
        return subprocess.run(command, input=stdin, env=_ENVIRONMENT, capture_output=True, text=True, check=False)

    def kubectl(self, *arguments: str, stdin: str = "") -> str:
        result = self.run_kubectl(*arguments, stdin=stdin)
        if result.returncode:
            raise ClusterError(f"kubectl {' '.join(arguments)}: {result.stderr[-2000:]}")
        return result.stdout

    def get(self, kinds: str) -> list[Json]:
        return list(json.loads(self.kubectl("get", kinds, "--all-namespaces", "--output=json"))["items"])

    def create(self, objects: list[Json]) -> None:
        self.kubectl("create", "--validate=false", "--filename=-", stdin="\n".join(map(json.dumps, objects)))

    def wait(self, condition: Callable[[], bool], what: str) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not condition():
            self.check()
            if time.monotonic() > deadline:
                pods = self.run_kubectl("get", "pods", "--all-namespaces").stdout
                raise ClusterError(f"waited {TIMEOUT_SECONDS} s for {what}\n{pods}")
            time.sleep(_POLL_SECONDS)

    def check(self) -> None:
        """Raise if a component has exited."""
        for name, child in self._children.items():
            if child.poll() is not None:
                log = (self.folder / f"{name}.log").read_text()
                raise ClusterError(f"{name} exited {child.returncode}:\n{log[-2000:]}")

    def spawn(self, name: str, command: list[str | Path]) -> int:
        """Start a component, or restart it if it is running. Return its process id."""
        if previous := self._children.get(name):
            previous.terminate()
            previous.wait()
        self._commands[name] = command
        with (self.folder / f"{name}.log").open("a") as log:
            self._children[name] = subprocess.Popen(
                command, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=_ENVIRONMENT
            )
        return self._children[name].pid

    def crash(self, name: str, seconds: float) -> None:
        """Kill a component, and start it again after this time."""
        child = self._children[name]
        child.kill()
        time.sleep(seconds)
        self.spawn(name, self._commands[name])

    def write(self, name: str, content: Json) -> Path:
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(json.dumps(content))
        return path

    def share(self, folder: Path, path: str) -> None:
        """Mount `folder` at `path` on each worker."""
        for worker in self.workers:
            sandbox.shell(f"mkdir {path}; mount --bind '{folder}' {path}", *worker.enter)

    def connect_workers(self) -> None:
        """Give each worker routes to the other workers' pods, and its own kube-proxy."""
        # This setting belongs to the sandbox's network namespace. Its bridge stands for a plain switch.
        sandbox.shell("echo 0 > /proc/sys/net/bridge/bridge-nf-call-iptables")
        for worker in self.workers:
            self._connect(worker)

    def _connect(self, worker: "Worker") -> None:
        for number, other in enumerate(self.workers, 1):
            if other is not worker:
                sandbox.shell(f"ip route add 10.244.{number}.0/24 via {other.address}", *worker.enter)
        flags = [f"--kubeconfig={self.kubeconfig}", "--proxy-mode=iptables", "--conntrack-max-per-core=0"]
        # This cancels the niceness of the worker's other programs.
        self.spawn(f"{worker.name}-proxy", [*worker.enter, "nice", "-n-5", self.tools / "kube-proxy", *flags])

    def _start_api_server(self) -> None:
        token = secrets.token_hex(16)
        (self.folder / "tokens.csv").write_text(f"{token},admin,admin,system:masters\n")
        sandbox.shell(f"""cd '{self.folder}'; openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem \
            -subj /CN=traffic -addext subjectAltName=IP:{ADDRESS}""")
        server = {"server": f"https://{ADDRESS}:{API_PORT}", "certificate-authority": "cert.pem"}
        kubeconfig = {
            "current-context": "traffic",
            "clusters": [{"name": "traffic", "cluster": server}],
            "users": [{"name": "admin", "user": {"token": token}}],
            "contexts": [{"name": "traffic", "context": {"cluster": "traffic", "user": "admin"}}],
        }
        self.write(self.kubeconfig.name, kubeconfig)
        self.spawn("etcd", [self.tools / "etcd", "--data-dir=etcd"])
        # The disabled admission plugins depend on controllers that do not run here. The rest is off to save CPU time.
        flags = f"""--etcd-servers=http://127.0.0.1:2379 --advertise-address={ADDRESS} --secure-port={API_PORT}
            --service-cluster-ip-range=10.96.0.0/16 --tls-cert-file=cert.pem --tls-private-key-file=key.pem
            --token-auth-file=tokens.csv --authorization-mode=RBAC --service-account-issuer=traffic
            --service-account-key-file=key.pem --service-account-signing-key-file=key.pem
            --disable-admission-plugins=ServiceAccount,TaintNodesByCondition --enable-priority-and-fairness=false
            --runtime-config=/v1/events=false,events.k8s.io/v1=false --feature-gates=SizeBasedListCostEstimate=false"""
        self.spawn("kube-apiserver", [self.tools / "kube-apiserver", *flags.split()])

    def _start_proxy(self) -> None:
        # kube-proxy waits for its Node. This one has no kubelet, and takes no pods.
        status = {"addresses": [{"type": "InternalIP", "address": ADDRESS}]}
        self.create([manifest("Node", "clients", spec={"unschedulable": True}, status=status)])
        flags = "--proxy-mode=iptables --hostname-override=clients --conntrack-max-per-core=0"
        self.spawn("kube-proxy", [self.tools / "kube-proxy", f"--kubeconfig={self.kubeconfig}", *flags.split()])


class Worker:
    def __init__(self, cluster: Cluster, name: str, cgroup: str) -> None:
        """Create the worker's namespaces, and start its containerd."""
        self.name = name
        self._cluster = cluster
        number = WORKERS.index(name) + 1
        self.address, pods = f"10.99.0.{10 + number}", f"10.244.{number}.0/24"
        self._cgroup = f"{cgroup}/{name}"
        sandbox.create_cgroup(self._cgroup, sandbox.root_cgroups())

        holder = cluster.spawn(name, ["unshare", "--net", "--mount", "--uts", "sleep", "infinity"])
        cluster.wait(lambda: Path(f"/proc/{holder}/comm").read_text() == "sleep\n", f"the namespaces of {name}")
        self.enter = ("nsenter", f"--target={holder}", "--net", "--mount", "--uts", *_NICE)
        sandbox.shell(f"""ip link add {name} type veth peer name eth0 netns {holder}; ip link set {name} master nodes up
            ip route add {pods} via {self.address}""")
        setup = f"""hostname {name}; mount --make-rshared /
            if mountpoint -q {_HYBRID_CGROUP}; then umount {_HYBRID_CGROUP}; fi
            for folder in /run /var/lib /var/log; do mount -t tmpfs tmpfs $folder; done
            {sandbox.MASK_KERNEL_TUNABLES}
            ip link set lo up; ip address add {self.address}/24 dev eth0; ip link set eth0 up
            ip route add default via {ADDRESS}"""
        sandbox.shell(setup, *self.enter)
        self._start_containerd(pods)

    def import_images(self, archive: Path) -> None:
        ctr = f"ctr --address={_CRI_SOCKET} --timeout={TIMEOUT_SECONDS}s --namespace=k8s.io"
        sandbox.shell(f"{ctr} images import '{archive}'", *self.enter)

    def start_kubelet(self) -> None:
        """Start or restart the kubelet, and wait until it listens."""
        cluster = self._cluster
        settings = {
            "apiVersion": "kubelet.config.k8s.io/v1beta1",
            "kind": "KubeletConfiguration",
            "containerRuntimeEndpoint": f"unix://{_CRI_SOCKET}",
            "cgroupRoot": f"/{self._cgroup}",
            "enableServer": False,
            "healthzBindAddress": self.address,
            "healthzPort": _KUBELET_HEALTH_PORT,
            "failCgroupV1": False,
            "failSwapOn": False,
            "evictionHard": {"memory.available": "0%"},
            "imageGCHighThresholdPercent": 100,
            "resolvConf": "",
            "volumePluginDir": "/var/lib/volume-plugins",
        }
        flags = [
            f"--config={cluster.write(f'{self.name}-kubelet.json', settings)}",
            f"--kubeconfig={cluster.kubeconfig}",
            f"--node-ip={self.address}",
            f"--node-labels={ZONE}={self.name}",
            "--housekeeping-interval=1h",
        ]
        cluster.spawn(f"{self.name}-kubelet", [*self.enter, cluster.tools / "kubelet", *flags])
        cluster.wait(lambda: _listens(self.address, _KUBELET_HEALTH_PORT), f"the kubelet of {self.name}")

    def _start_containerd(self, pods: str) -> None:
        addresses = {"type": "host-local", "subnet": pods, "routes": [{"dst": "0.0.0.0/0"}]}
        bridge = {"type": "bridge", "isGateway": True, "ipam": addresses}
        network = {"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]}
        folder = self._cluster.write(f"{self.name}/pods.conflist", network).parent
        (folder / "containerd.toml").write_text(sandbox.containerd_config(_CRI_SOCKET, images.PAUSE, folder))
        command: list[str | Path] = [*self.enter, "containerd", f"--config={folder}/containerd.toml"]
        self._cluster.spawn(f"{self.name}-containerd", command)


def _listens(address: str, port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((address, port)) == 0


def _is_ready(node: Json) -> bool:
    return any(c["type"] == "Ready" and c["status"] == "True" for c in node["status"].get("conditions", []))
