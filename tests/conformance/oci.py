"""Writes container images as an OCI archive, which `ctr images import` reads."""

import hashlib
import io
import json
import tarfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .control_plane import Json

#: The annotation with the name of an image.
NAME = "io.containerd.image.name"
_MEDIA_TYPE = "application/vnd.oci.image."


class Archive:
    """An archive that is being written. Create it with `create`."""

    def __init__(self, file: tarfile.TarFile, architecture: str) -> None:
        self._file = file
        self._architecture = architecture
        self._index: list[Json] = []

    @classmethod
    @contextmanager
    def create(cls, path: Path, architecture: str) -> Iterator["Archive"]:
        with tarfile.open(path, "w") as file:
            archive = cls(file, architecture)
            yield archive
            add_file(file, "oci-layout", b'{"imageLayoutVersion": "1.0.0"}')
            add_file(file, "index.json", json.dumps({"schemaVersion": 2, "manifests": archive._index}).encode())

    def add_layer(self, content: bytes) -> Json:
        """Add an uncompressed tar file, and return its descriptor."""
        return self._add_blob("layer.v1.tar", content)

    def add_image(self, name: str, layers: list[Json], settings: Json) -> None:
        config = {
            "architecture": self._architecture,
            "os": "linux",
            "config": settings,
            "rootfs": {"type": "layers", "diff_ids": [layer["digest"] for layer in layers]},
        }
        described = self._add_blob("config.v1+json", json.dumps(config).encode())
        manifest = {"schemaVersion": 2, "config": described, "layers": layers}
        entry = self._add_blob("manifest.v1+json", json.dumps(manifest).encode())
        self._index.append(entry | {"annotations": {NAME: name}})

    def _add_blob(self, kind: str, content: bytes) -> Json:
        digest = hashlib.sha256(content).hexdigest()
        add_file(self._file, f"blobs/sha256/{digest}", content)
        return {"mediaType": _MEDIA_TYPE + kind, "digest": f"sha256:{digest}", "size": len(content)}


def add_file(archive: tarfile.TarFile, name: str, content: bytes) -> None:
    info = tarfile.TarInfo(name)
    info.size = len(content)
    archive.addfile(info, io.BytesIO(content))
