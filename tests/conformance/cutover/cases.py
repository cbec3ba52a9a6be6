"""The cut-overs that are recorded, and the scenario that describes each to rollproof."""

from dataclasses import dataclass
from typing import Literal

CLIENTS = 40
#: Of all clients of one kind together.
RPS = 80
TIMEOUT_SECONDS = 2
#: Unbound counts a TTL in whole seconds, so it can serve an address for up to one more.
PROPAGATION_SECONDS = 1


@dataclass(frozen=True)
class Cutover:
    """All times are in seconds."""

    #: `connections` and `requests` are HAProxy in TCP and in HTTP mode.
    by: Literal["dns", "connections", "requests"]
    clients: tuple[Literal["new", "kept-alive"], ...]
    soak: int
    #: `kill` closes the old server's connections. `freeze` leaves them without an answer, as a deleted balancer does.
    retire: Literal["kill", "freeze"]
    ttl: int = 20
    #: nginx's `keepalive_time`. 0 means none.
    age: int = 0

    def describe(self) -> str:
        by = f"DNS with a TTL of {self.ttl} s" if self.by == "dns" else f"HAProxy by {self.by}"
        age = f", age {self.age} s" if self.age else ""
        return f"{by}, {' and '.join(self.clients)} connections{age}, soak {self.soak} s, {self.retire}"

    def warm_up(self) -> int:
        """The time over which the clients start: one period of the caches, or else of the connections."""
        return self.ttl if self.by == "dns" else max(self.age, 2)

    def scenario(self) -> str:
        keys = [f'cutover = "dns"\nttl = "{self.ttl}s"\nstale_clients = 0']
        if self.by != "dns":
            keys = [f'cutover = "load-balancer"\nbalancing = "{self.by}"']
        if self.age:
            keys.append(f'connection_age = "{self.age}s"')
        return "\n".join(
            [
                'schema = 1\ncluster.version = { from = "1.35.4", to = "1.36.2" }',
                'node_pool = [{ name = "workers", count = 2 },',
                '  { name = "clients", count = 1, upgrade = false, runs_apps = false }]',
                '[strategy]\nname = "second-cluster"\nsteps = 1',
                f'soak = "{self.soak}s"\npropagation = "{PROPAGATION_SECONDS}s"',
                *keys,
                "[app.web]\nreplicas = 2",
                *map(_traffic, self.clients),
                "",
            ]
        )


def _traffic(kind: str) -> str:
    pool = f"\npool_size = {CLIENTS}" if kind == "kept-alive" else ""
    return (
        f'[app.web.traffic.{kind}]\nfrom = "pool:clients"\nconnections = "{kind}"{pool}\n'
        f'rps = {RPS}\ntimeout = "{TIMEOUT_SECONDS}s"'
    )


CASES = [
    Cutover("dns", ("new",), soak=2, retire="kill"),
    Cutover("dns", ("new",), soak=10, retire="freeze"),
    Cutover("dns", ("new",), soak=8, retire="kill", ttl=30),
    Cutover("dns", ("new",), soak=17, retire="kill"),
    Cutover("dns", ("new",), soak=22, retire="kill"),
    Cutover("dns", ("new", "kept-alive"), soak=6, retire="kill"),
    Cutover("dns", ("new", "kept-alive"), soak=25, retire="freeze"),
    Cutover("dns", ("new", "kept-alive"), soak=25, retire="kill"),
    Cutover("dns", ("new", "kept-alive"), soak=14, retire="freeze", ttl=10, age=15),
    Cutover("dns", ("new", "kept-alive"), soak=27, retire="freeze", ttl=10, age=15),
    Cutover("connections", ("new",), soak=2, retire="kill"),
    Cutover("connections", ("kept-alive",), soak=20, retire="freeze"),
    Cutover("connections", ("kept-alive",), soak=6, retire="freeze", age=20),
    Cutover("connections", ("kept-alive",), soak=22, retire="freeze", age=20),
    Cutover("requests", ("new", "kept-alive"), soak=2, retire="freeze"),
]
