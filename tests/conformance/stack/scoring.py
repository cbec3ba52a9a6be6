"""Compares rollproof's verdicts and predicted losses with the recorded rows."""

import statistics
import textwrap
from pathlib import Path
from typing import NamedTuple

from ..control_plane import Json
from ..traffic import rollproof
from ..traffic.scoring import LARGE_LOSS, MAX_LOSS_FACTOR
from .recording import Recording

#: The runs of each search. By default the command makes more, so it finds at least as much.
_SEARCH_RUNS = 20
#: The predicted loss is the median of these runs, because the real upgrade is one sample too.
_SIMULATION_SEEDS = range(1, 6)
_COLUMNS = 80


class _Comparison(NamedTuple):
    lost: int
    #: The verdict with the true facts and the real pace.
    informed: str
    predicted: float
    #: The verdict from the manifests alone.
    plain: str

    @property
    def is_close(self) -> bool:
        return self.lost / MAX_LOSS_FACTOR <= self.predicted <= self.lost * MAX_LOSS_FACTOR


def score(binary: Path, recording: Recording, rows: list[Json]) -> bool:
    """Print each disagreement and the totals, and return whether both the held-out and the other rows pass."""
    passed = True
    for title, held_out in (("Rows", False), ("Held-out rows", True)):
        if chosen := [row for row in rows if row["held_out"] == held_out]:
            distinct = {_label(row) for row in chosen}
            print(f"\n{title}: {len(chosen)}, of which {len(chosen) - len(distinct)} are repeats")
            passed &= _summarize([_compare(binary, recording, row) for row in chosen])
    return passed


def score_patched(rows: list[Json]) -> bool:
    fixes = {(row["case"], name) for row in rows for name in row["fixed"]}
    print(f"\nPatched rows: {len(rows)}, with {len(fixes)} fixes")
    losing = [row for row in rows if row["lost"]]
    for row in losing:
        _print_row(row, f"patched with {', '.join(row['patch'])}")
    print(f"{len(losing)} lose requests, of {sum(row['sent'] for row in rows)} sent in all")
    return not losing


def _run(binary: Path, recording: Recording, row: Json, view: str, runs: str) -> Json:
    facts = row[view].get("facts", "")
    options = ["--no-out", runs, *(f"--set={value}" for value in row[view]["set"])]
    if facts:
        options.append(f"--facts={rollproof.FACTS}")
    with rollproof.inputs({"manifests": recording.objects(row, view), "facts": facts}) as folder:
        return rollproof.call(binary, folder, "run", *options)


def _compare(binary: Path, recording: Recording, row: Json) -> _Comparison:
    search = f"--seeds={_SEARCH_RUNS}"
    informed = _verdict(_run(binary, recording, row, "informed", search), row["workload"])
    plain = _run(binary, recording, row, "plain", search)["verdict"]
    lost = row["lost"]
    is_false_alarm = not lost and informed == "refuted"
    predicted = _predict(binary, recording, row) if lost > LARGE_LOSS or is_false_alarm else 0
    comparison = _Comparison(lost, informed, predicted, plain)

    if lost and informed == "holds":
        _print_row(row, "FAILS: with true facts HOLDS")
    elif (lost > LARGE_LOSS and not comparison.is_close) or (is_false_alarm and predicted >= 2):
        _print_row(row, f"{informed.upper()}, predicted {predicted:.0f}")
    if lost and plain == "holds":
        _print_row(row, "FAILS: from manifests HOLDS")
    return comparison


def _verdict(report: Json, workload: str) -> str:
    """Return the verdict on one workload of an input that may have others."""
    status = next(entry["status"] for entry in report["workloads"] if entry["object"]["name"] == workload)
    if status == "harmed":
        return "refuted"
    return "undecided" if status == "not-tested" or report["verdict"] == "undecided" else "holds"


def _predict(binary: Path, recording: Recording, row: Json) -> float:
    reports = [_run(binary, recording, row, "informed", f"--seed={seed}") for seed in _SIMULATION_SEEDS]
    losses: list[float] = [report["requests"]["by_app"][row["workload"]]["expected_lost"] for report in reports]
    return statistics.median(losses)


def _summarize(comparisons: list[_Comparison]) -> bool:
    losing = [c for c in comparisons if c.lost]
    clean = [c for c in comparisons if not c.lost]
    large = [c for c in losing if c.lost > LARGE_LOSS]
    informed = [c.informed for c in losing]
    plain = [c.plain for c in losing]
    alarms = [c for c in clean if c.informed == "refuted"]
    print(f"""With true facts:
  of {len(losing)} with losses, {informed.count("holds")} hold and {informed.count("undecided")} are undecided
  of {len(clean)} without, {len(alarms)} are refuted ({sum(c.predicted < 2 for c in alarms)} predict under 2 requests)
  {sum(c.is_close for c in large)} of {len(large)} losses above {LARGE_LOSS} are predicted \
within a factor of {MAX_LOSS_FACTOR}
From manifests alone:
  of {len(losing)} with losses, {plain.count("holds")} hold and {plain.count("undecided")} are undecided
  of {len(clean)} without, {sum(c.plain == "refuted" for c in clean)} are refuted""")
    return "holds" not in informed + plain


def _label(row: Json) -> str:
    return f"{row['case']} {row['workload']} {row['route']} {row['kind']}"


def _print_row(row: Json, said: str) -> None:
    losses = ", ".join(f"{count} {kind}" for kind, count in row["lost_by"].items()) or "0"
    about = f" ({row['about']})" if row["about"] else ""
    line = f"{_label(row)}{about} in upgrade {row['upgrade']}: lost {losses}; {said}"
    print(textwrap.fill(line, _COLUMNS, subsequent_indent="    ", break_on_hyphens=False), flush=True)
