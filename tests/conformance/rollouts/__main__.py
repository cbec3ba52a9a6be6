"""Records rollouts under load with real kubelets. `cargo test-slow rollout_recording` scores the committed recording.

Recording needs root and an idle machine, and takes about three minutes. Exits 2 if the suite could not run.
"""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

from .. import lines, sandbox
from ..control_plane import ClusterError, Json
from ..model import model_version
from ..traffic import images
from .cases import CASES, Case
from .measure import measure

RECORDED = Path(__file__).resolve().parents[1] / "recorded" / "rollouts"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=".ci/conformance --rollouts", description=__doc__)
    parser.add_argument("--tools", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--rollouts", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument(
        "--recording", type=Path, default=RECORDED, metavar="DIR", help="write here (default: the committed recording)"
    )
    return parser.parse_args()


def record(case: Case, real: Json) -> Json:
    return case.inputs() | {"model_version": model_version(), "real": real}


def main() -> int:
    arguments = parse_arguments()
    tools = arguments.tools.resolve()
    sandbox.exit_on_signals()
    try:
        with tempfile.TemporaryDirectory(prefix="rollproof-rollouts-") as folder:
            images.build(tools, Path(folder))
            results = measure(tools, Path(folder))
        lines.write(arguments.recording / "rollouts.jsonl", list(map(record, CASES, results)))
    except (ClusterError, OSError, subprocess.CalledProcessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    for case, real in zip(CASES, results, strict=True):
        print(f"{case.name}: rolled out in {real['rollout_s']} s, {real['lost']} of {real['sent']} requests lost")
    return 0


if __name__ == "__main__":
    sys.exit(main())
