"""A machine with namespaces and a containerd of its own, like a node of kind."""

import json
import shlex
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from .. import sandbox
from ..control_plane import TIMEOUT_SECONDS, ClusterError, Json
from .install import PAUSE, PROGRAMS

#: Less garbage collection saves CPU time.
ENVIRONMENT = {"PATH": sandbox.PATH, "HOME": "/run", "GOGC": "300"}
_SOCKET = "/run/containerd/containerd.sock"
_CNI_FOLDER = "etc/cni/net.d"
_CONTROLLERS = ("cpu", "cpuacct", "cpuset", "memory", "devices", "freezer", "blkio", "pids", "systemd")
_NAMESPACES = ("--net", "--mount", "--uts", "--ipc", "--pid", "--cgroup")
_POLL_SECONDS = 0.2


def wait(condition: Callable[[], object], what: str, every: float = _POLL_SECONDS) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise ClusterError(f"waited {TIMEOUT_SECONDS} s for {what}")
        time.sleep(every)


def spawn(command: list[str], log: Path) -> subprocess.Popen[bytes]:
    with log.open("w") as output:
        return subprocess.Popen(command, env=ENVIRONMENT, stdout=output, stderr=output)


def joining(cgroup: str) -> list[str]:
    """Create a cgroup, and return a prefix that runs a command in it."""
    parents = sandbox.own_cgroups()
    if len(parents) < len(_CONTROLLERS):
        raise ClusterError(f"this suite needs cgroup v1, with the hierarchies {', '.join(_CONTROLLERS)}")
    sandbox.create_cgroup(cgroup, parents)
    moves = [f"echo $$ > {parent / cgroup}/cgroup.procs" for parent in parents]
    return ["sh", "-ec", "; ".join([*moves, 'exec "$@"']), "sh"]


class Node:
    def __init__(self, name: str, number: int, lab: Path, folder: Path, cgroup: str) -> None:
        """Create the node, with its logs and its images in `folder`."""
        self.name = name
        self.address = f"10.99.0.{10 + number}"
        join = joining(f"{cgroup}/{name}")
        parent = subprocess.Popen([*join, "unshare", *_NAMESPACES, "--fork", "--mount-proc", lab / "pause"]).pid
        wait(lambda: sandbox.shell(f"pgrep -P {parent} -x pause || true"), f"the namespaces of {name}")
        self.pid = int(sandbox.shell(f"pgrep -P {parent}"))
        self.root = Path(f"/proc/{self.pid}/root")
        self._enter = [*join, "nsenter", f"--target={self.pid}", *_NAMESPACES]
        self._offer_ssh()
        sandbox.shell(f"""ip link add {name} type veth peer name eth0 netns {self.pid}
            ip link set {name} master nodes up
            mkdir -p '{folder}/log'; cp -al '{lab}/containerd' '{folder}/containerd'
            find '{folder}/containerd' -name '*.db' -exec cp {{}} {{}}.own ';' -exec mv {{}}.own {{}} ';'""")
        self._prepare(lab, folder)
        self._start_containerd(number, folder)

    def shell(self, script: str) -> str:
        return sandbox.shell(script, *self._enter)

    def install(self, version: str) -> None:
        self.shell(f"apt-get install -y kubeadm={version}-1.1; apt-get install -y kubelet={version}-1.1")

    def registration(self) -> Json:
        flags = [{"name": "node-ip", "value": self.address}, {"name": "housekeeping-interval", "value": "1m"}]
        return {
            "criSocket": f"unix://{_SOCKET}",
            "kubeletExtraArgs": flags,
            # This check needs the kernel's configuration and modules.
            "ignorePreflightErrors": ["SystemVerification"],
            "imagePullPolicy": "Never",
        }

    def kubeadm(self, command: str, *documents: Json) -> None:
        """Run kubeadm with a configuration file that has these documents."""
        texts = [json.dumps({"apiVersion": "kubeadm.k8s.io/v1beta4"} | document) for document in documents]
        (self.root / "run/kubeadm.yaml").write_text("\n---\n".join(texts))
        self.shell(f"HOME=/run GOGC={ENVIRONMENT['GOGC']} kubeadm {command} --config /run/kubeadm.yaml")

    def _offer_ssh(self) -> None:
        """Write the files that the stand-ins for `ssh` and `fault` read."""
        script = Path("/run/nodes", self.name)
        script.parent.mkdir(exist_ok=True)
        script.write_text(f'#!/bin/sh\nunset KUBECONFIG\nexec {shlex.join(self._enter)} "$@"\n')
        script.chmod(0o755)
        script.with_suffix(".pid").write_text(str(self.pid))

    def _prepare(self, lab: Path, folder: Path) -> None:
        self.shell(f"""hostname {self.name}
            mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /var/lib
            mkdir /run/{{bin,packages,versions}} /var/lib/containerd
            cp '{PROGRAMS}'/node/* /run/bin; ln -s /run/packages/kubelet /run/bin
            mount --bind '{lab}' /run/versions
            mount --bind '{folder}/log' /var/log; mount --bind '{folder}/containerd' /var/lib/containerd
            mount -t tmpfs tmpfs /tmp
            for top in etc usr; do
                mkdir -p /run/$top/{{upper,work}}
                mount -t overlay overlay -o lowerdir=/$top,upperdir=/run/$top/upper,workdir=/run/$top/work /$top
            done
            umount -R /sys/fs/cgroup; mount -t tmpfs tmpfs /sys/fs/cgroup
            for name in {" ".join(_CONTROLLERS)}; do
                mkdir /sys/fs/cgroup/$name
                mount -t cgroup -o ${{name/systemd/none,name=systemd}} cgroup /sys/fs/cgroup/$name
            done
            {sandbox.MASK_KERNEL_TUNABLES}
            mount --make-rshared /
            rm -f /etc/resolv.conf /etc/hosts; touch /etc/resolv.conf
            printf '127.0.0.1 localhost\\n{self.address} {self.name}\\n' > /etc/hosts
            mkdir -p /{_CNI_FOLDER} /etc/containerd
            ip link set lo up; ip address add {self.address}/24 dev eth0; ip link set eth0 up
            sysctl -qw net.ipv4.ip_forward=1""")

    def _start_containerd(self, number: int, folder: Path) -> None:
        addresses = {"type": "host-local", "subnet": f"10.244.{number}.0/24"}
        bridge = {"type": "bridge", "isGateway": True, "ipam": addresses}
        network = {"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]}
        (self.root / _CNI_FOLDER / "pods.conflist").write_text(json.dumps(network))
        config = sandbox.containerd_config(_SOCKET, PAUSE, Path("/", _CNI_FOLDER))
        (self.root / "etc/containerd/config.toml").write_text(config)
        spawn([*self._enter, "containerd"], folder / "log/containerd.log")
        wait(Path(f"{self.root}{_SOCKET}").exists, f"containerd on {self.name}")
