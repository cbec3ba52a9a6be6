"""Records drains of a registry in the cluster. `cargo test registry_recording` scores the committed recording.

Recording needs root, and takes about ten minutes. Exits 2 if the suite could not run.
"""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

from .. import lines, sandbox
from ..control_plane import ClusterError, Json
from ..model import model_version
from . import images
from .cases import CASES
from .drains import measure

RECORDED = Path(__file__).resolve().parents[1] / "recorded" / "registry"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=".ci/conformance --registry", description=__doc__)
    parser.add_argument("--tools", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--registry", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument(
        "--recording", type=Path, default=RECORDED, metavar="DIR", help="write here (default: the committed recording)"
    )
    return parser.parse_args()


def main() -> int:
    arguments = parse_arguments()
    tools = arguments.tools.resolve()
    sandbox.exit_on_signals()
    try:
        with tempfile.TemporaryDirectory(prefix="rollproof-registry-") as folder:
            images.build(tools, Path(folder))
            results = measure(tools, Path(folder))
        records: list[Json] = [
            case.inputs() | {"model_version": model_version(), "real": real}
            for case, real in zip(CASES, results, strict=True)
        ]
        lines.write(arguments.recording / "drains.jsonl", records)
    except (ClusterError, OSError, subprocess.CalledProcessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    for record in records:
        for name, real in record["real"]["workloads"].items():
            ending = "not Ready" if real["ready_s"] is None else f"Ready after {real['ready_s']} s"
            print(f"{record['name']}/{name}: {ending}, {len(real['failed_pulls'])} failed pulls")
    return 0


if __name__ == "__main__":
    sys.exit(main())
