"""Stores one JSON line per row, and each case's manifests once. ../README.md describes the fields."""

import hashlib
import json
from dataclasses import asdict
from pathlib import Path

from .. import lines
from ..control_plane import Json
from ..objects import name_of
from . import inputs
from .case import Case, Client

ROWS = "rows.jsonl"
PATCHED = "patched.jsonl"
_MANIFESTS = "manifests.jsonl"


class Recording:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._manifests = {entry["id"]: entry["objects"] for entry in lines.read(folder / _MANIFESTS)}

    def read(self, file: str) -> list[Json]:
        return lines.read(self.folder / file)

    def objects(self, row: Json, view: str) -> list[Json]:
        """Return the manifests of the row's `plain` or `informed` input."""
        manifests = self._manifests[row["manifests"]]
        return [manifests[index] for index in row[view]["objects"]]

    def add_upgrade(self, file: str, measured: list[tuple[Case, Client, Json]]) -> None:
        """Append the rows of one upgrade. Earlier upgrades of the same cases stay."""
        rows = self.read(file)
        upgrade = 1 + max((row["upgrade"] for row in rows), default=0)
        for case, client, result in measured:
            objects = inputs.manifests(case)
            digest = hashlib.sha256(json.dumps(objects, sort_keys=True).encode()).hexdigest()[:8]
            self._manifests[digest] = objects
            rows.append({"upgrade": upgrade, "manifests": digest} | _row(case, client, result))
        entries = [{"id": digest, "objects": objects} for digest, objects in self._manifests.items()]
        lines.write(self.folder / _MANIFESTS, entries)
        lines.write(self.folder / file, rows)


def _row(case: Case, client: Client, result: Json) -> Json:
    row: Json = {"case": case.name, **asdict(client)}
    row["about"] = "; ".join(case.about[name] for name in client.path if name in case.about)
    if case.patch:
        row["patch"] = case.patch
        row["fixed"] = [name for name in client.path if name in case.fixed]
    row |= result
    # Assumptions are tested only if nothing is refuted, so this input has only what the requests pass.
    row["plain"] = {"objects": _indices(case, client, client.path), "set": [inputs.DRAIN]}
    # The backends of one Traefik share its limit on updates.
    names = list(case.facts) if client.route == "ingress" else client.path
    facts, overrides = inputs.truth(case, [client], names)
    overrides += inputs.pace(result["drains"], row.pop("pods"))
    row["informed"] = {"objects": _indices(case, client, names), "facts": facts, "set": overrides}
    return row


def _indices(case: Case, client: Client, names: list[str]) -> list[int]:
    """Return the positions of these workloads' objects. With an Ingress, rollproof sends all requests through it."""
    return [
        index
        for index, obj in enumerate(inputs.manifests(case))
        if name_of(obj) in (*names, inputs.WRITER) and (client.route == "ingress" or obj["kind"] != "Ingress")
    ]
