"""Builds the Go programs of a suite."""

import os
import subprocess
from pathlib import Path


def build(tools: Path, module: Path, folder: Path) -> None:
    """Write each program of `module` to `folder`, statically linked."""
    environment = os.environ | {"CGO_ENABLED": "0", "GOTOOLCHAIN": "local"}
    command = [str(tools / "go"), "build", "-buildvcs=false", "-o", str(folder), "./..."]
    subprocess.run(command, cwd=module, env=environment, check=True)


def architecture(tools: Path) -> str:
    return subprocess.check_output([tools / "go", "env", "GOARCH"], text=True).strip()
