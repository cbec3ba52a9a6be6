"""Takes a Flux and an Argo CD repository from the first command to HOLDS, with only the commands that rollproof prints.

The real helm pulls the chart from a repository on loopback, which counts its requests.
"""

import argparse
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, ClassVar

CASES = Path(__file__).parent / "release_cases"
#: Stands for the address of the chart repository in the cases.
ADDRESS = "CHART_REPOSITORY"
FIRST_COMMAND = ["rollproof", "run", ".", "--to", "1.36"]
#: The first command, the one that pulls, `advise`, and `git apply`.
MAX_COMMANDS = 4


class CheckError(Exception):
    """rollproof did not do what its user would expect."""


class CountingHandler(SimpleHTTPRequestHandler):
    requests: ClassVar[list[str]] = []

    def log_message(self, *_: Any, **__: Any) -> None:
        self.requests.append(self.path)


def execute(words: list[str], folder: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(words, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def require(condition: object, problem: str, output: str = "") -> None:
    if not condition:
        raise CheckError(f"{problem}\n{output}")


@contextmanager
def chart_repository(folder: Path) -> Iterator[str]:
    folder.mkdir()
    server = ThreadingHTTPServer(("127.0.0.1", 0), partial(CountingHandler, directory=str(folder)))
    address = f"http://127.0.0.1:{server.server_port}"
    for words in (["package", str(CASES / "chart")], ["repo", "index", ".", "--url", address]):
        done = execute(["helm", *words], folder)
        require(done.returncode == 0, "helm cannot publish the chart", done.stdout)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield address
    finally:
        server.shutdown()
        server.server_close()


def check_out(case: Path, folder: Path, address: str) -> None:
    shutil.copytree(case, folder)
    for file in folder.rglob("*.yaml"):
        file.write_text(file.read_text().replace(ADDRESS, address))
    execute(["git", "init", "--quiet"], folder)


def next_command(output: str) -> list[str]:
    commands = re.findall(r"^(?:PATCH)? +((?:rollproof (?:run|advise)|git) .*)$", output.replace("\\\n", ""), re.M)
    require(commands, "no command was printed", output)
    return shlex.split(commands[-1])


def follow(folder: Path) -> None:
    """Run the printed commands up to `git apply`, and then the last `run` again."""
    command = last_run = FIRST_COMMAND
    for _ in range(MAX_COMMANDS):
        before = len(CountingHandler.requests)
        done = execute(command, folder)
        is_silent = len(CountingHandler.requests) == before
        require(is_silent or "--pull-charts" in command, f"`{shlex.join(command)}` contacted the repository")
        if command[0] == "git":
            require(done.returncode == 0, "git cannot apply the diff", done.stdout)
            break
        last_run = command if command[1] == "run" else last_run
        command = next_command(done.stdout)
    done = execute([*(word for word in last_run if word != "--pull-charts"), "--accept=assumed"], folder)
    require(done.returncode == 0 and "HOLDS" in done.stdout, "the edited repository does not hold", done.stdout)


def fail_to_pull(folder: Path) -> None:
    """Ask for a version that the repository lacks."""
    for file in folder.rglob("*.yaml"):
        file.write_text(file.read_text().replace("1.2.3", "9.9.9"))
    before = sorted((folder / ".charts").iterdir())
    done = execute([*FIRST_COMMAND, "--render", "--charts", ".charts", "--pull-charts"], folder)
    require("`helm pull` failed" in " ".join(done.stdout.split()), "helm's reason is missing", done.stdout)
    require(done.returncode != 0, "an unread release passes", done.stdout)
    require(sorted((folder / ".charts").iterdir()) == before, "a failed pull left a file")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tools", type=Path, required=True, help="the folder with helm and kustomize")
    parser.add_argument("--rollproof", type=Path, required=True)
    arguments = parser.parse_args()
    cases = sorted(case for case in CASES.iterdir() if case.name != "chart")
    failures = 0
    with tempfile.TemporaryDirectory(prefix="rollproof-releases-") as name:
        home = Path(name)
        (home / "rollproof").symlink_to(arguments.rollproof.resolve())
        os.environ["PATH"] = os.pathsep.join([name, str(arguments.tools.resolve()), os.environ["PATH"]])
        os.environ |= {f"HELM_{kind}_HOME": str(home / "helm") for kind in ("CACHE", "CONFIG", "DATA")}
        with chart_repository(home / "served") as address:
            for case in cases:
                check_out(case, home / case.name, address)
                try:
                    follow(home / case.name)
                    fail_to_pull(home / case.name)
                except CheckError as error:
                    failures += 1
                    print(f"{case.name}: {error}")
    print(f"Releases: {len(cases) - failures} of {len(cases)} repositories reach HOLDS.")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
