"""Compares `rollproof run` on each recorded dump with what the real control plane did."""

import json
import re
import subprocess
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from .control_plane import Json
from .recording import Recording

#: rollproof agrees on a cluster only if it does with each of these seeds.
SIMULATION_SEEDS = (1, 2, 3)
MIN_AGREEMENT_PERCENT = 97
#: The same upgrade as the recorded rolls: in place, with `kubectl drain --delete-emptydir-data`.
RUN = "run - --strategy kubeadm --set strategy.delete_emptydir_data=true --no-out --quiet -o json"
VERDICT_EXIT_CODES = (0, 1, 3)
OUTCOMES = {"completed": "completed", "stalled": "blocked", "failed": "blocked"}

Table = Counter[tuple[str, str]]


class _Prediction(NamedTuple):
    outcome: str
    detail: str
    min_ready: dict[str, int]


def score(binary: Path, recording: Recording, cases: list[Json]) -> bool:
    """Print each disagreement and the totals, and return whether rollproof passes.

    It passes if it refuses no dump, never completes an upgrade that always blocked, and agrees on enough of the
    clusters whose outcome is stable. To agree on a blocked one, it must name an object that the API server named.
    """
    outcomes, outages = Table(), Table()
    false_completions = 0
    for case in cases:
        real = case["outcome"] if case["stable"] else "unstable"
        seeds = SIMULATION_SEEDS if case["stable"] else SIMULATION_SEEDS[:1]
        predictions = [_predict(binary, recording.dump(case), seed) for seed in seeds]
        said = [prediction.outcome for prediction in predictions]
        predicted = "refused" if "refused" in said else _unanimous(said)
        if real == predicted == "blocked" and not all(_names_blocker(case, it.detail) for it in predictions):
            predicted = "misnamed"
        outcomes[real, predicted] += 1
        false_completions += real == "blocked" and "completed" in said
        if predicted == "refused" or real not in (predicted, "unstable"):
            detail = next((it for it in predictions if it.outcome != real), predictions[0]).detail
            truth = " ".join([real, *case["why"]])
            print(f"seed {case['seed']}: Kubernetes {truth}, rollproof {predicted}: {detail[:200]}", flush=True)
        elif real == "completed":
            outages += _compare_outages(case, predictions)

    _print_table("Workloads without a Ready pod, in upgrades that both complete (not scored)", outages)
    _print_table("Outcome of the upgrade", outcomes)
    stable = sum(case["stable"] for case in cases)
    agreed = outcomes["blocked", "blocked"] + outcomes["completed", "completed"]
    refused = sum(count for (_, predicted), count in outcomes.items() if predicted == "refused")
    print(f"\n{agreed} of {stable} stable clusters agree; {false_completions} falsely complete; {refused} refused")
    return stable > 0 and not false_completions and not refused and 100 * agreed >= MIN_AGREEMENT_PERCENT * stable


def _names_blocker(case: Json, detail: str) -> bool:
    """Whether `detail` names a PDB that refused an eviction in some roll, and a webhook if one rejected pods in all."""
    rolls = [json.dumps(roll["reasons"]) for roll in case["rolls"]]
    budgets = {name for roll in rolls for name in re.findall(r"The disruption budget (\S+) ", roll)}
    # The API server names none of several overlapping PDBs.
    overlaps = any("more than one PodDisruptionBudget" in roll for roll in rolls)
    names_budget = any(f"PodDisruptionBudget {name} " in detail for name in budgets)
    names_overlap = overlaps and "more than one PodDisruptionBudget" in detail
    webhooks = [set(re.findall(r'failed calling webhook \\"([^\\]+)', roll)) for roll in rolls]
    rejecting = set.intersection(*webhooks)
    # A scenario's names have no dots.
    return (names_budget or names_overlap) and all(name.replace(".", "-") in detail for name in rejecting)


def _predict(binary: Path, dump: bytes, seed: int) -> _Prediction:
    run = subprocess.run([binary, *RUN.split(), "--seed", str(seed)], input=dump, capture_output=True, check=False)
    if run.returncode not in VERDICT_EXIT_CODES or not run.stdout:
        return _Prediction("refused", " ".join((run.stderr or run.stdout).decode().split()), {})
    result = json.loads(run.stdout)
    upgrade = result["upgrade"]
    outcome = OUTCOMES.get(upgrade["result"], "refused")
    return _Prediction(outcome, upgrade["blocker"] or upgrade["result"], result["pods"]["min_ready"])


def _compare_outages(case: Json, predictions: list[_Prediction]) -> Table:
    table = Table()
    for key, ready in case["ready_at_start"].items():
        if ready and key not in case["zero_unstable"]:
            real = "outage" if key in case["fell_to_zero"] else "available"
            predicted = _unanimous([_availability(prediction, key) for prediction in predictions])
            table[real, predicted] += 1
            if predicted != real:
                print(f"seed {case['seed']}, workload {key}: Kubernetes {real}, rollproof {predicted}", flush=True)
    return table


def _availability(prediction: _Prediction, key: str) -> str:
    # rollproof prefixes a workload's name with its namespace only if the plain name is taken.
    lowest = prediction.min_ready.get(key.replace("/", "-"), prediction.min_ready.get(key.rpartition("/")[2]))
    return "absent" if lowest is None else "available" if lowest else "outage"


def _unanimous(answers: list[str]) -> str:
    return answers[0] if len(set(answers)) == 1 else "varies"


def _print_table(title: str, table: Table) -> None:
    columns = sorted({predicted for _, predicted in table})
    print(f"\n{title}\n" + "Kubernetes \\ rollproof".ljust(24) + "".join(f"{column:>11}" for column in columns))
    for row in sorted({real for real, _ in table}):
        print(f"{row:<24}" + "".join(f"{table[row, column]:>11}" for column in columns))
