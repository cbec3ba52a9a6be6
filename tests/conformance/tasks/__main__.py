"""Records drains of Jobs and workers with real kubelets. `cargo test task_recording` scores the committed recording.

Recording needs root and an idle machine, and takes about five minutes. Exits 2 if the suite could not run.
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
from ..traffic.images import ARCHIVE, PAUSE, add_programs
from .cases import IMAGE, SUITES, Case
from .drains import measure

RECORDED = Path(__file__).resolve().parents[1] / "recorded" / "tasks"
_NATIVE_PROGRAMS = ("/bin/sh", "/bin/bash", "/bin/cat", "/bin/sleep")


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=".ci/conformance --tasks", description=__doc__)
    parser.add_argument("--tools", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--tasks", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument(
        "--recording", type=Path, default=RECORDED, metavar="DIR", help="write here (default: the committed recording)"
    )
    parser.add_argument("--only", choices=SUITES, help="record only this file")
    return parser.parse_args()


def build_images(tools: Path, folder: Path) -> None:
    go.build(tools, Path(__file__).with_name("programs"), folder)
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", dereference=True) as files:
        add_programs(files, _NATIVE_PROGRAMS)
        files.add(folder / "task", "task")
    with oci.Archive.create(folder / ARCHIVE, go.architecture(tools)) as archive:
        layer = archive.add_layer(buffer.getvalue())
        for name in (PAUSE, IMAGE):
            archive.add_image(name, [layer], {"Cmd": ["/task"], "Env": ["PATH=/bin", "GOMAXPROCS=1"]})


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


def record_suite(tools: Path, built: Path, suite: str, recording: Path) -> None:
    cases = SUITES[suite]
    results = measure(tools, built, suite)
    lines.write(recording / f"{suite}.jsonl", list(map(record, cases, results)))
    for case, real in zip(cases, results, strict=True):
        ending = "drained" if real["drained"] else "timed out"
        print(f"{case.name}: {ending} after {real['drain_s']} s, {real['killed']} killed")


def main() -> int:
    arguments = parse_arguments()
    tools = arguments.tools.resolve()
    sandbox.exit_on_signals()
    try:
        for suite in [arguments.only] if arguments.only else SUITES:
            with tempfile.TemporaryDirectory(prefix="rollproof-tasks-") as folder:
                build_images(tools, Path(folder))
                record_suite(tools, Path(folder), suite, arguments.recording)
    except (ClusterError, OSError, subprocess.CalledProcessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
