"""Reduces the logs of a real upgrade to the figures that are compared. Times are seconds since the runbook began."""

import json
import re
from collections import defaultdict
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from .. import lines
from ..control_plane import Json
from .upgrade import EVENTS, REQUESTS

#: Each stream has five requests a second. A longer time without an answer counts as an outage. Estimate.
_SILENCE_SECONDS = 0.7
_ERROR = re.compile(r"^error|\[ERROR")


class _Gap(NamedTuple):
    start: float
    seconds: float

    def covers(self, time: float) -> bool:
        return self.start <= time <= self.start + self.seconds


def summarize(folder: Path) -> Json:
    events = lines.read(folder / EVENTS)
    marks = {event["kind"]: event for event in events}
    begin = marks["begin"]["at"]
    # The probe was stopped, possibly in the middle of a line.
    requests = [json.loads(line) for line in (folder / REQUESTS).read_text().splitlines() if line.endswith("}")]
    end = max(request["start"] for request in requests) - begin
    answers: dict[str, list[float]] = defaultdict(list)
    for request in requests:
        times = answers[request["stream"]]
        if "error" not in request:
            times.append(request["start"] + request["seconds"] - begin)
    away = _gaps_by_node(answers, "status/", end)
    commits = [time for name, times in answers.items() if name.startswith("put/") for time in times]
    errors = [event["text"] for event in events if event["kind"] == "output" and _ERROR.search(event["text"])]
    return {
        "completed": marks["end"]["completed"],
        "seconds": round(marks["end"]["at"] - begin, 1),
        "leaders": marks["begin"]["leaders"],
        "load": marks["end"]["load"],
        "failed_at_rest": sum(_failed_at_rest(request, begin) for request in requests),
        "quorum_lost": [gap for gap in _gaps(commits, end) if _lacks_majority(gap, away)],
        "api_gaps": _gaps(answers["write"], end),
        "members_away": away,
        "servers_unready": _gaps_by_node(answers, "readyz/", end),
        "restarts": _restarts(events, begin),
        "errors": errors,
    }


def _failed_at_rest(request: Json, begin: float) -> bool:
    return "error" in request and request["start"] + request["seconds"] < begin


def _gaps(answers: list[float], end: float) -> list[_Gap]:
    times = [0, *sorted(time for time in answers if 0 < time < end), end]
    return [_Gap(round(a, 1), round(b - a, 1)) for a, b in pairwise(times) if b - a >= _SILENCE_SECONDS]


def _gaps_by_node(answers: dict[str, list[float]], prefix: str, end: float) -> dict[str, list[_Gap]]:
    return {name.removeprefix(prefix): _gaps(answers[name], end) for name in sorted(answers) if name.startswith(prefix)}


def _lacks_majority(stall: _Gap, away: dict[str, list[_Gap]]) -> bool:
    """Whether a time without commits is a loss of quorum, and not only an election."""
    middle = stall.start + stall.seconds / 2
    missing = sum(any(gap.covers(middle) for gap in gaps) for gaps in away.values())
    return 2 * missing >= len(away)


def _restarts(events: list[Json], begin: float) -> list[Json]:
    """Return each exit of a process, with the new manifest that caused it, if any, and the next start."""
    restarts = []
    manifests: dict[tuple[str, str], float] = {}
    stopped: dict[tuple[str, str], Json] = {}
    for event in events:
        key = (event.get("node", ""), event.get("component", ""))
        at = round(event["at"] - begin, 1)
        if event["kind"] == "manifest":
            manifests[key] = at
        elif event["kind"] == "exit":
            stopped[key] = {"node": key[0], "component": key[1], "exit": at}
            if key in manifests:
                stopped[key]["manifest"] = manifests.pop(key)
            restarts.append(stopped[key])
        elif event["kind"] == "start" and key in stopped:
            stopped.pop(key)["start"] = at
    return restarts
