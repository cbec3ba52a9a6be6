"""A case is one namespace of an upgrade: the manifests that a team would write, their true facts, and their clients."""

from dataclasses import dataclass, field
from typing import Literal

from ..control_plane import Json

PROXY = "traefik"
#: How long a client waits for an answer, in seconds.
TIMEOUT = 3

#: `ingress` passes HAProxy and Traefik, `service` calls the cluster IP, and `sentinel` asks Sentinel for the master.
Route = Literal["ingress", "service", "sentinel"]
#: `new` is a POST on a new connection, and `cookie` the same with cookies. `post` and `get` use keep-alive.
Kind = Literal["new", "cookie", "post", "get"]


@dataclass(frozen=True)
class Client:
    workload: str
    route: Route
    kind: Kind
    rps: int

    @property
    def keeps_alive(self) -> bool:
        return self.kind in ("post", "get")

    @property
    def path(self) -> list[str]:
        """The workloads that its requests pass."""
        return [PROXY, self.workload] if self.route == "ingress" else [self.workload]


@dataclass(frozen=True)
class Balancer:
    """HAProxy in front of the node ports. The defaults are those of rollproof's `haproxy` preset."""

    mode: Literal["tcp", "http"] = "tcp"
    #: The seconds between two health checks of a node.
    interval: int = 2
    fall: int = 3
    rise: int = 2
    #: How many other nodes it tries if a connection fails.
    retries: int = 0


@dataclass
class Case:
    name: str
    #: What the generator chose, by workload.
    about: dict[str, str] = field(default_factory=dict)
    manifests: list[Json] = field(default_factory=list)
    #: The keys of a facts file, by workload.
    facts: dict[str, Json] = field(default_factory=dict)
    clients: list[Client] = field(default_factory=list)
    balancer: Balancer | None = None
    #: The scenario keys that a patch of `advise` has changed in the manifests.
    patch: list[str] = field(default_factory=list)

    @classmethod
    def from_json(cls, fields: Json) -> "Case":
        """The inverse of `dataclasses.asdict`."""
        case = cls(**fields)
        case.clients = [Client(**client) for client in fields["clients"]]
        if fields["balancer"]:
            case.balancer = Balancer(**fields["balancer"])
        return case

    @property
    def fixed(self) -> set[str]:
        """The workloads that the patch has changed."""
        return {key.split(".")[1] for key in self.patch if key.startswith("app.")} & set(self.facts)
