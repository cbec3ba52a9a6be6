"""Builds the Go programs, and container images from them and from this machine's nginx and sh."""

import io
import re
import subprocess
import tarfile
from pathlib import Path

from .. import go, oci
from ..control_plane import Json

PROGRAMS = Path(__file__).with_name("programs")
ARCHIVE = "images.tar"

PAUSE = "registry.test/pause:1"
API = "registry.test/api:1"
NEXT_API = "registry.test/api:2"
MIGRATE = "registry.test/migrate:1"
LOG_SHIPPER = "registry.test/fluent-bit:3"
DATABASE_PROXIES = ("registry.test/cloud-sql-proxy:2", "registry.test/pgbouncer:1")
#: Has STOPSIGNAL SIGQUIT, so nginx finishes its requests.
NGINX = "registry.test/nginx:1"
#: Has no STOPSIGNAL, so nginx gets SIGTERM and exits at once.
NGINX_SIGTERM = "registry.test/team/nginx:1"

_NATIVE_PROGRAMS = ("/bin/sh", "/bin/sleep", "/usr/sbin/nginx")


def build(tools: Path, folder: Path) -> None:
    """Write the programs `server` and `load` and an OCI archive of all images to `folder`."""
    go.build(tools, PROGRAMS, folder)
    nginx = {"Cmd": ["nginx", "-g", "daemon off;"]}
    images: dict[str, Json] = {NGINX: nginx | {"StopSignal": "SIGQUIT"}, NGINX_SIGTERM: nginx}
    images |= {name: {"Cmd": ["/server"]} for name in (PAUSE, API, NEXT_API, MIGRATE, LOG_SHIPPER, *DATABASE_PROXIES)}
    with oci.Archive.create(folder / ARCHIVE, go.architecture(tools)) as archive:
        layer = archive.add_layer(_layer(folder / "server"))
        for name, settings in images.items():
            archive.add_image(name, [layer], settings | {"Env": ["PATH=/usr/sbin:/bin", "GOMAXPROCS=1"]})


def add_programs(layer: tarfile.TarFile, programs: tuple[str, ...]) -> None:
    """Add programs of this machine with their libraries. The layer must dereference links."""
    libraries = re.findall(r"\s(/\S+) \(", subprocess.check_output(["ldd", *programs], text=True))
    for path in sorted({*programs, *libraries}):
        layer.add(path)


def _layer(server: Path) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", dereference=True) as layer:
        for name in ("tmp", "var/lib/nginx"):
            folder = tarfile.TarInfo(name)
            folder.type, folder.mode = tarfile.DIRTYPE, 0o1777
            layer.addfile(folder)
        add_programs(layer, _NATIVE_PROGRAMS)
        layer.add(server, "server")
        layer.add(PROGRAMS / "nginx.conf", "etc/nginx/nginx.conf")
        oci.add_file(layer, "etc/passwd", b"root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n")
        oci.add_file(layer, "etc/group", b"root:x:0:\nnogroup:x:65534:\n")
    return buffer.getvalue()
