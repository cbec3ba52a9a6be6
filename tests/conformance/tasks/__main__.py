"""Records drains of Jobs and workers with real kubelets. `cargo test task_recording` scores the committed recording.

Recording needs root and an idle machine, and takes about three minutes. Exits 2 if the suite could not run.
"""

import argparse
import io
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from .. import go, lines, oci, sandbox
from ..control_plane import ClusterError, Json
from ..model import model_version
from ..traffic.images import ARCHIVE, PAUSE
from .cases import CASES, IMAGE, Case
from .drains import measure

RECORDED = Path(__file__).resolve().parents[1] / "recorded" / "tasks"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=".ci/conformance --tasks", description=__doc__)
    parser.add_argument("--tools", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--tasks", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument(
        "--recording", type=Path, default=RECORDED, metavar="DIR", help="write here (default: the committed recording)"
    )
    return parser.parse_args()


def build_images(tools: Path, folder: Path) -> None:
    go.build(tools, Path(__file__).with_name("programs"), folder)
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as files:
        files.add(folder / "task", "task")
    with oci.Archive.create(folder / ARCHIVE, go.architecture(tools)) as archive:
        layer = archive.add_layer(buffer.getvalue())
        for name in (PAUSE, IMAGE):
            archive.add_image(name, [layer], {"Cmd": ["/task"], "Env": ["GOMAXPROCS=1"]})


def record(case: Case, real: Json) -> Json:
    return {
        "name": case.name,
        "model_version": model_version(),
        "manifests": case.manifests(),
        "facts": case.facts(),
        "set": case.overrides(),
        "runbook": case.runbook(),
        "real": real,
    }


def main() -> int:
    arguments = parse_arguments()
    tools = arguments.tools.resolve()
    sandbox.exit_on_signals()
    try:
        with tempfile.TemporaryDirectory(prefix="rollproof-tasks-") as folder:
            build_images(tools, Path(folder))
            results = measure(tools, Path(folder))
        lines.write(arguments.recording / "drains.jsonl", list(map(record, CASES, results)))
    except (ClusterError, OSError, subprocess.CalledProcessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    for case, real in zip(CASES, results, strict=True):
        ending = "drained" if real["drained"] else "timed out"
        print(f"{case.name}: {ending} after {real['drain_s']} s, {real['killed']} killed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
