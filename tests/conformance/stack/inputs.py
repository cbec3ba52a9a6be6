"""Describes a case to rollproof: its manifests, its true facts and the pace of its upgrade."""

import itertools
import json
import statistics

from ..control_plane import Json
from ..traffic.cluster import WORKERS
from ..traffic.recording import SIMULATED_RESTART_SECONDS
from . import workloads
from .case import PROXY, TIMEOUT, Balancer, Case, Client

#: The real drains have `--delete-emptydir-data`, which Redis needs.
DRAIN = "strategy.delete_emptydir_data=true"
WRITER = "writer"
#: The time between two drains of a case whose pods were all on the last node. It then does not matter.
_DEFAULT_GAP = 30


def manifests(case: Case) -> list[Json]:
    return [*case.manifests, workloads.writer()] if "redis" in case.facts else case.manifests


def truth(case: Case, clients: list[Client], names: list[str]) -> tuple[str, list[str]]:
    """Return the facts file and the `--set` values for the named workloads, with at most one client each."""
    tables = {_table(name): case.facts[name] | {"image_pull": "0s"} for name in names}
    for client in clients:
        table = _table(client.workload)
        if client.route == "sentinel":
            table += f'.callers."default/{WRITER}"'
        tables[table] = tables.get(table, {}) | _client_facts(client)
    if case.balancer and PROXY in names:
        tables[f"{_table(PROXY)}.load_balancer"] = _balancer_facts(case.balancer)
    lines = []
    for table, facts in tables.items():
        lines.append(f"[{table}]\n")
        lines += [f"{key} = {_toml(value)}\n" for key, value in facts.items()]
    return "".join(lines), [DRAIN]


def pace(drains: list[list[float]], pods: dict[str, list[str]]) -> list[str]:
    """Return the `--set` values that give the kubeadm strategy the real placement and pace.

    As in the traffic suite, the time between two drains of a case is simulated as the installation of packages.
    """
    gaps = [began - ended for (_, ended, evicted), (began, _, _) in itertools.pairwise(drains) if evicted]
    gap = round(statistics.mean(gaps or [_DEFAULT_GAP]))
    install = max(0, gap - SIMULATED_RESTART_SECONDS)
    nodes = ",".join(_toml({"name": worker}) for worker in WORKERS)
    return [
        f"node_pool.workers.count={len(WORKERS)}",
        f"node_pool.workers.nodes=[{nodes}]",
        f'strategy.install="{install}s"',
        *(f"app.{name}.pods={_toml(placement)}" for name, placement in pods.items()),
    ]


def _table(workload: str) -> str:
    return f'workload."default/{workload}"'


def _client_facts(client: Client) -> Json:
    return {
        "rps": client.rps,
        "connections": "keep-alive" if client.keeps_alive else "new",
        "idempotent": client.kind == "get",
        "timeout": f"{TIMEOUT}s",
    }


def _balancer_facts(balancer: Balancer) -> Json:
    return {
        "preset": "haproxy",
        "interval": f"{balancer.interval}s",
        "timeout": "1s",
        "unhealthy_threshold": balancer.fall,
        "healthy_threshold": balancer.rise,
        "next_tries": balancer.retries,
        "connect_timeout": "1s",
        "per_request": balancer.mode == "http",
    }


def _toml(value: object) -> str:
    if isinstance(value, dict):
        return "{" + ",".join(f"{key}={_toml(item)}" for key, item in value.items()) + "}"
    return json.dumps(value, separators=(",", ":"))
