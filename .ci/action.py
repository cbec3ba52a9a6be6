"""Tests the GitHub Action by running the steps of its action.yml as a runner does.

Usage: python .ci/action.py PATH_TO_ROLLPROOF [TEST...]    Needs PyYAML, bash and curl.
"""

import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import threading
import tomllib
import unittest
from dataclasses import dataclass
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parent.parent
ACTION_PATH = ROOT / ".github/actions/rollproof"
ACTION = yaml.safe_load((ACTION_PATH / "action.yml").read_text())
VERSION = tomllib.loads((ROOT / "Cargo.toml").read_text())["package"]["version"]
#: What `shell: bash` means to a runner.
BASH = ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c"]
UNKNOWN_WORKLOAD = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: w}, spec: {replicas: 3}}"
PRE_STOP_FIX = "--set=app.web.pre_stop=10s"


@dataclass
class Outcome:
    status: int
    log: str
    outputs: dict[str, str]
    summary: str
    added_to_path: list[str]

    def result(self) -> tuple[int, str, str]:
        return self.status, self.outputs["exit-code"], self.outputs["verdict"]


def expand(text: str, context: dict[str, str]) -> str:
    """Evaluates the expressions in `text`. Only an output may be missing from the context, since a step can fail."""

    def value(match: re.Match[str]) -> str:
        return context.get(match[1], "") if match[1].startswith("steps.") else context[match[1]]

    return re.sub(r"\$\{\{ *(.*?) *\}\}", value, text)


def run_action(workspace: Path, inputs: dict[str, str], server_url: str, repository: str) -> Outcome:
    assert inputs.keys() <= ACTION["inputs"].keys(), inputs
    context = {f"inputs.{name}": inputs.get(name, spec.get("default", "")) for name, spec in ACTION["inputs"].items()}
    context["github.action_repository"] = repository
    temp = Path(tempfile.mkdtemp(prefix="runner temp ", dir=workspace.parent))
    files = {name: temp / name for name in ("GITHUB_OUTPUT", "GITHUB_PATH", "GITHUB_STEP_SUMMARY")}
    runner = {"GITHUB_ACTION_PATH": ACTION_PATH, "GITHUB_SERVER_URL": server_url, "RUNNER_TEMP": temp, **files}
    # Three runs are enough here, and much faster than the default search.
    base = {"PATH": os.environ["PATH"], "ROLLPROOF_RUNS": "3"} | {name: str(value) for name, value in runner.items()}
    for file in files.values():
        file.touch()
    status, log = 0, ""
    for step in ACTION["runs"]["steps"]:
        assert step.keys() == {"id", "name", "shell", "run", "env"}, f"this test cannot run the step {step}"
        assert step["shell"] == "bash" and "${{" not in step["run"], f"the step {step['id']} interpolates its script"
        files["GITHUB_OUTPUT"].write_text("")
        env = base | {name: expand(value, context) for name, value in step["env"].items()}
        ended = subprocess.run([*BASH, step["run"]], cwd=workspace, env=env, capture_output=True, text=True)
        status, log = ended.returncode, log + ended.stdout + ended.stderr
        for line in files["GITHUB_OUTPUT"].read_text().splitlines():
            name, value = line.split("=", 1)
            context[f"steps.{step['id']}.outputs.{name}"] = value
        if status != 0:
            break
    outputs = {name: expand(spec["value"], context) for name, spec in ACTION["outputs"].items()}
    summary, path = files["GITHUB_STEP_SUMMARY"].read_text(), files["GITHUB_PATH"].read_text()
    return Outcome(status, log, outputs, summary, path.splitlines())


def write_script(path: Path, body: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)


class QuietHandler(SimpleHTTPRequestHandler):
    def log_message(self, format: str, *arguments: object) -> None:
        pass


class ActionTest(unittest.TestCase):
    program: Path

    def setUp(self) -> None:
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.workspace = self.home / "workspace"
        self.workspace.mkdir()
        shutil.copy(ROOT / "scenarios/shop/web.yaml", self.workspace)
        self.server_url = ""

    def action(self, repository: str = "", **inputs: str) -> Outcome:
        inputs = {name.replace("_", "-"): value for name, value in inputs.items()}
        defaults = {"binary": str(self.program), "manifests": "web.yaml"}
        return run_action(self.workspace, defaults | inputs, self.server_url, repository)

    def publish(self) -> Path:
        """Serves a release of `owner/repo` on loopback, and returns its archive. A script stands for the binary."""
        name = f"rollproof-{VERSION}-" + subprocess.check_output(ACTION_PATH / "platform.sh", text=True).strip()
        write_script(self.home / name / "bin/rollproof", f'exec {shlex.quote(str(self.program))} "$@"')
        site = self.home / "site"
        stem = site / f"owner/repo/releases/download/v{VERSION}" / name
        archive = Path(shutil.make_archive(str(stem), "gztar", self.home, name))
        Path(f"{archive}.sha256").write_text(f"{hashlib.sha256(archive.read_bytes()).hexdigest()}  {archive.name}\n")
        server = self.enterContext(HTTPServer(("127.0.0.1", 0), partial(QuietHandler, directory=str(site))))
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}).start()
        self.addCleanup(server.shutdown)
        self.server_url = f"http://127.0.0.1:{server.server_port}"
        return archive

    def assert_not_installed(self, outcome: Outcome, reason: str) -> None:
        self.assertEqual((outcome.result(), outcome.added_to_path), ((2, "", ""), []), outcome.log)
        self.assertIn(reason, outcome.log)

    def test_a_refuted_upgrade_fails_and_publishes_its_reports(self) -> None:
        outcome = self.action(to="1.36", strategy="kubeadm")
        self.assertEqual(outcome.result(), (1, "1", "refuted"), outcome.log)
        self.assertIn("Deployment shop/web", outcome.summary)
        self.assertEqual(outcome.summary, Path(outcome.outputs["markdown"]).read_text())
        self.assertTrue(json.loads(Path(outcome.outputs["sarif"]).read_text())["runs"][0]["results"])
        self.assertEqual([path.name for path in self.workspace.iterdir()], ["web.yaml"])

    def test_an_upgrade_that_holds_passes(self) -> None:
        outcome = self.action(args=PRE_STOP_FIX, accept="assumed")
        self.assertEqual(outcome.result(), (0, "0", "holds"), outcome.log)

    def test_an_open_assumption_fails_and_names_the_input_that_accepts_it(self) -> None:
        outcome = self.action(args=PRE_STOP_FIX)
        self.assertEqual(outcome.result(), (3, "3", "undecided"), outcome.log)
        self.assertIn("connections = ", outcome.summary)
        self.assertIn("accept: assumed", outcome.summary)

    def test_a_gap_fails_as_undecided(self) -> None:
        (self.workspace / "my widget.yaml").write_text(UNKNOWN_WORKLOAD)
        outcome = self.action(manifests="web.yaml\nmy widget.yaml\n", args=PRE_STOP_FIX)
        self.assertEqual(outcome.result(), (3, "3", "undecided"), outcome.log)

    def test_a_known_finding_passes_with_a_baseline(self) -> None:
        self.action(baseline="baseline.json", args="--update-baseline")
        outcome = self.action(baseline="baseline.json")
        self.assertEqual(outcome.status, 0, outcome.log)
        self.assertIn("shop/web", outcome.summary)

    def test_bad_input_fails_without_a_verdict(self) -> None:
        for manifests, reason in [("missing.yaml", "missing.yaml"), (" \n", "nothing to check")]:
            outcome = self.action(manifests=manifests)
            self.assertEqual((outcome.result(), outcome.outputs["sarif"]), ((2, "2", ""), ""), outcome.log)
            self.assertIn(reason, outcome.log)
            self.assertIn("exited with code 2", outcome.summary)

    def test_inputs_become_literal_arguments_that_rollproof_knows(self) -> None:
        write_script(self.workspace / "echo-arguments", r'printf "%s\n" "$@"')
        options = dict.fromkeys(("release-name", "namespace", "to", "strategy", "facts", "baseline"), "x")
        options |= {"fail-on": "$(echo x) 'y'", "values": "a b.yaml\n\n  c.yaml\n", "accept": "*\noutage:dev/*"}
        options |= {"source": "https://example.com/a@v1=.\ngit@example.com:b.git=../b c", "destination": "live"}
        outcome = self.action(binary="echo-arguments", chart="-chart", args="--strict", **options)
        flags = [f"--{name}={line.strip()}" for name, text in options.items() for line in text.splitlines() if line]
        arguments = outcome.log.splitlines()
        self.assertCountEqual(arguments[3:-3], ["--render", "--strict", *flags])
        self.assertEqual(arguments[-3:], ["--", "-chart", "web.yaml"])
        for flag in flags:
            parsed = subprocess.run([self.program, "run", flag, "--help"], capture_output=True, text=True)
            self.assertNotIn("unexpected argument", parsed.stderr)

    def test_a_destination_is_chosen_among_followed_applications(self) -> None:
        outcome = self.action(destination="live")
        self.assertEqual(outcome.status, 2, outcome.log)
        self.assertIn("no Application deploys to `live`", outcome.log)

    def test_a_long_summary_is_cut_to_what_github_accepts(self) -> None:
        body = 'd="${3#--out=}/a/b"; mkdir -p "$d"; : >"$d/result.json"; yes row | head -n 300000 >"$d/summary.md"'
        write_script(self.workspace / "long-report", body)
        summary = self.action(binary="long-report").summary
        self.assertLess(len(summary), 1 << 20)
        self.assertIn("row\n\nThis summary is cut short", summary[-200:])

    def test_the_binary_comes_from_the_release_of_the_actions_repository(self) -> None:
        self.publish()
        outcome = self.action("owner/repo", binary="")
        self.assertEqual(outcome.result(), (1, "1", "refuted"), outcome.log)
        self.assertTrue(shutil.which("rollproof", path=os.pathsep.join(outcome.added_to_path)))

    def test_a_mirror_replaces_the_release(self) -> None:
        outcome = self.action("other/repo", binary="", release_url=self.publish().parent.as_uri() + "/")
        self.assertEqual(outcome.result(), (1, "1", "refuted"), outcome.log)

    def test_an_archive_without_its_checksum_is_not_installed(self) -> None:
        checksum = Path(f"{self.publish()}.sha256")
        for text in ("0" * 64, ""):
            checksum.write_text(text)
            self.assert_not_installed(self.action("owner/repo", binary=""), "does not match its SHA-256")
        checksum.unlink()
        self.assert_not_installed(self.action("owner/repo", binary=""), "Cannot download")

    def test_a_platform_without_a_release_has_no_name(self) -> None:
        path = f"{self.home / 'bin'}{os.pathsep}{os.environ['PATH']}"
        for machine, name in [("Darwin arm64", "darwin-arm64\n"), ("Darwin x86_64", "")]:
            write_script(self.home / "bin/uname", f"echo {machine}")
            found = subprocess.run(ACTION_PATH / "platform.sh", env={"PATH": path}, capture_output=True, text=True)
            self.assertEqual((found.stdout, found.returncode), (name, 0 if name else 1))

    def test_a_missing_program_is_explained(self) -> None:
        self.assert_not_installed(self.action(binary=""), "used by its local path")
        self.assert_not_installed(self.action(binary="web.yaml"), "not the path of an executable")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    ActionTest.program = Path(sys.argv.pop(1)).resolve()
    unittest.main()
