"""Upgrades real kubelets behind HAProxy and Traefik, and compares each client's lost requests with rollproof's verdict.

Recording needs root and an idle machine.
Exits 0 if rollproof passes, 1 if it does not or a measurement was discarded, and 2 if the suite could not run.
"""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

from .. import sandbox
from ..__main__ import build_binary, seed_list
from ..control_plane import ClusterError, Json
from ..model import model_version
from ..traffic.__main__ import MIN_IDLE_SHARE, positive
from . import images, upgrade
from .case import Case
from .generator import generate
from .patches import patched_upgrades
from .recording import PATCHED, ROWS, Recording
from .scoring import score, score_patched

RECORDED = Path(__file__).resolve().parents[1] / "recorded" / "stack"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=".ci/conformance --traffic --stack", description=__doc__)
    add = parser.add_argument
    add("--tools", type=Path, required=True, help=argparse.SUPPRESS)
    add("--traffic", "--stack", action="store_true", help=argparse.SUPPRESS)
    add("--seeds", type=seed_list, help="one upgrade for each, such as 7,20-22 (default: 1; none with --patched)")
    add("--held-out", action="store_true", help="mark the rows as recorded after this model version was complete")
    add("--patched", type=positive, metavar="N", help="also upgrade N workloads with the fixes of `advise --facts`")
    add("--patched-from", type=positive, default=1, metavar="SEED", help="the first seed to patch (default: 1)")
    add("--binary", type=Path, help="the rollproof binary (default: build it with cargo)")
    add("--recording", type=Path, metavar="DIR", help="add to the recording here; a repeated seed adds further rows")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--record-only", action="store_true", help="do not score")
    mode.add_argument("--score-only", action="store_true", help="start no cluster (default: the committed recording)")
    arguments = parser.parse_args()
    if arguments.record_only and not arguments.recording:
        parser.error("--record-only needs --recording DIR")
    if arguments.score_only and (arguments.patched or arguments.held_out):
        parser.error("--patched and --held-out record, so they cannot be used with --score-only")
    if arguments.binary and not arguments.binary.is_file():
        parser.error(f"--binary: {arguments.binary} is not a file")
    return arguments


def save(recording: Recording, file: str, cases: list[Case], results: list[Json], labels: Json) -> bool:
    """Add the rows of one upgrade, except those that the machine distorted. Return whether all were kept."""
    idle = results[0]["idle"]
    losing = sum(result["lost"] > 0 for result in results)
    print(f"{losing} of {len(results)} rows lost requests; the CPUs were {idle:.0%} idle", flush=True)
    if idle < MIN_IDLE_SHARE:
        print("The upgrade is left out: stop other programs, and record it again")
        return False
    clients = [(case, client) for case in cases for client in case.clients]
    measured = []
    for (case, client), result in zip(clients, results, strict=True):
        if lost := result.pop("lost_at_rest"):
            print(f"A row of {case.name} {client.workload} is left out: it lost {lost} requests before the first drain")
        else:
            measured.append((case, client, labels | result))
    recording.add_upgrade(file, measured)
    return len(measured) == len(results)


def record(arguments: argparse.Namespace, recording: Recording, built: Path, patched: list[list[Case]]) -> bool:
    """Run the upgrades, and return whether all measurements were kept."""
    images.build(arguments.tools, built)
    labels = {"model_version": model_version(), "held_out": arguments.held_out}
    complete = True
    for seed in arguments.seeds or ([] if patched else [1]):
        print(f"Seed {seed}", flush=True)
        cases = generate(seed)
        results = upgrade.measure(arguments.tools, built, cases)
        complete &= save(recording, ROWS, cases, results, labels | {"seed": seed})
    for cases in patched:
        print(f"Patched: {', '.join(case.name for case in cases)}", flush=True)
        results = upgrade.measure(arguments.tools, built, cases)
        complete &= save(recording, PATCHED, cases, results, labels)
    return complete


def run(arguments: argparse.Namespace, scratch: Path) -> bool:
    recording = Recording(arguments.recording or (RECORDED if arguments.score_only else scratch))
    if arguments.record_only and not arguments.patched:
        return record(arguments, recording, scratch, [])
    binary = (arguments.binary or build_binary()).resolve()
    passed = True
    if arguments.patched:
        upgrades = patched_upgrades(arguments.tools, binary, arguments.patched_from, arguments.patched)
        passed = record(arguments, recording, scratch, upgrades)
    elif not arguments.score_only:
        passed = record(arguments, recording, scratch, [])
    if arguments.record_only:
        return passed
    rows = recording.read(ROWS)
    if arguments.seeds:
        rows = [row for row in rows if row.get("seed") in arguments.seeds]
    patched = recording.read(PATCHED)
    if not rows and not patched:
        raise ClusterError(f"{recording.folder} has no rows to score; check --recording and --seeds")
    passed &= score(binary, recording, rows)
    if patched:
        passed &= score_patched(patched)
    return passed


def main() -> int:
    arguments = parse_arguments()
    arguments.tools = arguments.tools.resolve()
    sandbox.exit_on_signals()
    try:
        with tempfile.TemporaryDirectory(prefix="rollproof-stack-") as scratch:
            return 0 if run(arguments, Path(scratch)) else 1
    except (ClusterError, OSError, subprocess.CalledProcessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
