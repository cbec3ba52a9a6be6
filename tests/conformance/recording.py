"""Records what happens to generated clusters on the real control plane.

A recording is a folder. `dumps/SEED.json.gz` is a cluster before the upgrade, and `truth.jsonl` has one line for each
cluster. A seed determines the objects, but not the nodes that the scheduler chooses.
"""

import gzip
import json
import time
from pathlib import Path
from random import Random

from . import install, webhook
from .cluster import Cluster
from .control_plane import ClusterError, ControlPlane, Json
from .drain import Roll
from .generator import generate
from .kubelets import Kubelets
from .model import model_version
from .objects import workload_of

#: Rolls that must agree if every replacement pod became Ready at once, so that no PDB came close to blocking.
HEALTHY_ROLLS = 3
#: Rolls that must agree otherwise.
DEGRADED_ROLLS = 6
#: A cluster is recorded again from the start if one of the recorder's own checks fails.
ATTEMPTS = 2


class Recording:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._truth = folder / "truth.jsonl"

    def cases(self) -> dict[int, Json]:
        lines = self._truth.read_text().splitlines() if self._truth.exists() else []
        return {case["seed"]: case for case in map(json.loads, lines)}

    def dump(self, case: Json) -> bytes:
        return gzip.decompress((self.folder / case["dump"]).read_bytes())

    def save(self, case: Json, dump: bytes) -> None:
        """Add or replace a case. Another process may read the recording meanwhile, but not write it."""
        cases = self.cases() | {case["seed"]: case}
        _replace(self.folder / case["dump"], gzip.compress(dump, mtime=0))
        _replace(self._truth, "".join(json.dumps(cases[seed]) + "\n" for seed in sorted(cases)).encode())


def _replace(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary = path.with_suffix(".tmp")
    temporary.write_bytes(content)
    temporary.replace(path)


def record(tools: Path, recording: Recording, seeds: list[int], min_rolls: int) -> bool:
    """Record the seeds that are missing or need more rolls, and return whether all of them succeeded."""
    known = recording.cases()
    due = [seed for seed in seeds if seed not in known or _needs_roll(known[seed]["rolls"], min_rolls)]
    if not due:
        return True
    with ControlPlane.start(tools, events=False) as plane:
        cluster = Cluster(plane)
        install.add_namespaces(cluster)
        failed = [seed for seed in due if not _try_case(cluster, recording, seed, min_rolls)]
    if failed:
        print("Not recorded:", *failed)
    return not failed


def _needs_roll(rolls: list[Json], min_rolls: int) -> bool:
    """Whether the rolls so far are too few to call the outcome either stable or unstable."""
    if len({roll["outcome"] for roll in rolls}) > 1:
        return False
    if any(roll.get("inevitable") for roll in rolls):
        needed = 1
    elif any(roll["outcome"] == "blocked" or roll.get("degraded") for roll in rolls):
        needed = DEGRADED_ROLLS
    else:
        needed = HEALTHY_ROLLS
    return len(rolls) < max(needed, min_rolls)


def _try_case(cluster: Cluster, recording: Recording, seed: int, min_rolls: int) -> bool:
    for _ in range(ATTEMPTS):
        began = time.monotonic()
        try:
            kubelets = install.add_infrastructure(cluster, generate(seed))
            with webhook.serve(kubelets):
                case = _record_case(kubelets, recording, seed, min_rolls)
        except ClusterError as error:
            print(f"seed {seed}: {error}", flush=True)
        else:
            outcome = " ".join([case["outcome"], *case["why"]]) if case["stable"] else "unstable"
            print(f"seed {seed}: {outcome} (rolls: {len(case['rolls'])}, {time.monotonic() - began:.0f} s)", flush=True)
            return True
    return False


def _record_case(kubelets: Kubelets, recording: Recording, seed: int, min_rolls: int) -> Json:
    plan = kubelets.plan
    if case := recording.cases().get(seed):
        dump = recording.dump(case)
    else:
        install.add_workloads(kubelets, Random(seed))
        dump = install.dump(kubelets)
        case = {
            "seed": seed,
            "model_version": model_version(),
            "dump": f"dumps/{seed:03}.json.gz",
            "tags": plan.tags,
            "workload_tags": {workload.key: workload.tags for workload in plan.workloads},
            "ready_at_start": kubelets.ready_counts(),
            "pending_at_start": sorted(map(workload_of, kubelets.unscheduled())),
            "rolls": [],
        }
    rolls = case["rolls"]
    while _needs_roll(rolls, min_rolls):
        if rolls:
            install.restore(kubelets, dump)
        rolls.append(Roll(kubelets, seed, len(rolls)).run())
    case |= _summarize(rolls, case["ready_at_start"])
    recording.save(case, dump)
    return case


def _summarize(rolls: list[Json], ready_at_start: dict[str, int]) -> Json:
    """Describe the roll in name order, and say where the other rolls differ from it."""
    fell = {key: [roll["min_ready"][key] == 0 for roll in rolls] for key, ready in ready_at_start.items() if ready}
    return {
        "outcome": rolls[0]["outcome"],
        "stable": len({roll["outcome"] for roll in rolls}) == 1,
        "node": rolls[0].get("node"),
        "why": sorted({reason["why"] for reason in rolls[0].get("reasons", [])}),
        "fell_to_zero": [key for key in fell if fell[key][0]],
        "zero_unstable": [key for key in fell if len(set(fell[key])) > 1],
    }
