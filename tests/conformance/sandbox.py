"""Runs a command in new PID, mount and network namespaces, so that nothing it starts can outlive it.

The namespaces have no names, so they cannot collide with others. The kernel removes them with all their processes,
mounts and interfaces. Only cgroups need cleaning up.
"""

import secrets
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from .control_plane import TIMEOUT_SECONDS, ClusterError

#: The shell stays PID 1, and reaps containerd's detached shims. It dies with `unshare`, which dies with this process.
_ISOLATE = [
    *("setpriv", "--pdeathsig=KILL", "unshare", "--pid", "--net", "--mount", "--mount-proc", "--kill-child"),
    *("sh", "-c", '"$@"; exit', "sh"),
]
_POLL_SECONDS = 0.1
#: Twenty times the default in cgroup v1 and v2, so that running pods answer promptly while others start. Estimate.
_CPU_WEIGHTS = {"cpu.shares": 20480, "cpu.weight": 2000}
#: A kubelet sets these for the whole machine. Source: kubernetes pkg/kubelet/cm/container_manager_linux.go,
#: setupKernelTunables.
_KERNEL_TUNABLES = """vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys
    kernel/keys/root_maxbytes"""
#: Shell code that gives a node's mount namespace plain files in place of the kernel settings that a kubelet changes.
MASK_KERNEL_TUNABLES = f"""for key in {" ".join(_KERNEL_TUNABLES.split())}; do
    copy=$(mktemp -p /run); cat /proc/sys/$key > $copy; mount --bind $copy /proc/sys/$key
done"""
#: The PATH in a sandbox. Its /run is private, so /run/bin can hold stand-ins for programs.
PATH = "/run/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#: On a node, containerd reads `HOST/hosts.toml` in this folder at each pull, if that exists.
REGISTRY_HOSTS = "/run/registries"


def run(command: list[str], stdin: str, parents: list[Path]) -> str:
    """Return the output of `command`. The name of a new cgroup in each of `parents` is appended to its arguments."""
    with _cgroup(parents) as cgroup:
        isolated = [*_ISOLATE, *command, cgroup]
        result = subprocess.run(
            isolated, input=stdin, stdout=subprocess.PIPE, text=True, start_new_session=True, check=False
        )
    if result.returncode:
        raise ClusterError("the test cluster failed; see above")
    return result.stdout


def shell(script: str, *prefix: str) -> str:
    """Return the output of `script`. `prefix` is a command that runs it elsewhere, such as `nsenter`."""
    command = [*prefix, "bash", "-ec", script]
    result = subprocess.run(command, env={"PATH": PATH}, capture_output=True, text=True, check=False)
    if result.returncode:
        raise ClusterError(f"{result.stderr.strip()}\nin: {script}")
    return result.stdout


def exit_on_signals() -> None:
    """Unwind on a signal, so that the cgroups and files are removed."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: sys.exit(128 + received))


def containerd_config(socket: str, pause_image: str, cni_folder: Path) -> str:
    return f"""version = 2
        disabled_plugins = ["io.containerd.internal.v1.opt"]
        grpc.address = "{socket}"
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "{pause_image}"
        disable_apparmor = true
        restrict_oom_score_adj = true
        registry.config_path = "{REGISTRY_HOSTS}"
        cni = {{ bin_dir = "/usr/lib/cni", conf_dir = "{cni_folder}" }}
        [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
        runtime_type = "io.containerd.runc.v2"
        options.BinaryName = "crun"  # takes less CPU time than runc
        """


def create_cgroup(name: str, parents: list[Path]) -> None:
    for parent in parents:
        folder = parent / name
        folder.mkdir()
        # In cgroup v1, a new cpuset is unusable until it has CPUs and memory nodes.
        for setting in ("cpuset.cpus", "cpuset.mems"):
            if (parent / setting).exists():
                (folder / setting).write_text((folder.parent / setting).read_text())


def root_cgroups() -> list[Path]:
    """Return the root of each hierarchy."""
    mounts = map(str.split, Path("/proc/self/mounts").read_text().splitlines())
    return [Path(folder) for _, folder, kind, *_ in mounts if kind in ("cgroup", "cgroup2")]


def own_cgroups() -> list[Path]:
    """Return this process's cgroup in each hierarchy of cgroup v1."""
    lines = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    return [Path("/sys/fs/cgroup", name.removeprefix("name="), path[1:]) for _, name, path in lines if name]


@contextmanager
def _cgroup(parents: list[Path]) -> Iterator[str]:
    name = f"rollproof-sandbox-{secrets.token_hex(4)}"
    try:
        create_cgroup(name, parents)
        for parent in parents:
            for setting, weight in _CPU_WEIGHTS.items():
                if (parent / name / setting).exists():
                    (parent / name / setting).write_text(str(weight))
        yield name
    finally:
        # A second Ctrl-C must not interrupt the removal.
        blocked = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT, signal.SIGTERM, signal.SIGHUP})
        try:
            _remove([parent / name for parent in parents])
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, blocked)


def _remove(cgroups: list[Path]) -> None:
    """Remove the cgroups and their descendants, as the killed processes leave them."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while cgroups := [cgroup for cgroup in cgroups if cgroup.exists()]:
        if time.monotonic() > deadline:
            raise ClusterError(f"{cgroups[0]} still has processes; end them, and remove it with rmdir")
        for folder in sorted((folder for cgroup in cgroups for folder in cgroup.glob("**/")), reverse=True):
            with suppress(OSError):
                # In cgroup v1, a process that the runtime had frozen does not die until it is thawed.
                if (folder / "freezer.state").exists():
                    (folder / "freezer.state").write_text("THAWED")
                folder.rmdir()
        time.sleep(_POLL_SECONDS)
