"""Records sessions, and stores them as JSON lines, compressed if the file's name ends in `.gz`."""

import gzip
import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path
from queue import Queue
from typing import TypeVar

from ..control_plane import ClusterError, Json
from .student import Student
from .terminal import Terminal

Plane = TypeVar("Plane")

#: Sessions mostly wait, so even two cores serve several control planes.
_PLANES = 6


def read(path: Path) -> list[Json]:
    data = path.read_bytes()
    if path.suffix == ".gz":
        data = gzip.decompress(data)
    return list(map(json.loads, data.splitlines()))


def write(path: Path, sessions: list[Json]) -> None:
    data = "".join(json.dumps(session, separators=(",", ":")) + "\n" for session in sessions).encode()
    if path.suffix == ".gz":
        data = gzip.compress(data, mtime=0)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)


def record_all(
    start: Callable[[], AbstractContextManager[Plane]], record: Callable[[Plane, int], Json], seeds: list[int]
) -> list[Json]:
    """Call `record` for each seed, on one of several control planes."""
    idle: Queue[Plane] = Queue()
    # The control planes stop first, so that an error or a signal also ends the other sessions.
    with ThreadPoolExecutor(_PLANES) as pool, ExitStack() as planes:
        for _ in seeds[:_PLANES]:
            idle.put(planes.enter_context(start()))
        return list(pool.map(lambda seed: _record_on_idle(idle, record, seed), seeds))


def _record_on_idle(idle: Queue[Plane], record: Callable[[Plane, int], Json], seed: int) -> Json:
    plane = idle.get()
    try:
        return record(plane, seed)
    except ClusterError as error:
        raise ClusterError(f"seed {seed}: {error}") from error
    finally:
        idle.put(plane)


def record_session(terminal: Terminal, seed: int) -> Json:
    student = Student(seed)
    terminal.reset()
    terminal.write(student.files)
    setup = terminal.run(f"kubectl apply -f {','.join(student.inputs)}")
    if not setup["ok"]:
        raise ClusterError(setup["stderr"])
    terminal.finish_jobs()
    student.observe(terminal.settle(), succeeded=True)
    results = []
    for command in student.commands():
        terminal.write(student.files)
        result = terminal.run(command)
        results.append(result)
        if "jsonpath" not in command:
            student.observe(terminal.settle(), result["ok"])
    final = list(map(terminal.run, student.final_commands()))
    return {"seed": seed, "files": student.files, "inputs": student.inputs, "commands": results, "final": final}
