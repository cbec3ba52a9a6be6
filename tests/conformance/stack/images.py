"""Builds the servers and the images. An image is almost empty, because its programs are mounted from the host."""

import hashlib
import io
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

from .. import go, oci
from ..control_plane import Json
from ..traffic import images

API = images.API
WEB = "registry.test/web:1"
NGINX = "registry.test/nginx:1.22"
TRAEFIK = "registry.test/traefik:v3.7.1"
REDIS = "registry.test/redis:7.0"
SENTINEL = "registry.test/redis-sentinel:7.0"
ETCD = "registry.test/etcd:v3.4.16"

_SOURCES = Path(__file__).with_name("apps")
#: The version of Debian 12's python3, which the pods run.
_PYTHON = "3.11"
_TOMCAT = "/usr/share/java/tomcat10-embed-core.jar"


def apps(tools: Path) -> Path:
    """Return the folder that pods mount as /app. It is kept beside the tools, under a digest of its sources."""
    digest = hashlib.sha256()
    for source in _sources():
        digest.update(source.read_bytes())
    return tools.parent / f"stack-apps-{digest.hexdigest()[:8]}"


def build(tools: Path, built: Path) -> None:
    """Install the servers unless they are there, and write the client and an OCI archive of all images to `built`."""
    if not apps(tools).exists():
        _install_apps(tools)
    go.build(tools, images.PROGRAMS, built)
    # Debian reaches java through a link in /etc, which pods do not mount.
    java = Path("/usr/bin/java").resolve()
    environment = [
        f"PATH=/app/bin:/app/python/bin:{java.parent}:/usr/sbin:/usr/bin",
        "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx128m",
        "PYTHONPATH=/app/python",
        "HOME=/tmp",
        "GOMAXPROCS=1",
        "GOGC=400",
        "NODE_ENV=production",
        "NPM_CONFIG_UPDATE_NOTIFIER=false",
    ]
    settings: dict[str, Json] = {
        images.PAUSE: {"Cmd": ["/server"]},
        API: {"Cmd": ["/server"], "Env": [*environment, "PORT=8080", "LATENCY=50ms"]},
        WEB: {},
        NGINX: {"Cmd": ["nginx", "-c", "/app/nginx.conf", "-g", "daemon off;"], "StopSignal": "SIGQUIT"},
        TRAEFIK: {"Entrypoint": ["traefik"]},
        REDIS: {},
        SENTINEL: {},
        ETCD: {},
    }
    with oci.Archive.create(built / images.ARCHIVE, go.architecture(tools)) as archive:
        layer = archive.add_layer(_layer(built / "server"))
        for name, own in settings.items():
            archive.add_image(name, [layer], {"Env": environment, "WorkingDir": "/app"} | own)


def _sources() -> list[Path]:
    return sorted(path for path in _SOURCES.iterdir() if path.is_file())


def _install_apps(tools: Path) -> None:
    folder = apps(tools).with_suffix(".partial")
    shutil.rmtree(folder, ignore_errors=True)
    (folder / "bin").mkdir(parents=True)
    for source in _sources():
        shutil.copy(source, folder)
    for program in ("traefik", "etcd"):
        shutil.copy(tools / program, folder / "bin")

    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--target=python", "--requirement=requirements.txt"]
    subprocess.run([*pip, f"--python-version={_PYTHON}", "--only-binary=:all:"], cwd=folder, check=True)
    for program in ("gunicorn", "uvicorn"):
        script = folder / "python" / "bin" / program
        _, code = script.read_text().split("\n", 1)
        script.write_text(f"#!/usr/bin/python3\n{code}")

    subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--silent"], cwd=folder, check=True)
    subprocess.run(["javac", "-proc:none", "-cp", _TOMCAT, "-d", "classes", "Main.java"], cwd=folder, check=True)
    jar = ["jar", "--create", "--file=app.jar", "--manifest=manifest.txt", "-C", "classes", "."]
    subprocess.run(jar, cwd=folder, check=True)
    folder.rename(apps(tools))


def _layer(server: Path) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as layer:
        for name in ("tmp", "app", "var/lib/nginx"):
            folder = tarfile.TarInfo(name)
            folder.type = tarfile.DIRTYPE
            folder.mode = 0o1777
            layer.addfile(folder)
        for link in ("/bin", "/lib", "/lib64"):
            if Path(link).is_symlink():
                layer.add(link)
        layer.add(server, "server")
        oci.add_file(layer, "etc/passwd", b"root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n")
        oci.add_file(layer, "etc/group", b"root:x:0:\nnogroup:x:65534:\n")
        oci.add_file(layer, "etc/nsswitch.conf", b"hosts: files\n")
    return buffer.getvalue()
