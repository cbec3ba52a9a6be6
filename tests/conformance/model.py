"""Reads the model version, which each new record stores."""

import re
from pathlib import Path

from .control_plane import ClusterError

_SOURCE = Path(__file__).resolve().parents[2] / "src" / "sim" / "mod.rs"


def model_version() -> int:
    """Return `MODEL_VERSION` of this checkout. It comes from the source, because `--record-only` builds no binary."""
    declaration = re.search(r'const MODEL_VERSION: &str = "(\d+)"', _SOURCE.read_text())
    if not declaration:
        raise ClusterError(f"{_SOURCE} does not declare MODEL_VERSION")
    return int(declaration[1])
