"""Generates the cases of one upgrade from a seed.

An *edge* case varies the balancer and Traefik in front of a backend that stops safely. A *servers* case varies three
backends behind a Traefik that stops safely. Most choices are dealt from shuffled lists, so that every upgrade has a
similar cost and a similar share of losses.
"""

from random import Random

from . import images, workloads
from .case import PROXY, Balancer, Case, Client, Kind, Route
from .workloads import SERVERS, Traefik

#: One case for each. A store takes the place of the last.
_EDGE_POLICIES = ("Local", "Local", "Cluster", "Local")
#: Each servers case has one of these, because several that start at once would starve two cores.
_HEAVY_SERVERS = ("tomcat", "npm", "gunicorn", "gthread", "uvicorn")
_LIGHT_SERVERS = tuple(name for name in SERVERS if name not in _HEAVY_SERVERS)
_SERVERS_CASES = 2
#: Every fourth seed has Redis Sentinel, and every fourth etcd.
_STORE_PERIOD = 4
#: Requests per second. A loss on keep-alive connections is brief, so only a high rate shows it.
_RPS: dict[Kind, int] = {"new": 10, "cookie": 10, "post": 10, "get": 4}


def generate(seed: int) -> list[Case]:
    random = Random(f"stack-{seed}")
    cases = _servers_cases(random, seed)
    edges = [_edge(random, f"s{seed}-edge{number}", policy) for number, policy in enumerate(_EDGE_POLICIES, 1)]
    if seed % _STORE_PERIOD == 0:
        edges[-1] = _redis(random, f"s{seed}-redis")
    elif seed % _STORE_PERIOD == 2:
        edges[-1] = _etcd(random, f"s{seed}-etcd")
    return cases + edges


def _client(workload: str, route: Route, kind: Kind) -> Client:
    return Client(workload, route, kind, _RPS[kind])


def _keep_alive_kind(random: Random) -> Kind:
    return "post" if random.random() < 0.75 else "get"


def _behind_traefik(name: str, balancer: Balancer, settings: Traefik) -> Case:
    chosen = [f"{key} {value}" for key, value in settings._asdict().items() if value]
    checks = f"{balancer.mode} checks {balancer.fall} x {balancer.interval} s, {balancer.retries} retries"
    return Case(
        name,
        about={PROXY: ", ".join([checks, *chosen])},
        manifests=workloads.traefik(settings),
        facts={PROXY: workloads.TRAEFIK_FACTS},
        balancer=balancer,
    )


def _add_backend(case: Case, name: str, sleep: int, option: str = "") -> None:
    case.about[name] = f"{name}, sleep {sleep} {option}".strip()
    case.manifests += workloads.backend(name, SERVERS[name], sleep, option)
    case.manifests.append(workloads.ingress(name))
    case.facts[name] = SERVERS[name].facts()


def _edge(random: Random, name: str, policy: str) -> Case:
    balancer = Balancer(
        mode="http" if random.random() < 0.15 else "tcp",
        interval=random.choice((2, 2, 3, 5, 10)),
        fall=random.choice((2, 3)),
        retries=3 if random.random() < 0.2 else 0,
    )
    delay = random.choice((0, 3, 5, 10, 15, 25) if policy == "Local" else (0, 0, 1, 5))
    settings = Traefik(policy, replicas=1 if random.random() < 0.1 else 2)
    settings = settings._replace(sleep=delay) if random.random() < 0.65 else settings._replace(grace=delay)
    case = _behind_traefik(name, balancer, settings)
    _add_backend(case, "go", sleep=8)
    case.clients = [_client("go", "ingress", "new"), _client("go", "ingress", _keep_alive_kind(random))]
    return case


def _servers_cases(random: Random, seed: int) -> list[Case]:
    heavy = random.sample(_HEAVY_SERVERS, _SERVERS_CASES)
    light = random.sample(_LIGHT_SERVERS, 2 * _SERVERS_CASES)
    # A backend's sleep, and its annotation for Traefik.
    settings = [
        (0, ""),
        (0, ""),
        (0, ""),
        (random.choice((1, 2)), ""),
        (random.choice((3, 5, 10)), ""),
        (random.choice((0, 5, 10)), random.choice(("sticky.cookie", "sticky.cookie", "nativelb"))),
    ]
    random.shuffle(settings)
    cases = []
    for number in range(1, _SERVERS_CASES + 1):
        proxy = Traefik(sleep=10, throttle=random.choice((0, 0, 0, 1, 5, 10)))
        case = _behind_traefik(f"s{seed}-servers{number}", Balancer(), proxy)
        for server in (heavy.pop(), light.pop(), light.pop()):
            sleep, option = settings.pop()
            _add_backend(case, server, sleep, option)
            route: Route = "ingress" if random.random() < 0.5 else "service"
            case.clients += [
                _client(server, "ingress", "cookie" if option == "sticky.cookie" else "new"),
                _client(server, "service", "new"),
                _client(server, route, _keep_alive_kind(random)),
            ]
        cases.append(case)
    return cases


def _redis(random: Random, name: str) -> Case:
    hooks = {"no hook": {}, "sleep 5": workloads.sleep_hook(5), "failover hook": workloads.FAILOVER_HOOK}
    hook = random.choice(list(hooks))
    image = random.choice((images.REDIS, images.SENTINEL))
    return Case(
        name,
        about={"redis": f"{image}, {hook}"},
        manifests=workloads.redis(image, hooks[hook]),
        facts={"redis": workloads.redis_facts(hooks[hook])},
        clients=[_client("redis", "sentinel", "new")],
    )


def _etcd(random: Random, name: str) -> Case:
    sleep = random.choice((0, 5))
    return Case(
        name,
        about={"etcd": f"etcd, sleep {sleep}"},
        manifests=workloads.etcd(workloads.sleep_hook(sleep)),
        facts={"etcd": workloads.ETCD_FACTS},
        clients=[_client("etcd", "service", "new")],
    )
