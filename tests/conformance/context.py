"""Checks `--context` against a real control plane, and `--render` against the real kustomize and helm.

With the programs that `.ci/conformance` installs:

    PYTHONPATH=tests python3 -m conformance.context --rollproof target/debug/rollproof --tools target/kubernetes/bin
"""

import argparse
import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from .control_plane import ADMIN, LOOPBACK, TIMEOUT_SECONDS, VIEWER, ClusterError, ControlPlane, Json

#: Is part of every Secret, ConfigMap and environment value.
MARKER = "m4rker"
NAMESPACE = "shop"
GROUP = "example.com"
EXIT_REFUTED, EXIT_BAD_INPUT, EXIT_UNDECIDED = 1, 2, 3
DENIED, NOT_LISTED = "E0320", "E0321"
#: The built-in kinds that rollproof reads and the `view` role cannot list.
HIDDEN_FROM_VIEW = {
    "APIService",
    "IngressClass",
    "MutatingWebhookConfiguration",
    "Node",
    "PersistentVolume",
    "PriorityClass",
    "StorageClass",
    "ValidatingWebhookConfiguration",
}


class CheckFailed(Exception):
    """rollproof did not behave as documented."""


def expect(holds: bool, claim: str, evidence: object) -> None:
    if not holds:
        raise CheckFailed(f"{claim}\n{evidence}")
    print(f"ok  {claim}", flush=True)


@dataclass(frozen=True)
class Rollproof:
    """Runs the program in `folder`, with `tools` as its whole PATH and with a kubeconfig of the test's own."""

    program: Path
    tools: Path
    folder: Path

    def run(self, kubeconfig: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
        environment = {"PATH": str(self.tools), "KUBECONFIG": str(kubeconfig), "HOME": str(kubeconfig.parent)}
        command = [str(self.program), *arguments]
        result = subprocess.run(command, cwd=self.folder, env=environment, capture_output=True, text=True, check=False)
        if MARKER in result.stdout + result.stderr:
            raise CheckFailed(f"a configuration value is in the output\n{result}")
        return result


def manifest(api_version: str, kind: str, name: str, **body: object) -> Json:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **body}


def deployment() -> Json:
    container = {
        "name": "web",
        "image": "nginx",
        "env": [{"name": "PASSWORD", "value": MARKER}],
        "envFrom": [{"configMapRef": {"name": "settings"}}],
    }
    template = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [container]}}
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    return manifest("apps/v1", "Deployment", "web", spec=spec)


def blocking_budget() -> Json:
    spec = {"maxUnavailable": 0, "selector": {"matchLabels": {"app": "web"}}}
    return manifest("policy/v1", "PodDisruptionBudget", "web", spec=spec)


def definition(kind: str, field: str) -> Json:
    """Return a CustomResourceDefinition whose spec has one integer field."""
    plural = f"{kind.lower()}s"
    schema = {"type": "object", "properties": {"spec": {"type": "object", "properties": {field: {"type": "integer"}}}}}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    spec = {"group": GROUP, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": [version]}
    return manifest("apiextensions.k8s.io/v1", "CustomResourceDefinition", f"{plural}.{GROUP}", spec=spec)


def kubectl(plane: ControlPlane, *arguments: str, stdin: str = "") -> str:
    result = plane.kubectl(*arguments, stdin=stdin)
    if result.returncode != 0:
        raise ClusterError(result.stderr)
    return result.stdout


def apply(plane: ControlPlane, *objects: Json) -> None:
    items = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
    kubectl(plane, "apply", f"--namespace={NAMESPACE}", "--validate=false", "--filename=-", stdin=items)


def wait_until(is_done: Callable[[], bool], goal: str) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not is_done():
        if time.monotonic() > deadline:
            raise ClusterError(f"timed out waiting for {goal}")
        time.sleep(0.5)


def populate(plane: ControlPlane) -> None:
    """Create nodes, a Deployment with ready pods, Events, custom resources and a user with the `view` role."""
    ready = [{"type": "Ready", "status": "True"}]
    node_status = {
        "allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"},
        "conditions": ready,
        "nodeInfo": {"kubeletVersion": plane.call("GET", "/version")["gitVersion"]},
    }
    for name in ("a", "b", "c"):
        plane.call("POST", "/api/v1/nodes", manifest("v1", "Node", name, status=node_status))
    custom = {"Database": "instances", "Record": "ttl", "SealedSecret": "version"}
    apply(
        plane,
        manifest("v1", "Namespace", NAMESPACE),
        manifest("v1", "Secret", "key", stringData={"key": MARKER}),
        manifest("v1", "ConfigMap", "settings", data={"TOKEN": MARKER}),
        deployment(),
        *(definition(kind, field) for kind, field in custom.items()),
    )
    kubectl(plane, "wait", "--for=condition=Established", f"--timeout={TIMEOUT_SECONDS}s", "crd", "--all")
    for kind in custom:
        path = f"/apis/{GROUP}/v1/namespaces/{NAMESPACE}/{kind.lower()}s"
        plane.call("POST", path, manifest(f"{GROUP}/v1", kind, "one"))
    kubectl(plane, "create", "clusterrolebinding", VIEWER, "--clusterrole=view", f"--user={VIEWER}")

    pods = f"/api/v1/namespaces/{NAMESPACE}/pods"
    scheduled = f"{pods}?fieldSelector=spec.nodeName!%3D"
    wait_until(lambda: len(plane.call("GET", scheduled)["items"]) == deployment()["spec"]["replicas"], "the pods")
    for pod in plane.call("GET", pods)["items"]:
        running = {"status": {"phase": "Running", "conditions": ready}}
        plane.call("PATCH", f"{pods}/{pod['metadata']['name']}/status", running)
    subject = {"kind": "Pod", "namespace": NAMESPACE, "name": "web-old"}
    for name, event_type, reason in (("hook", "Warning", "FailedPreStopHook"), ("stop", "Normal", "Killing")):
        event = manifest("v1", "Event", name, type=event_type, reason=reason, involvedObject=subject)
        plane.call("POST", f"/api/v1/namespaces/{NAMESPACE}/events", event)
    view = "/apis/rbac.authorization.k8s.io/v1/clusterroles/view"
    wait_until(lambda: bool(plane.call("GET", view).get("rules")), "the aggregation of the view role")


def imported(result: subprocess.CompletedProcess[str]) -> Json:
    if result.returncode != 0:
        raise CheckFailed(f"the import failed\n{result}")
    answer: Json = json.loads(result.stdout)
    return answer


def warned(answer: Json, code: str) -> set[str]:
    return {message["place"] for message in answer["messages"] if message["code"] == code}


def check_administrator(plane: ControlPlane, rollproof: Rollproof) -> None:
    config = plane.kubeconfig()
    answer = imported(rollproof.run(config, "import", "--context", ADMIN, "-o", "json"))
    kinds = {row["kind"] for row in answer["kinds"]}
    wanted = {"Node", "Deployment", "Pod", "ConfigMap", "Event", "Database", "Record"}
    expect(wanted <= kinds, "an administrator reads built-in and custom kinds", kinds)
    expect(not {"Secret", "SealedSecret"} & kinds, "kinds that hold secrets are not read", kinds)
    expect("PodDisruptionBudget" not in str(answer["messages"]), "a cluster may have no PDBs", answer["messages"])
    version = plane.call("GET", "/version")["gitVersion"].removeprefix("v")
    expect(f'"{version}"  # read <cluster>/version' in answer["scenario"], "the server version is read", answer)

    for options in ([], ["--context", ADMIN]):
        command = rollproof.run(config, "import", "--print-command", *options).stdout.split()
        with tempfile.NamedTemporaryFile("w", suffix=".yaml") as dump:
            print(kubectl(plane, *command[1:]), file=dump, flush=True)
            from_dump = imported(rollproof.run(config, "import", dump.name, "-o", "json"))
        missing = kinds - {row["kind"] for row in from_dump["kinds"]}
        expected = set() if options else {"Database", "Record"}
        expect(missing == expected, f"{' '.join(['--print-command', *options])} exports the same kinds", missing)


def check_viewer(plane: ControlPlane, rollproof: Rollproof) -> None:
    config = plane.kubeconfig(VIEWER)
    answer = imported(rollproof.run(config, "import", "--context", VIEWER, "-o", "json"))
    denied = warned(answer, DENIED)
    expect(denied == HIDDEN_FROM_VIEW | {f"Database.{GROUP}"}, "each kind that `view` cannot list is reported", denied)
    expect(warned(answer, NOT_LISTED) == {f"Record.{GROUP}"}, "a custom kind without pods is only noted", answer)

    result = rollproof.run(config, "run", "--context", VIEWER, "--no-out")
    output = result.stderr + result.stdout
    print(output)
    is_gap = result.returncode == EXIT_UNDECIDED and "denied:Node" in result.stdout
    expect(is_gap, "the verdict is UNDECIDED and names the gap denied:Node", result)
    expect(output.count("kind: ClusterRole\nmetadata") == 1, "the ClusterRole is printed once", result)
    role = result.stderr.partition("\n---\n")[2].partition("\n...\n")[0]
    kubectl(plane, "apply", "--validate=false", "--filename=-", stdin=role)
    granted = imported(rollproof.run(config, "import", "--context", VIEWER, "-o", "json"))
    expect(not warned(granted, DENIED), "applying the printed ClusterRole closes every gap", granted["messages"])


def check_verdict(plane: ControlPlane, rollproof: Rollproof) -> None:
    apply(plane, blocking_budget())
    result = rollproof.run(plane.kubeconfig(), "run", "--context", ADMIN, "--write", "html,junit,sarif,markdown")
    expect(result.returncode == EXIT_REFUTED, "a PDB that blocks every drain refutes the upgrade", result)
    files = [path for path in rollproof.folder.rglob("*") if path.is_file()]
    leaks = [path for path in files if MARKER.encode() in path.read_bytes()]
    expect(bool(files) and not leaks, "no written file contains a configuration value", leaks)


def check_failures(plane: ControlPlane, rollproof: Rollproof) -> None:
    bad_token = plane.folder / "bad-token.kubeconfig"
    config = json.loads(plane.kubeconfig().read_text())
    config["users"][0]["user"]["token"] = "expired"
    bad_token.write_text(json.dumps(config))
    for kubeconfig, context, cause in (
        (plane.kubeconfig(), "missing", "get-contexts"),
        (bad_token, ADMIN, "You must be logged in"),
    ):
        result = rollproof.run(kubeconfig, "run", "--context", context)
        expect(result.returncode == EXIT_BAD_INPUT and cause in result.stderr, f"exit 2 with `{cause}`", result)


def check_stopped_cluster(kubeconfig: Path, rollproof: Rollproof) -> None:
    result = rollproof.run(kubeconfig, "run", "--context", ADMIN)
    is_named = f"server {LOOPBACK}:" in result.stderr and "was refused" in result.stderr
    expect(result.returncode == EXIT_BAD_INPUT and is_named, "exit 2 when the cluster is unreachable", result)


def write_files(folder: Path, files: dict[str, Json | str]) -> None:
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content if isinstance(content, str) else json.dumps(content))


def check_render(kubeconfig: Path, rollproof: Rollproof) -> None:
    function = manifest(f"{GROUP}/v1", "Function", "f")
    function["metadata"]["annotations"] = {"config.kubernetes.io/function": "exec: {path: ./function.sh}"}
    write_files(
        rollproof.folder,
        {
            "base/kustomization.yaml": {"resources": ["web.yaml"]},
            "base/web.yaml": deployment(),
            "overlay/kustomization.yaml": {"resources": ["../base"], "replicas": [{"name": "web", "count": 5}]},
            "broken/kustomization.yaml": {"resources": ["../base"], "patches": [{"patch": f"value: {MARKER}"}]},
            "exec/kustomization.yaml": {"resources": ["../base"], "transformers": ["function.yaml"]},
            "exec/function.yaml": function,
            "exec/function.sh": f"#!/bin/sh\n: >'{rollproof.folder}/executed'\n",
            "chart/Chart.yaml": {"apiVersion": "v2", "name": "shop", "version": "1.0.0"},
            "chart/values.yaml": {"replicas": 5},
            "chart/templates/web.yaml": json.dumps(deployment()).replace(": 2,", ": {{ .Values.replicas }},"),
        },
    )
    (rollproof.folder / "exec/function.sh").chmod(0o755)
    for tool, directory in (("kustomize", "overlay"), ("kubectl", "overlay"), ("helm", "chart")):
        if tool == "helm" and not (rollproof.tools / tool).exists():
            print(f"SKIPPED  --render with helm, which is not in {rollproof.tools}")
            continue
        with tempfile.TemporaryDirectory() as only_tool:
            Path(only_tool, tool).symlink_to(rollproof.tools / tool)
            alone = Rollproof(rollproof.program, Path(only_tool), rollproof.folder)
            result = alone.run(kubeconfig, "import", directory, "--render")
        expect("replicas = 5 " in result.stdout, f"--render works with only {tool} on PATH", result)
    result = rollproof.run(kubeconfig, "run", "broken", "--render")
    expect(result.returncode == EXIT_BAD_INPUT, "a broken patch exits 2 without being quoted", result)
    result = rollproof.run(kubeconfig, "run", "exec", "--render")
    is_refused = result.returncode == EXIT_BAD_INPUT and "needs a plugin" in result.stderr
    expect(is_refused and not (rollproof.folder / "executed").exists(), "an exec function is not run", result)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rollproof", type=Path, required=True, help="the program to check")
    parser.add_argument("--tools", type=Path, required=True, help="folder with the Kubernetes programs")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as home:
        rollproof = Rollproof(arguments.rollproof.resolve(), arguments.tools.resolve(), Path(home, "work"))
        rollproof.folder.mkdir()
        kubeconfig = Path(home, "kubeconfig")
        try:
            with ControlPlane.start(rollproof.tools) as plane:
                populate(plane)
                for check in (check_administrator, check_viewer, check_verdict, check_failures):
                    check(plane, rollproof)
                config = json.loads(plane.kubeconfig().read_text())
                del config["clusters"][0]["cluster"]["certificate-authority"]  # It is deleted with the control plane.
                kubeconfig.write_text(json.dumps(config))
            check_stopped_cluster(kubeconfig, rollproof)
            check_render(kubeconfig, rollproof)
        except (CheckFailed, ClusterError) as error:
            print(f"FAILED  {error}", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
