"""Installs the programs of each Kubernetes version, and builds the images that kubeadm asks for from them."""

import io
import re
import shutil
import subprocess
import tarfile
from pathlib import Path

from .. import go, oci

VERSIONS = ("1.32.3", "1.33.4", "1.34.3")
PROGRAMS = Path(__file__).with_name("programs")
REPOSITORY = "registry.test"
PAUSE = f"{REPOSITORY}/pause:3.10"
#: A kube-apiserver that exits at once.
BAD_IMAGE = f"{REPOSITORY}/kube-apiserver:bad"
#: The etcd tags that kubeadm 1.32.3 and 1.33.4 ask for. Both hold the same program, so its upgrade is a restart.
ETCD_TAGS = ("3.5.16-0", "3.5.21-0")
ETCD = "etcd/usr/bin/etcd"

#: The sandbox image that kubeadm 1.34.3 asks for.
_NEWER_PAUSE = f"{REPOSITORY}/pause:3.10.1"
_COMPONENTS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy")
_PROXY_TOOLS = ("iptables", "iptables-save", "iptables-restore", "conntrack")
_SETTINGS = {"Env": ["PATH=/usr/local/bin:/usr/sbin"]}
#: Some programs need the loader although ldd calls them statically linked.
_LOADER = "/lib64/ld-linux-x86-64.so.2"

#: kubeadm probes etcd at /livez and /readyz, which the 3.4 of Debian 12 and conda-forge lacks. Debian 13 has 3.5.16.
#: Its package is only unpacked, with package lists of its own.
_UNPACK_ETCD = """mkdir -p apt/{lists/partial,cache/archives/partial,none}
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" > apt/sources.list
    own=(-qq -o "Dir::Etc::SourceList=$PWD/apt/sources.list" -o "Dir::Etc::SourceParts=$PWD/apt/none"
         -o "Dir::State::Lists=$PWD/apt/lists" -o "Dir::Cache=$PWD/apt/cache")
    apt-get "${own[@]}" update
    (cd apt && apt-get "${own[@]}" download etcd-server && dpkg -x etcd-server_*.deb ../etcd)
    rm -r apt"""

#: The images are unpacked once, and each node gets hard links to the result.
_UNPACK_IMAGES = """mount -t tmpfs tmpfs /run
    echo 'version = 2
        disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]' > /run/containerd.toml
    containerd --config /run/containerd.toml --root "$PWD/containerd.partial" --log-level error &
    ctr --connect-timeout 60s --namespace k8s.io images import images.tar > /dev/null
    kill $!; wait
    mv containerd.partial containerd; rm images.tar"""


def install(tools: Path, lab: Path) -> None:
    """Fill the folder `lab` with what it still lacks."""
    lab.mkdir(exist_ok=True)
    for version in VERSIONS:
        if not (lab / version / "bin/kubeadm").exists():
            _install_kubernetes(lab / version, version)
    if not (lab / ETCD).exists():
        subprocess.run(["bash", "-ec", _UNPACK_ETCD], cwd=lab, check=True)
    go.build(tools, PROGRAMS, lab)
    if not (lab / "containerd").exists():
        shutil.rmtree(lab / "containerd.partial", ignore_errors=True)
        with oci.Archive.create(lab / "images.tar", go.architecture(tools)) as archive:
            _add_images(archive, lab)
        isolate = ["unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc"]
        subprocess.run([*isolate, "sh", "-ec", _UNPACK_IMAGES], cwd=lab, check=True)


def _install_kubernetes(prefix: Path, version: str) -> None:
    packages = [f"kubernetes-{part}={version}" for part in ("server", "node", "client")]
    channel = ["--override-channels", "--channel=conda-forge"]
    subprocess.run(["micromamba", "create", "--yes", "--quiet", f"--prefix={prefix}", *channel, *packages], check=True)


def _add_images(archive: oci.Archive, lab: Path) -> None:
    etcd = archive.add_layer(_program("etcd", lab / ETCD))
    for tag in ETCD_TAGS:
        archive.add_image(f"{REPOSITORY}/etcd:{tag}", [etcd], _SETTINGS)
    pause = archive.add_layer(_layer({"pause": lab / "pause"}))
    for name in (PAUSE, _NEWER_PAUSE):
        archive.add_image(name, [pause], {"Entrypoint": ["/pause"]})
    archive.add_image(BAD_IMAGE, [archive.add_layer(_program("kube-apiserver", Path("/bin/false")))], _SETTINGS)

    proxy_tools = [Path("/usr/sbin", name) for name in _PROXY_TOOLS]
    proxy_tools += Path("/usr/lib").glob("*/xtables/lib[xi][tp]*.so")
    iptables = archive.add_layer(_layer({str(path): path for path in proxy_tools}))
    for version in VERSIONS:
        for name in _COMPONENTS:
            program = archive.add_layer(_program(name, lab / version / "bin" / name))
            layers = [iptables, program] if name == "kube-proxy" else [program]
            archive.add_image(f"{REPOSITORY}/{name}:v{version}", layers, _SETTINGS)


def _program(name: str, source: Path) -> bytes:
    return _layer({f"usr/local/bin/{name}": source})


def _layer(files: dict[str, Path]) -> bytes:
    """Return a layer with the files and the libraries that they link."""
    linked = subprocess.run(["ldd", *files.values()], capture_output=True, text=True, check=False).stdout
    libraries = {path: Path(path) for path in [_LOADER, *re.findall(r"\s(/lib\S+) \(", linked)]}
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", dereference=True) as layer:
        for name, source in (files | libraries).items():
            layer.add(source, name)
    return buffer.getvalue()
