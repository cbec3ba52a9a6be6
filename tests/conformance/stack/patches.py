"""Applies the patches that `advise` tested with true facts to generated cases."""

from dataclasses import replace
from pathlib import Path
from random import Random

from ..control_plane import ClusterError
from ..objects import name_of
from ..traffic import rollproof
from ..traffic.patches import KEEP, OPTIONS, apply_patch
from . import inputs
from .case import PROXY, Case
from .generator import generate

#: Requests per second. At 20, a full upgrade takes three quarters of two cores.
_RPS = 12
#: The most workloads in one upgrade, counting each Traefik. Estimate.
_CAPACITY = 20


def patched_upgrades(tools: Path, binary: Path, first_seed: int, count: int) -> list[list[Case]]:
    """Return patched cases in which at least `count` workloads have a fix, divided into upgrades."""
    cases: list[Case] = []
    fixes = 0
    for seed in range(first_seed, first_seed + count):
        for case in generate(seed):
            if patched := _patch(tools, binary, _with_new_connections(case)):
                cases.append(patched)
                fixes += len(patched.fixed)
            if fixes >= count:
                return _divide(cases)
    raise ClusterError(f"{count} seeds gave only {fixes} fixes that hold")


def _with_new_connections(case: Case) -> Case:
    """Keep one client with new connections per workload, because a facts file describes only one."""
    random = Random(case.name)
    clients = []
    for name in case.facts:
        candidates = [client for client in case.clients if client.workload == name and not client.keeps_alive]
        if candidates:
            # The first is the one through Traefik.
            client = candidates[0] if random.random() < 0.75 else candidates[-1]
            clients.append(replace(client, rps=_RPS))
    direct = [client.workload for client in clients if client.route != "ingress"]
    manifests = [obj for obj in case.manifests if obj["kind"] != "Ingress" or name_of(obj) not in direct]
    facts = case.facts
    if len(direct) == len(clients):
        manifests = [obj for obj in manifests if name_of(obj) != PROXY]
        facts = {name: facts[name] for name in direct}
    balancer = case.balancer if PROXY in facts else None
    return replace(case, manifests=manifests, facts=facts, clients=clients, balancer=balancer)


def _patch(tools: Path, binary: Path, case: Case) -> Case | None:
    facts, overrides = inputs.truth(case, case.clients, list(case.facts))
    options = [*OPTIONS, *(f"--set={value}" for value in overrides)]
    with rollproof.inputs({"manifests": inputs.manifests(case), "facts": facts}) as folder:
        verdict = rollproof.call(binary, folder, "run", "--no-out", *options)["verdict"]
        if verdict != "refuted":
            print(f"{case.name} is not patched: {verdict.upper()}", flush=True)
            return None
        patch = rollproof.call(binary, folder, "advise", "--patch=patch", *options, *KEEP).get("patch")
        if not patch or patch["verdict"] != "holds" or not patch["included"]:
            print(f"{case.name} is not patched: no patch alone holds", flush=True)
            return None
        manifests = [obj for obj in apply_patch(tools, folder) if name_of(obj) != inputs.WRITER]
    print(f"{case.name} is patched: {', '.join(patch['included'])}", flush=True)
    return replace(case, name=f"{case.name}-fixed", manifests=manifests, patch=patch["included"])


def _divide(cases: list[Case]) -> list[list[Case]]:
    upgrades: list[list[Case]] = [[]]
    for case in cases:
        size = sum(len(other.facts) for other in upgrades[-1])
        if size + len(case.facts) > _CAPACITY:
            upgrades.append([])
        upgrades[-1].append(case)
    return upgrades
