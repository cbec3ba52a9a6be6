"""Records cut-overs with real programs on loopback. `cargo test cutover_recording` scores the committed recording.

Recording needs an idle machine, and takes about three minutes. Exits 2 if the suite could not run.
"""

import argparse
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .. import go, lines, sandbox
from ..control_plane import ClusterError, Json
from ..model import model_version
from .cases import CASES
from .lab import Lab

RECORDED = Path(__file__).resolve().parents[1] / "recorded" / "cutover"
#: Two cores serve this many cut-overs at once, and are still mostly idle.
AT_ONCE = 5


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=".ci/conformance --cutover", description=__doc__)
    parser.add_argument("--tools", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--cutover", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument(
        "--recording", type=Path, default=RECORDED, metavar="DIR", help="write here (default: the committed recording)"
    )
    return parser.parse_args()


def record(number: int, scratch: Path) -> Json:
    case = CASES[number]
    folder = scratch / str(number)
    folder.mkdir()
    real = Lab(number, case, folder, scratch / "clients").record()
    print(f"{case.describe()}: {sum(kind['lost'] for kind in real.values())} lost", flush=True)
    return {"about": case.describe(), "model_version": model_version(), "scenario": case.scenario(), "real": real}


def main() -> int:
    arguments = parse_arguments()
    sandbox.exit_on_signals()
    try:
        with tempfile.TemporaryDirectory(prefix="rollproof-cutover-") as name, ThreadPoolExecutor(AT_ONCE) as pool:
            scratch = Path(name)
            go.build(arguments.tools.resolve(), Path(__file__).parent / "programs", scratch)
            records = list(pool.map(lambda number: record(number, scratch), range(len(CASES))))
        lines.write(arguments.recording / "cutovers.jsonl", records)
    except (ClusterError, OSError, subprocess.CalledProcessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
