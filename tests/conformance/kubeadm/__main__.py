"""Runs generated runbooks on real kubeadm clusters, and compares each upgrade with rollproof's prediction.

Recording needs root, cgroup v1 and an idle machine, and takes about five minutes for each seed.
Exits 0 if rollproof passes, 1 if it does not or a run was discarded, and 2 if the suite could not run.
"""

import argparse
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from .. import lines, sandbox
from ..__main__ import build_binary, seed_list
from ..control_plane import ClusterError
from ..model import model_version
from .generator import generate
from .install import install
from .scoring import REPEATS, disputed_seeds, score
from .summary import summarize
from .upgrade import measure

RECORDED = Path(__file__).resolve().parents[1] / "recorded" / "kubeadm"
UPGRADES = "upgrades.jsonl"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=".ci/conformance --kubeadm", description=__doc__)
    add = parser.add_argument
    add("--tools", type=Path, required=True, help=argparse.SUPPRESS)
    add("--kubeadm", action="store_true", help=argparse.SUPPRESS)
    add("--seeds", type=seed_list, help="one upgrade for each, such as 7,20-22 (default: 1; all with --score-only)")
    add("--held-out", action="store_true", help="mark the upgrades as recorded after this model version was complete")
    add("--binary", type=Path, help="the rollproof binary (default: build it with cargo)")
    add("--recording", type=Path, metavar="DIR", help="add the upgrades to the recording here")
    add("--logs", type=Path, metavar="DIR", help="keep the logs of each upgrade here")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--record-only", action="store_true", help="do not score")
    mode.add_argument("--score-only", action="store_true", help="start no cluster (default: the committed recording)")
    arguments = parser.parse_args()
    if arguments.record_only and not arguments.recording:
        parser.error("--record-only needs --recording DIR")
    if arguments.score_only and (arguments.held_out or arguments.logs):
        parser.error("--held-out and --logs record, so they cannot be used with --score-only")
    if arguments.binary and not arguments.binary.is_file():
        parser.error(f"--binary: {arguments.binary} is not a file")
    return arguments


def record(arguments: argparse.Namespace, seeds: list[int], path: Path) -> bool:
    """Add one upgrade for each seed to the recording. Return whether all were kept."""
    lab = arguments.tools.resolve().parent / "kubeadm"
    install(arguments.tools.resolve(), lab)
    complete = True
    for seed in seeds:
        upgrade = generate(seed)
        print(f"Upgrade {seed}: {upgrade.describe()}", flush=True)
        with tempfile.TemporaryDirectory(prefix="run-", dir=lab) as scratch:
            try:
                measure(lab, seed, Path(scratch))
            finally:
                if arguments.logs:
                    shutil.copytree(scratch, arguments.logs / f"{seed}-{Path(scratch).name}", symlinks=True)
            real = summarize(Path(scratch))
        if failed := real.pop("failed_at_rest"):
            print(f"It is left out: {failed} requests failed before it began. Stop other programs.")
            complete = False
            continue
        case = {"seed": seed, "about": upgrade.describe(), "held_out": arguments.held_out}
        case["model_version"] = model_version()
        inputs = {"scenario": upgrade.scenario(real["leaders"]), "runbook": upgrade.runbook()}
        lines.write(path, [*lines.read(path), case | inputs | {"real": real}])
    return complete


def run(arguments: argparse.Namespace, scratch: Path) -> bool:
    path = (arguments.recording or (RECORDED if arguments.score_only else scratch)) / UPGRADES
    seeds = arguments.seeds or [1]
    if arguments.record_only:
        return record(arguments, seeds, path)
    binary = (arguments.binary or build_binary()).resolve()
    complete = True
    if not arguments.score_only:
        complete = record(arguments, seeds, path)
        disputed = disputed_seeds(binary, [case for case in lines.read(path) if case["seed"] in seeds])
        complete &= record(arguments, disputed * REPEATS, path)
    cases = [case for case in lines.read(path) if not arguments.seeds or case["seed"] in arguments.seeds]
    if not cases:
        raise ClusterError(f"{path} has no upgrades to score; check --recording and --seeds")
    return score(binary, cases) and complete


def main() -> int:
    arguments = parse_arguments()
    sandbox.exit_on_signals()
    try:
        with tempfile.TemporaryDirectory(prefix="rollproof-kubeadm-") as scratch:
            return 0 if run(arguments, Path(scratch)) else 1
    except (ClusterError, OSError, subprocess.CalledProcessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
