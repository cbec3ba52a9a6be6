"""Types recorded sessions into `rollproof shell`, and compares its answers with kubectl's."""

import os
import re
import subprocess
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from enum import Enum
from pathlib import Path
from textwrap import indent
from typing import NamedTuple

from ..control_plane import TIMEOUT_SECONDS, Json

MIN_AGREEING_PERCENT = 97
#: Outlasts any generated rollout. Its echo also separates the answers in the transcript.
_SETTLE = "sleep 3m"
#: The shell prints this line after each command that it simulates, and not after one that it refuses.
_STATUS = re.compile(r"^\[time .*\]\n", re.MULTILINE)
_EXIT_CODE = re.compile(r"^\(exit code \d+\)$", re.MULTILINE)
_NOT_SIMULATED = re.compile(r"not\s+simulate")
#: The shell exits 2 if it has refused a command.
_NORMAL_EXIT_CODES = (0, 2)


class Difference(Enum):
    ACCEPTED = "succeeds, but really fails"
    REJECTED = "fails, but really succeeds"
    OUTPUT = "other JSONPath output"
    FINAL = "other final state"
    BROKEN = "the shell did not complete the session"
    NOT_SIMULATED = "field refused as not simulated (not a disagreement)"


class Answer(NamedTuple):
    ok: bool
    output: str


class _Finding(NamedTuple):
    difference: Difference
    detail: str


class ShellError(Exception):
    """The transcript does not have an answer to each command."""


def score(binary: Path, sessions: list[Json], details: bool) -> bool:
    """Print the differences and their counts, and return whether rollproof passes."""
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(lambda session: _compare(binary, session), sessions))
    counts: Counter[Difference] = Counter()
    agreeing = 0
    for session, findings in zip(sessions, results, strict=True):
        agreeing += all(finding.difference is Difference.NOT_SIMULATED for finding in findings)
        for finding in findings:
            counts[finding.difference] += 1
            if details:
                print(f"seed {session['seed']}: {finding.difference.value}\n{indent(finding.detail, '  ')}\n")
    commands = [result for session in sessions for result in session["commands"]]
    print(f"{agreeing} of {len(sessions)} sessions agree; {MIN_AGREEING_PERCENT}% must.")
    print(f"They have {len(commands)} commands, {sum(map(_is_query, commands))} of them with JSONPath.")
    for difference in Difference:
        print(f"{counts[difference]:5} {difference.value}")
    if not sessions or counts[Difference.ACCEPTED] or counts[Difference.BROKEN]:
        return False
    return agreeing * 100 >= MIN_AGREEING_PERCENT * len(sessions)


def ask(binary: Path, session: Json, commands: list[str]) -> list[Answer]:
    """Type the commands into a shell on the session's `files` and `inputs`, and let the cluster settle before each."""
    return _parse(_run_shell(binary, session, commands), commands)


def _compare(binary: Path, session: Json) -> list[_Finding]:
    recorded = session["commands"] + session["final"]
    commands = [real["command"] for real in recorded]
    try:
        answers = ask(binary, session, commands)
    except (ShellError, subprocess.TimeoutExpired) as error:
        return [_Finding(Difference.BROKEN, str(error))]
    findings = []
    for number, (real, ours) in enumerate(zip(recorded, answers, strict=True), start=1):
        difference = _difference(real, ours)
        if difference is None:
            continue
        if number > len(session["commands"]):
            difference = Difference.FINAL
        expected = indent((real["stdout"] + real["stderr"]).rstrip("\n"), "  ")
        detail = f"command {number}: {real['command']}\nkubectl:\n{expected}\nrollproof:\n{indent(ours.output, '  ')}"
        findings.append(_Finding(difference, detail))
    return findings


def _difference(real: Json, ours: Answer) -> Difference | None:
    if not real["ok"]:
        return Difference.ACCEPTED if ours.ok else None
    if not ours.ok:
        is_excused = _is_query(real) and _NOT_SIMULATED.search(ours.output)
        return Difference.NOT_SIMULATED if is_excused else Difference.REJECTED
    if _is_query(real) and ours.output != real["stdout"].rstrip("\n"):
        return Difference.OUTPUT
    return None


def _is_query(real: Json) -> bool:
    return "jsonpath=" in real["command"]


def _run_shell(binary: Path, session: Json, commands: list[str]) -> str:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ROLLPROOF_")}
    with tempfile.TemporaryDirectory(prefix="rollproof-session-") as folder:
        for name, text in session["files"].items():
            Path(folder, name).write_text(text)
        result = subprocess.run(
            [binary, "shell", "--color=never", *session["inputs"]],
            input="".join(f"{_SETTLE}\n{command}\n" for command in commands),
            cwd=folder,
            env=environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=TIMEOUT_SECONDS,
            check=False,
        )
    if result.returncode not in _NORMAL_EXIT_CODES:
        raise ShellError(f"exit code {result.returncode}:\n{result.stdout}")
    return result.stdout


def _parse(transcript: str, commands: list[str]) -> list[Answer]:
    _banner, *parts = transcript.split(f"$ {_SETTLE}\n")
    if len(parts) != len(commands):
        raise ShellError(transcript)
    answers = []
    for command, part in zip(commands, parts, strict=True):
        pause, echo, rest = part.partition(f"$ {command.splitlines()[0]}\n")
        if not echo or not _STATUS.search(pause):
            raise ShellError(transcript)
        output, *after_status = _STATUS.split(rest)
        lines = [line for line in output.splitlines() if not line.startswith("> ")]
        ok = bool(after_status) and not _EXIT_CODE.search(output)
        answers.append(Answer(ok, "\n".join(lines).rstrip("\n")))
    return answers
