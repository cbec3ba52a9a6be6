"""Tracks where pods could be, so that no session depends on the scheduler's choice between nodes."""

from enum import IntEnum

from ..control_plane import Json
from ..objects import name_of, node_of, uid_of
from .state import State, is_complete, is_updated


class Drain(IntEnum):
    """The outcome of a drain is the greatest of those for each Deployment."""

    FINISHES = 0
    BLOCKS = 1
    DEPENDS_ON_PLACEMENT = 2


class Placement:
    def __init__(self) -> None:
        #: By Deployment, each node that some choice of the scheduler gives one of its pods.
        self._possible: dict[str, set[str]] = {}
        self._bound: set[str] = set()

    def update(self, state: State) -> None:
        """Account for a command that evicted no pods."""
        for deployment in state.deployments:
            pods = list(filter(node_of, state.pods_of(deployment)))
            new = [pod for pod in pods if uid_of(pod) not in self._bound]
            if new == pods:
                self._possible[name_of(deployment)] = set()
            for pod in new:
                self._possible[name_of(deployment)] |= state.eligible(pod)
        self._remember(state)

    def evict(self, state: State, node: str, finished: bool) -> None:
        """Account for a drain or a NoExecute taint."""
        for deployment in state.deployments:
            possible = self._possible[name_of(deployment)]
            if node in possible and (finished or not _is_frozen(state, deployment)):
                possible |= state.eligible(deployment["spec"]["template"])
            if finished:
                possible.discard(node)
        self._remember(state)

    def may_have_pods(self, state: State, node: str) -> bool:
        return any(node in self._possible[name_of(deployment)] for deployment in state.deployments)

    def predict(self, state: State, node: str) -> Drain:
        return max((self._predict(state, node, it) for it in state.deployments), default=Drain.FINISHES)

    def _predict(self, state: State, node: str, deployment: Json) -> Drain:
        possible = self._possible[name_of(deployment)]
        if node not in possible:
            return Drain.FINISHES
        if not is_updated(deployment):
            return Drain.DEPENDS_ON_PLACEMENT
        elsewhere = state.eligible(deployment["spec"]["template"]) - {node}
        if elsewhere and is_complete(deployment) and not _is_frozen(state, deployment):
            return Drain.FINISHES
        if possible != {node}:
            return Drain.DEPENDS_ON_PLACEMENT
        budget = state.budget_of(deployment)
        if budget and budget["status"]["disruptionsAllowed"] < budget["status"]["currentHealthy"]:
            return Drain.BLOCKS
        return Drain.FINISHES

    def _remember(self, state: State) -> None:
        self._bound = {uid_of(pod) for pod in state.pods if node_of(pod)}


def _is_frozen(state: State, deployment: Json) -> bool:
    budget = state.budget_of(deployment)
    return budget is not None and budget["status"]["disruptionsAllowed"] == 0
