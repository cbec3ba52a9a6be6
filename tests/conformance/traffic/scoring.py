"""Compares rollproof's verdicts and predicted losses with the recorded ones."""

import statistics
import textwrap
from pathlib import Path
from typing import NamedTuple

from ..control_plane import Json
from . import rollproof

#: The predicted loss is the median of these runs, because the real upgrade is one sample too.
SIMULATION_SEEDS = range(1, 10)
MIN_AGREEMENT_PERCENT = 90
#: Smaller losses are mostly chance, so their size is not compared.
LARGE_LOSS = 20
MAX_LOSS_FACTOR = 2
MIN_CLOSE_PERCENT = 80
_COLUMNS = 80


class _Comparison(NamedTuple):
    lost: int
    #: With the true facts and the real pace.
    verdict: str
    predicted: float
    #: The verdict from the manifests alone.
    plain: str

    @property
    def agrees(self) -> bool:
        return self.verdict == ("refuted" if self.lost else "holds")

    @property
    def is_close(self) -> bool:
        return self.lost / MAX_LOSS_FACTOR <= self.predicted <= self.lost * MAX_LOSS_FACTOR


def score(binary: Path, records: list[Json]) -> bool:
    """Print each disagreement and the totals, and return whether each sample passes."""
    passed = True
    for title, held_out in (("Workloads", False), ("Held-out workloads", True)):
        if chosen := [record for record in records if record["held_out"] == held_out and not _has_twin(record)]:
            print(f"\n{title}: {len(chosen)}")
            passed &= _summarize([_compare(binary, record) for record in chosen])
    if twins := [record for record in records if _has_twin(record)]:
        print(f"\nServices of two Deployments: {len(twins)}")
        comparisons = [_compare(binary, record) for record in twins]
        _summarize(comparisons)
        passed &= all(it.agrees and it.plain != "holds" for it in comparisons if it.lost)
    return passed


def _has_twin(record: Json) -> bool:
    return any(hazard.startswith("twin-") for hazard in record["hazards"])


def score_patched(records: list[Json]) -> bool:
    print(f"\nPatched workloads: {len(records)}")
    losing = [record for record in records if record["lost"]]
    for record in losing:
        _print_workload(record, f"patched with {', '.join(record['patch'])}")
    print(f"{len(losing)} lose requests, of {sum(record['sent'] for record in records)} sent in all")
    return not losing


def _compare(binary: Path, record: Json) -> _Comparison:
    true = ["--no-out", f"--facts={rollproof.FACTS}", *(f"--set={value}" for value in record["set"])]
    with rollproof.inputs(record) as folder:
        verdict = rollproof.call(binary, folder, "run", *true)["verdict"]
        runs = [rollproof.call(binary, folder, "run", *true, f"--seed={seed}") for seed in SIMULATION_SEEDS]
        plain = rollproof.call(binary, folder, "run", "--no-out")["verdict"]
    predicted = statistics.median(run["requests"]["lost"] for run in runs)
    comparison = _Comparison(record["lost"], verdict, predicted, plain)
    if not comparison.agrees or (comparison.lost > LARGE_LOSS and not comparison.is_close):
        _print_workload(record, f"{verdict.upper()}, predicted {predicted:g}")
    if comparison.lost and plain == "holds":
        _print_workload(record, "from manifests HOLDS")
    return comparison


def _summarize(comparisons: list[_Comparison]) -> bool:
    losing = [c for c in comparisons if c.lost]
    large = [c for c in losing if c.lost > LARGE_LOSS]
    false_holds = sum(c.verdict == "holds" for c in losing)
    agreed, close = sum(c.agrees for c in comparisons), sum(c.is_close for c in large)
    plain = [c.plain for c in losing]
    print(f"""With true facts:
  {false_holds} of {len(losing)} that lose requests hold
  {agreed} of {len(comparisons)} verdicts agree
  {close} of {len(large)} losses above {LARGE_LOSS} are predicted within a factor of {MAX_LOSS_FACTOR}
From manifests alone, of {len(losing)} that lose requests:
  {plain.count("refuted")} are refuted, {plain.count("undecided")} are undecided, {plain.count("holds")} hold""")
    return (
        not false_holds
        and 100 * agreed >= MIN_AGREEMENT_PERCENT * len(comparisons)
        and 100 * close >= MIN_CLOSE_PERCENT * len(large)
        and "holds" not in plain
    )


def _print_workload(record: Json, said: str) -> None:
    losses = ", ".join(f"{count} {kind}" for kind, count in record["lost_by"].items()) or "0"
    line = f"{record['name']} ({', '.join(record['hazards']) or 'sound'}): lost {losses}; {said}"
    print(textwrap.fill(line, _COLUMNS, subsequent_indent="    ", break_on_hyphens=False), flush=True)
