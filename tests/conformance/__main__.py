"""Drains random clusters on a real Kubernetes control plane, and compares the outcomes with rollproof's.

Also checks `--context`, `--render`, `--patch`, `--runbook`, Pod Security and validation against the real programs,
except with --record-only or --score-only.
Exits 0 if rollproof passes, 1 if it does not or a cluster could not be recorded, and 2 if the suite could not run.
"""

import argparse
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from .control_plane import ClusterError
from .recording import Recording, record
from .scoring import score

ROOT = Path(__file__).resolve().parents[2]
DEFAULT_SEEDS = [*range(1, 13), *range(2000, 2004)]
#: The modules that check one feature each.
CHECKS = ("context", "patches", "pod_security", "releases", "runbooks", "validation")


def seed_list(text: str) -> list[int]:
    seeds: list[int] = []
    for part in text.split(","):
        first, _, last = part.partition("-")
        if int(first) > int(last or first):
            raise argparse.ArgumentTypeError(f"the range {part} is empty")
        seeds += range(int(first), int(last or first) + 1)
    return sorted(set(seeds))


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=".ci/conformance", description=__doc__)
    parser.add_argument("--tools", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument(
        "--seeds", type=seed_list, help="the clusters to generate, such as 7,20-29 (default: 1-12,2000-2003)"
    )
    parser.add_argument("--binary", type=Path, help="the rollproof binary (default: build it with cargo)")
    parser.add_argument("--recording", type=Path, metavar="DIR", help="keep recordings here, and reuse those it has")
    parser.add_argument("--rolls", type=int, default=1, metavar="N", help="roll each stable cluster at least N times")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--record-only", action="store_true", help="do not run rollproof")
    mode.add_argument("--score-only", action="store_true", help="start no control plane (default seeds: all recorded)")
    mode.add_argument("--only", choices=CHECKS, help="run only this check, and drain no random clusters")
    arguments = parser.parse_args()
    if (arguments.record_only or arguments.score_only) and not arguments.recording:
        parser.error("--record-only and --score-only need --recording DIR")
    if arguments.binary and not arguments.binary.is_file():
        parser.error(f"--binary: {arguments.binary} is not a file")
    return arguments


def build_binary() -> Path:
    subprocess.run(["cargo", "build", "--locked"], cwd=ROOT, check=True)
    return ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "debug" / "rollproof"


def check_module(name: str, tools: Path, binary: Path) -> bool:
    command = [sys.executable, "-m", f"conformance.{name}", "--tools", str(tools), "--rollproof", str(binary)]
    return subprocess.run(command, check=False).returncode == 0


def run(arguments: argparse.Namespace, recording: Recording) -> bool:
    if arguments.record_only:
        return record(arguments.tools, recording, arguments.seeds or DEFAULT_SEEDS, arguments.rolls)
    binary = (arguments.binary or build_binary()).resolve()
    if arguments.only:
        return check_module(arguments.only, arguments.tools, binary)
    seeds = arguments.seeds or (sorted(recording.cases()) if arguments.score_only else DEFAULT_SEEDS)
    failed_checks: list[str] = []
    if not arguments.score_only:
        failed_checks = [name for name in CHECKS if not check_module(name, arguments.tools, binary)]
        record(arguments.tools, recording, seeds, arguments.rolls)
    cases = recording.cases()
    passed = score(binary, recording, [cases[seed] for seed in seeds if seed in cases])
    if missing := [seed for seed in seeds if seed not in cases]:
        print("Seeds without a recording:", *missing)
    for name in failed_checks:
        print(f"The checks in {name}.py failed; see above.")
    return passed and not failed_checks and not missing


def main() -> int:
    arguments = parse_arguments()
    # Unwind on SIGTERM, so that the control plane is stopped.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    try:
        with tempfile.TemporaryDirectory(prefix="rollproof-recording-") as scratch:
            return 0 if run(arguments, Recording(arguments.recording or Path(scratch))) else 1
    except (ClusterError, OSError, subprocess.CalledProcessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
