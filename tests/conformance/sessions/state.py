"""A snapshot of the cluster's objects, and what follows from it."""

from dataclasses import dataclass

from ..control_plane import Json
from ..objects import covers, has_failed_sync, is_ready, is_terminating, labels_of, name_of, namespace_of, node_of

#: The label whose value is the name of a pod's Deployment.
LABEL = "app"


@dataclass(frozen=True)
class State:
    nodes: list[Json]
    deployments: list[Json]
    budgets: list[Json]
    services: list[Json]
    #: The pods of Deployments.
    pods: list[Json]
    job_pods: list[Json]

    def pods_of(self, deployment: Json) -> list[Json]:
        return [pod for pod in self.pods if labels_of(pod)[LABEL] == name_of(deployment)]

    def budget_of(self, deployment: Json) -> Json | None:
        pod = {"metadata": deployment["spec"]["template"]["metadata"] | {"namespace": namespace_of(deployment)}}
        return next((budget for budget in self.budgets if covers(budget, pod)), None)

    def eligible(self, pod: Json) -> set[str]:
        """Return the nodes that would take a pod or a template. Generated pods are small, and tolerate nothing."""
        selector = pod["spec"].get("nodeSelector", {})
        return {name_of(node) for node in self.nodes if _is_open(node) and selector.items() <= labels_of(node).items()}

    def must_leave(self, pod: Json) -> bool:
        taints = [taint for node in self.nodes if name_of(node) == node_of(pod) for taint in taints_of(node)]
        return any(taint["effect"] == "NoExecute" for taint in taints)

    def is_settled(self) -> bool:
        """Whether the scheduler, the kubelets and the controllers appear to have nothing left to do."""
        return (
            all(map(self._is_pod_settled, self.pods))
            and all(map(self._is_deployment_settled, self.deployments))
            and all(map(self._is_budget_settled, self.budgets))
        )

    def _is_pod_settled(self, pod: Json) -> bool:
        if is_terminating(pod) or labels_of(pod)[LABEL] not in map(name_of, self.deployments):
            return False
        if not node_of(pod):
            return not self.eligible(pod)
        return is_ready(pod) and not self.must_leave(pod)

    def _is_deployment_settled(self, deployment: Json) -> bool:
        status = deployment["status"]
        pods = self.pods_of(deployment)
        return (
            is_observed(deployment)
            and status.get("replicas", 0) == len(pods) >= deployment["spec"]["replicas"]
            and status.get("availableReplicas", 0) == sum(map(is_ready, pods))
            and (is_complete(deployment) or not all(map(node_of, pods)))
        )

    def _is_budget_settled(self, budget: Json) -> bool:
        if any(covers(budget, pod) for pod in self.job_pods):
            return has_failed_sync(budget)
        status = budget["status"]
        healthy = sum(covers(budget, pod) and is_ready(pod) for pod in self.pods)
        return is_observed(budget) and not status.get("disruptedPods") and status["currentHealthy"] == healthy


def app_of(budget: Json) -> str:
    return str(budget["spec"]["selector"]["matchLabels"][LABEL])


def container_of(deployment: Json) -> Json:
    container: Json = deployment["spec"]["template"]["spec"]["containers"][0]
    return container


def taints_of(node: Json) -> list[Json]:
    return list(node["spec"].get("taints", []))


def is_cordoned(node: Json) -> bool:
    return bool(node["spec"].get("unschedulable"))


def is_updated(deployment: Json) -> bool:
    """Whether all pods have the current template."""
    status = deployment["status"]
    return bool(status.get("updatedReplicas", 0) == status.get("replicas", 0) == deployment["spec"]["replicas"])


def is_complete(deployment: Json) -> bool:
    return is_updated(deployment) and deployment["status"].get("availableReplicas", 0) == deployment["spec"]["replicas"]


def _is_open(node: Json) -> bool:
    return not is_cordoned(node) and all(taint["effect"] == "PreferNoSchedule" for taint in taints_of(node))


def is_observed(obj: Json) -> bool:
    return bool(obj["status"].get("observedGeneration") == obj["metadata"]["generation"])
