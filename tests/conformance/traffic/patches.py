"""Finds generated workloads that rollproof refutes, and applies its patches to them."""

import json
import subprocess
from pathlib import Path

from ..control_plane import ClusterError, Json
from . import rollproof
from .cluster import WORKERS
from .generator import generate

#: Ends the search if rollproof refutes or patches almost nothing. Estimate.
_CANDIDATES_PER_WORKLOAD = 10
OPTIONS = (f"--facts={rollproof.FACTS}", f"--set=node_pool.workers.count={len(WORKERS)}")
#: The real cluster cannot follow advice on these.
KEEP = ("--keep=strategy", "--keep=node_pool")


def patched_cases(tools: Path, binary: Path, count: int) -> list[Json]:
    """Return the first `count` refuted workloads with new connections whose patch rollproof says holds, patched."""
    cases: list[Json] = []
    for number in range(1, count * _CANDIDATES_PER_WORKLOAD + 1):
        workload = generate(f"p{number}")
        if not workload.keep_alive and (case := _patch(tools, binary, workload.case())):
            cases.append(case)
        if len(cases) == count:
            return cases
    raise ClusterError(f"only {len(cases)} of {count} workloads are refuted and have a patch that holds")


def _patch(tools: Path, binary: Path, case: Json) -> Json | None:
    with rollproof.inputs(case) as folder:
        if rollproof.call(binary, folder, "run", "--no-out", *OPTIONS)["verdict"] != "refuted":
            return None
        patch = rollproof.call(binary, folder, "advise", "--patch=patch", *OPTIONS, *KEEP).get("patch")
        if not patch or patch["verdict"] != "holds" or not patch["included"]:
            print(f"{case['name']} ({', '.join(case['hazards'])}) is left out: no patch alone holds", flush=True)
            return None
        return case | {"manifests": apply_patch(tools, folder), "patch": patch["included"]}


def apply_patch(tools: Path, folder: Path) -> list[Json]:
    """Return the manifests in `folder` with the changes that `advise --patch=patch` wrote there."""
    kustomization = {"resources": [rollproof.MANIFESTS], "components": ["patch"]}
    (folder / "kustomization.yaml").write_text(json.dumps(kustomization))
    built = subprocess.check_output([tools / "kustomize", "build", folder])
    # kustomize prints only YAML. Removing an annotation that no object has converts it without a cluster.
    convert = [str(tools / "kubectl"), "annotate", "--local", "--filename=-", "--output=jsonpath={@}{'\\n'}", "none-"]
    return [json.loads(line) for line in subprocess.check_output(convert, input=built).splitlines()]
