"""Compares rollproof's verdicts, outcomes and API outages with those of the recorded upgrades."""

import json
import statistics
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

from ..control_plane import ClusterError, Json
from ..scoring import VERDICT_EXIT_CODES

#: How often a disagreement is recorded again, because one real upgrade is one sample.
REPEATS = 2
#: The predicted outcome and outage are the medians of these runs.
_SEEDS = range(1, 22)
#: The scenarios' `objective.max_api_gap`.
_MAX_GAP_SECONDS = 2
_MAX_FACTOR = 2
_MIN_CLOSE_PERCENT = 80


class _Comparison(NamedTuple):
    real: Json
    verdict: str
    completes: bool
    quorum_seconds: float
    gap_seconds: float

    @property
    def real_quorum_seconds(self) -> float:
        return float(sum(seconds for _, seconds in self.real["quorum_lost"]))

    @property
    def real_gap_seconds(self) -> float:
        return float(max((seconds for _, seconds in self.real["api_gaps"]), default=0))

    @property
    def has_outage(self) -> bool:
        return self.real_gap_seconds > _MAX_GAP_SECONDS

    @property
    def is_harmful(self) -> bool:
        return self.has_outage or self.real_quorum_seconds > 0

    @property
    def is_false_holds(self) -> bool:
        return self.is_harmful and self.verdict == "holds"

    @property
    def ends_alike(self) -> bool:
        return self.completes == bool(self.real["completed"])

    @property
    def is_close(self) -> bool:
        return self.real_gap_seconds / _MAX_FACTOR <= self.gap_seconds <= self.real_gap_seconds * _MAX_FACTOR

    @property
    def is_false_alarm(self) -> bool:
        return self.real["completed"] and not self.is_harmful and self.verdict != "holds"

    def describe(self) -> str:
        real = _describe(self.real["completed"], self.real_quorum_seconds, self.real_gap_seconds)
        simulated = _describe(self.completes, self.quorum_seconds, self.gap_seconds)
        return f"    real:      {real}\n    simulated: {simulated}; {self.verdict.upper()}"


def _describe(completes: bool, quorum_seconds: float, gap_seconds: float) -> str:
    outcome = "completes" if completes else "stops"
    return f"{outcome}, no quorum {quorum_seconds:.1f} s, API away {gap_seconds:.1f} s"


def disputed_seeds(binary: Path, cases: list[Json]) -> list[int]:
    """Return the seeds that were recorded once, and on whose outcome or safety rollproof is wrong."""
    seeds = [case["seed"] for case in cases]
    comparisons = {case["seed"]: _compare(binary, case) for case in cases if seeds.count(case["seed"]) == 1}
    return [seed for seed, it in comparisons.items() if it.is_false_holds or not it.ends_alike]


def score(binary: Path, cases: list[Json]) -> bool:
    """Print each upgrade and the totals, and return whether both the held-out and the other upgrades pass."""
    passed = True
    for title, held_out in (("Upgrades", False), ("Held-out upgrades", True)):
        chosen = [case for case in cases if case["held_out"] == held_out]
        if not chosen:
            continue
        print(f"\n{title}: {len(chosen)}")
        comparisons = []
        for case in chosen:
            comparisons.append(_compare(binary, case))
            print(f"{case['seed']:>2}. {case['about']}\n{comparisons[-1].describe()}", flush=True)
        passed &= _summarize(comparisons)
    return passed


def _compare(binary: Path, case: Json) -> _Comparison:
    with tempfile.TemporaryDirectory(prefix="rollproof-kubeadm-") as scratch:
        folder = Path(scratch)
        (folder / "cluster.toml").write_text(case["scenario"])
        (folder / "runbook.sh").write_text(case["runbook"])
        verdict = _run(binary, folder)["verdict"]
        runs = [_run(binary, folder, f"--seed={seed}") for seed in _SEEDS]
    return _Comparison(
        real=case["real"],
        verdict=verdict,
        completes=statistics.median(run["upgrade"]["result"] == "completed" for run in runs) > 0,
        quorum_seconds=statistics.median(run["etcd"]["quorum_lost_s"] for run in runs),
        gap_seconds=statistics.median(run["api"]["longest_gap_s"] for run in runs),
    )


def _run(binary: Path, folder: Path, *options: str) -> Json:
    arguments = [str(binary), "run", "cluster.toml", "--runbook=runbook.sh", "--no-out", "--output=json", *options]
    result = subprocess.run(arguments, cwd=folder, capture_output=True, text=True, check=False)
    if result.returncode not in VERDICT_EXIT_CODES:
        raise ClusterError(f"{' '.join(arguments)} exited {result.returncode}:\n{result.stderr or result.stdout}")
    return dict(json.loads(result.stdout))


def _summarize(comparisons: list[_Comparison]) -> bool:
    harmful = sum(it.is_harmful for it in comparisons)
    false_holds = sum(it.is_false_holds for it in comparisons)
    alike = sum(it.ends_alike for it in comparisons)
    outages = [it for it in comparisons if it.has_outage]
    close = sum(it.is_close for it in outages)
    sound = sum(it.real["completed"] and not it.is_harmful for it in comparisons)
    print(f"""{false_holds} of {harmful} that lose quorum, or the API for over {_MAX_GAP_SECONDS} s, hold
{alike} of {len(comparisons)} agree on completing or stopping
{close} of {len(outages)} API outages are predicted within a factor of {_MAX_FACTOR}
{sum(it.is_false_alarm for it in comparisons)} of {sound} that complete without harm do not hold""")
    return not false_holds and alike == len(comparisons) and 100 * close >= _MIN_CLOSE_PERCENT * len(outages)
