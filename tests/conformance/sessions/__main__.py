"""Records shell sessions with the real kubectl and control plane, and compares `rollproof shell` with them.

With --spreading, it compares where the real scheduler puts the pods of rollouts.
Exits 0 if rollproof passes, 1 if it does not, and 2 if the suite could not run.
"""

import argparse
import subprocess
import sys
from pathlib import Path

from .. import sandbox
from ..__main__ import build_binary, seed_list
from ..control_plane import ClusterError, Json
from . import recording, scoring, spreading
from .terminal import Terminal

RECORDED = Path(__file__).resolve().parents[1] / "recorded" / "sessions"
DEVELOPMENT_SEEDS = "1-40"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=".ci/conformance --sessions", description=__doc__)
    parser.add_argument("--tools", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--sessions", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--spreading", action="store_true", help="record or score rollouts instead of sessions")
    parser.add_argument("--seeds", type=seed_list, help=f"the sessions, such as 7,20-29 (default: {DEVELOPMENT_SEEDS})")
    parser.add_argument("--binary", type=Path, help="the rollproof binary (default: build it with cargo)")
    parser.add_argument("--recording", type=Path, metavar="FILE", help="the file to replace, or to score")
    parser.add_argument("--counts-only", action="store_true", help="print no commands, so that they stay held out")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--record-only", action="store_true", help="do not run rollproof")
    mode.add_argument("--score-only", action="store_true", help="score a recording (default: all of the committed one)")
    arguments = parser.parse_args()
    if arguments.record_only and not arguments.recording:
        parser.error("--record-only needs --recording FILE")
    if arguments.binary and not arguments.binary.is_file():
        parser.error(f"--binary: {arguments.binary} is not a file")
    return arguments


def record(arguments: argparse.Namespace) -> list[Json]:
    seeds = arguments.seeds or seed_list(DEVELOPMENT_SEEDS)
    if arguments.spreading:
        return recording.record_all(lambda: spreading.start(arguments.tools), spreading.record, seeds)
    return recording.record_all(lambda: Terminal.start(arguments.tools), recording.record_session, seeds)


def run(arguments: argparse.Namespace) -> bool:
    if arguments.score_only:
        name = "spreading.jsonl.gz" if arguments.spreading else "sessions.jsonl.gz"
        sessions = recording.read(arguments.recording or RECORDED / name)
        if arguments.seeds:
            sessions = [session for session in sessions if session["seed"] in arguments.seeds]
    else:
        sessions = record(arguments)
        if arguments.recording:
            recording.write(arguments.recording, sessions)
    if arguments.record_only:
        return True
    binary = arguments.binary or build_binary()
    score = spreading.score if arguments.spreading else scoring.score
    return score(binary.resolve(), sessions, details=not arguments.counts_only)


def main() -> int:
    arguments = parse_arguments()
    sandbox.exit_on_signals()
    try:
        return 0 if run(arguments) else 1
    except (ClusterError, OSError, subprocess.SubprocessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
