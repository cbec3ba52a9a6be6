"""Generates workloads from a seed: each starts out sound, and most then get one or two hazards.

All shares and ranges are estimates. They keep each drain short, and never block it. Times are in seconds.
"""

import math
from collections.abc import Callable
from copy import deepcopy
from random import Random

from . import images
from .workload import Container, Hook, OnSigterm, Workload

SOUND_SHARE = 0.4
SECOND_HAZARD_SHARE = 0.25
#: From this seed on, each Service selects two workloads.
FIRST_TWIN_SEED = 100
#: The replicas of a workload and of its twin: canaries, and Deployments that are split over two kinds of nodes.
_TWIN_REPLICAS = ((2, 1), (2, 1), (3, 1), (1, 1), (1, 1), (1, 1), (2, 2))
#: The time that a sound workload allows for its endpoint to be removed.
_SLEEPS = (5, 6, 7)
#: The time by which a sound container outlasts the one that calls it, and the grace period outlasts all of them.
_MARGIN = 3
_SLOW_STARTS = (3, 5, 8)
_HOOKS: tuple[Hook, ...] = ("sleep", "sleep", "sleep", "exec", "shell")


def generate(name: str) -> Workload:
    """Return the workload of this name, which is its seed."""
    rng = Random(name)
    workload = _sound(name, rng)
    wanted = 0 if rng.random() < SOUND_SHARE else 1 + (rng.random() < SECOND_HAZARD_SHARE)
    shuffled = rng.sample(list(_HAZARDS), sum(_HAZARDS.values()), counts=_HAZARDS.values())
    for hazard in dict.fromkeys(shuffled):
        if len(workload.hazards) < wanted and hazard(workload, rng):
            workload.hazards.append(hazard.__name__.strip("_").replace("_", "-"))
    return workload


def generate_twins(name: str) -> Workload:
    """Return a workload with a twin, which alone may have a hazard."""
    rng = Random(name)
    workload = _sound(name, rng)
    workload.kind = "Deployment"
    twin = deepcopy(workload)
    twin.name = f"{name}-twin"
    workload.twin = twin
    workload.replicas, twin.replicas = rng.choice(_TWIN_REPLICAS)
    scope = rng.choice(("both", "both", "own", "none"))
    workload.shares_budget = scope == "both"
    workload.budget = {} if scope == "none" else {"maxUnavailable": 1}
    workload.hazards.append(f"twin-budget-{scope}")
    if hazard := rng.choice((None, None, None, None, _no_hooks, _no_probes)):
        hazard(twin, rng)
        workload.hazards.append(f"twin{hazard.__name__.replace('_', '-')}")
    return workload


def _sound(name: str, rng: Random) -> Workload:
    replicas = rng.choice((2, 2, 2, 3))
    keep_alive = rng.random() < 0.3
    workload = Workload(
        name,
        [Container("app", images.API, start_up=rng.choice((0, 0, 1, 3)), sleep=rng.choice(_SLEEPS))],
        kind="StatefulSet" if rng.random() < 0.2 else "Deployment",
        replicas=replicas,
        budget=rng.choice(({"maxUnavailable": 1}, {"minAvailable": replicas - 1})),
        probe_period=rng.choice((2, 3, 5)),
        latency=rng.choice((0.02, 0.02, 0.02, 0.2, 1)),
        keep_alive=keep_alive,
        idempotent=rng.random() < 0.6,
    )
    app = workload.app
    app.probe = rng.choice(("tcp", "http", "http"))
    behaviours: list[OnSigterm] = ["close-idle", "close-idle", "drain"]
    if not keep_alive:
        behaviours += ["exit", "exit", "ignore"]
    app.on_sigterm = "drain" if keep_alive and not workload.idempotent else rng.choice(behaviours)
    # nginx cannot protect a POST on a keep-alive connection.
    if rng.random() < 0.45 and (workload.idempotent or not keep_alive):
        _add_nginx(workload, rng)
    if rng.random() < 0.3:
        _add_database_proxy(workload, rng)
    if rng.random() < 0.25:
        ignores = rng.random() < 0.6
        logs = Container("logs", images.LOG_SHIPPER, "ignore" if ignores else "exit", native=rng.random() < 0.25)
        workload.containers.append(logs)
    if rng.random() < 0.15:
        workload.containers.insert(0, Container("migrate", images.MIGRATE, start_up=rng.choice((1, 3))))
    if rng.random() < 0.1:
        workload.service["sessionAffinity"] = "ClientIP"

    hook = rng.choice(_HOOKS)
    for container in workload.containers:
        container.hook = hook
    if any(container.on_sigterm == "ignore" for container in workload.containers) or rng.random() < 0.7:
        workload.grace = max(container.sleep for container in workload.containers) + _MARGIN
    return workload


def _add_nginx(workload: Workload, rng: Random) -> None:
    app = workload.app
    nginx = Container("nginx", images.NGINX, "close-idle", sleep=app.sleep, probe=rng.choice(("http", "local", "tcp")))
    if nginx.probe == "http" and rng.random() < 0.5:
        app.probe = "none"
    if workload.keep_alive:
        # nginx must close its connections while the application still answers.
        app.sleep += _MARGIN
    elif rng.random() < 0.3:
        nginx.native, nginx.sleep = True, 0
    elif rng.random() < 0.25:
        nginx.image, nginx.on_sigterm = images.NGINX_SIGTERM, "exit"
    workload.containers.insert(rng.randrange(2), nginx)


def _add_database_proxy(workload: Workload, rng: Random) -> None:
    proxy = Container("db-proxy", rng.choice(images.DATABASE_PROXIES), rng.choice(("exit", "close-idle")), probe="tcp")
    proxy.native = rng.random() < 0.4
    if not proxy.native:
        proxy.sleep = workload.app.sleep + (_MARGIN + math.ceil(workload.latency) if workload.keep_alive else 0)
    workload.containers.append(proxy)


# Each hazard returns whether it applies, and changes the workload only if it does.


def _no_hooks(workload: Workload, _: Random) -> bool:
    for container in workload.containers:
        container.sleep = 0
    return True


def _one_hook_missing(workload: Workload, rng: Random) -> bool:
    hooked = [container for container in workload.containers if container.sleep]
    if len(hooked) > 1:
        rng.choice(hooked).sleep = 0
    return len(hooked) > 1


def _hook_on_proxy_only(workload: Workload, rng: Random) -> bool:
    if nginx := workload.find("nginx"):
        nginx.sleep, workload.app.sleep = nginx.sleep or rng.choice(_SLEEPS), 0
    return nginx is not None


def _backend_stops_first(workload: Workload, rng: Random) -> bool:
    caller = workload.find("nginx") or workload.app
    backends = [container for container in workload.needed if container is not caller and not container.native]
    if backends:
        caller.sleep, rng.choice(backends).sleep = max(_SLEEPS), _MARGIN
        workload.keep_alive = True
    return bool(backends)


def _no_probes(workload: Workload, rng: Random) -> bool:
    for container in workload.containers:
        container.probe = "none"
    workload.app.start_up = rng.choice(_SLOW_STARTS)
    return True


def _probe_stops_at_proxy(workload: Workload, rng: Random) -> bool:
    if nginx := workload.find("nginx"):
        nginx.probe, workload.app.probe = rng.choice(("local", "tcp")), "none"
        workload.app.start_up = rng.choice(_SLOW_STARTS)
    return nginx is not None


def _slow_database_proxy(workload: Workload, rng: Random) -> bool:
    if proxy := workload.find("db-proxy"):
        proxy.probe, proxy.start_up = "none", max(_SLOW_STARTS)
    return proxy is not None


def _one_replica(workload: Workload, rng: Random) -> bool:
    workload.replicas, workload.budget = 1, rng.choice(({}, {"maxUnavailable": 1}))
    return True


def _one_replica_slow_init(workload: Workload, rng: Random) -> bool:
    workload.containers = [container for container in workload.containers if container.role != "migrate"]
    workload.containers.insert(0, Container("migrate", images.MIGRATE, start_up=rng.choice((10, 14))))
    return _one_replica(workload, rng)


def _no_budget(workload: Workload, _: Random) -> bool:
    workload.budget = {}
    return True


def _requests_outlast_grace(workload: Workload, rng: Random) -> bool:
    workload.latency = rng.choice((6, 8))
    workload.grace = max(container.sleep for container in workload.containers) + 1
    return True


def _exit_with_long_requests(workload: Workload, rng: Random) -> bool:
    workload.latency = 8
    rng.choice([container for container in workload.needed if container.role != "nginx"]).on_sigterm = "exit"
    return True


def _publish_not_ready(workload: Workload, rng: Random) -> bool:
    workload.service["publishNotReadyAddresses"] = True
    workload.app.start_up = rng.choice(_SLOW_STARTS)
    return True


def _keep_alive_unprepared(workload: Workload, rng: Random) -> bool:
    if workload.keep_alive:
        return False
    workload.keep_alive, workload.latency = True, rng.choice((0.2, 1))
    return True


#: With their weights, which are higher for those that apply to few workloads.
_HAZARDS: dict[Callable[[Workload, Random], bool], int] = {
    _no_hooks: 2,
    _one_hook_missing: 6,
    _hook_on_proxy_only: 4,
    _backend_stops_first: 4,
    _no_probes: 2,
    _probe_stops_at_proxy: 4,
    _slow_database_proxy: 6,
    _one_replica: 3,
    _one_replica_slow_init: 2,
    _no_budget: 1,
    _requests_outlast_grace: 3,
    _exit_with_long_requests: 1,
    _publish_not_ready: 2,
    _keep_alive_unprepared: 2,
}
