"""Reads and writes files of JSON lines."""

import json
from pathlib import Path

from .control_plane import Json


def read(path: Path) -> list[Json]:
    return [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else []


def write(path: Path, records: list[Json]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    partial = path.with_suffix(".partial")
    partial.write_text("".join(json.dumps(record, separators=(",", ":")) + "\n" for record in records))
    partial.replace(path)
