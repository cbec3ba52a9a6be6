"""Builds the images of all cases, for the nodes that have them at first and for the registries."""

import io
import json
import tarfile
from pathlib import Path

from .. import go, oci
from ..control_plane import Json
from ..traffic.cluster import WORKERS
from ..traffic.images import ARCHIVE, PAUSE, PROGRAMS, add_programs
from .cases import CASES, PORT, STORAGE

#: The subfolder with the registries' data.
DATA = "storage"
_REGISTRY = "/usr/bin/docker-registry"
_CONFIGURATION = {
    "version": "0.1",
    "http": {"addr": f":{PORT}"},
    "storage": {"filesystem": {"rootdirectory": STORAGE}, "maintenance": {"readonly": {"enabled": True}}},
}
_REGISTRY_SETTINGS = {"Cmd": [_REGISTRY, "serve", "/config.yml"], "Env": ["GOMAXPROCS=1"]}
_WEB_SETTINGS = {"Cmd": ["/server"], "Env": [f"PORT={PORT}", "GOMAXPROCS=1"]}


def build(tools: Path, folder: Path) -> None:
    """Write the archive for all nodes, a further one named after each node, and the registries' data."""
    go.build(tools, PROGRAMS, folder)
    programs = _programs(folder / "server")
    served: dict[str, Json] = {}
    for case in CASES:
        served[case.image(case.registry)] = _REGISTRY_SETTINGS
        served[case.image(case.web)] = _WEB_SETTINGS
    images = served | {PAUSE: {"Cmd": ["/server"]}}

    cached = [case.image(workload) for case in CASES for workload in case.workloads if workload.cached]
    archives = {"served.tar": list(served), ARCHIVE: [PAUSE, *cached]}
    # The first pod of a registry cannot pull its image, whereas that of `web` does.
    for node in WORKERS:
        archives[f"{node}.tar"] = [PAUSE, *(case.image(case.registry) for case in CASES if case.registry.node == node)]
    for file, names in archives.items():
        with oci.Archive.create(folder / file, go.architecture(tools)) as archive:
            layer = archive.add_layer(programs)
            for name in names:
                # The label gives each image its own configuration, which a node has to download.
                archive.add_image(name, [layer], images[name] | {"Labels": {"name": name}})
    _store(folder / "served.tar", folder / DATA / "docker/registry/v2")


def _programs(server: Path) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", dereference=True) as layer:
        add_programs(layer, (_REGISTRY,))
        layer.add(server, "server")
        oci.add_file(layer, "config.yml", json.dumps(_CONFIGURATION).encode())
    return buffer.getvalue()


def _store(archive: Path, root: Path) -> None:
    """Write the images as a push would. Source: distribution, registry/storage/paths.go."""
    with tarfile.open(archive) as files:
        contents = {Path(file.name).name: data.read() for file in files if (data := files.extractfile(file))}
    for image in json.loads(contents["index.json"])["manifests"]:
        _, path = image["annotations"][oci.NAME].split("/", 1)
        name, tag = path.split(":")
        repository = root / "repositories" / name
        manifest = json.loads(contents[image["digest"].removeprefix("sha256:")])
        _write(repository / f"_manifests/tags/{tag}/current/link", image["digest"].encode())
        for blob in (image, manifest["config"], *manifest["layers"]):
            digest = blob["digest"].removeprefix("sha256:")
            links = "_manifests/revisions" if blob is image else "_layers"
            _write(repository / f"{links}/sha256/{digest}/link", blob["digest"].encode())
            _write(root / f"blobs/sha256/{digest[:2]}/{digest}/data", contents[digest])


def _write(path: Path, content: bytes) -> None:
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
