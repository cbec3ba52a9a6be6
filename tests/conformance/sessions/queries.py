"""JSONPath templates whose output has no generated names, addresses or times."""

from ..objects import PDB

_POD = ".spec.template.spec"
_CONTAINER = f"{_POD}.containers[0]"

ALLOWED = "{.status.disruptionsAllowed}"
BUDGET_STATUS = "{.status.currentHealthy} {.status.desiredHealthy} {.status.expectedPods} " + ALLOWED
PROGRESSING = '{.status.conditions[?(@.type=="Progressing")].status}'
NAMES = "{.items[*].metadata.name}"

OF_OBJECT = {
    "Deployment": (
        "{.spec.replicas}",
        "{.status.readyReplicas}/{.spec.replicas}",
        "{.status.replicas} {.status.updatedReplicas} {.status.availableReplicas} {.status.unavailableReplicas}",
        '{.status.conditions[?(@.type=="Available")].status}',
        r"{.metadata.annotations.deployment\.kubernetes\.io/revision}",
        "{.spec.selector.matchLabels}",
        "{.spec.strategy}",
        "{.spec.strategy.type} {.spec.strategy.rollingUpdate.maxUnavailable}",
        "{.spec.revisionHistoryLimit} {.spec.progressDeadlineSeconds}",
        f"{{{_POD}.terminationGracePeriodSeconds}} {{{_POD}.restartPolicy}}",
        f"{{{_POD}.containers[*].image}}",
        f"{{{_CONTAINER}.image}} {{{_CONTAINER}.imagePullPolicy}}",
        f"{{{_CONTAINER}.name}} {{{_CONTAINER}.ports}}",
        f"{{{_CONTAINER}.readinessProbe}} {{{_CONTAINER}.lifecycle}} {{{_CONTAINER}.resources}}",
    ),
    PDB: (
        "{.spec}",
        "{.spec.minAvailable}/{.spec.maxUnavailable}",
        ALLOWED,
        "{.status.currentHealthy} {.status.desiredHealthy} {.status.expectedPods}",
    ),
    "Service": (
        "{.spec.type} {.spec.sessionAffinity}",
        "{.spec.selector}",
        "{.spec.ports[0].port}:{.spec.ports[0].targetPort}",
        r'{range .spec.ports[*]}{.name} {.port}/{.protocol}{"\n"}{end}',
    ),
    "Node": (
        "{.spec.unschedulable}",
        "{.metadata.labels}",
        "{.metadata.labels.disk}/{.metadata.labels.team}",
        r"{.metadata.labels.topology\.kubernetes\.io/zone}",
        "{.spec.taints[*].key}",
        r'{range .spec.taints[*]}{.key}={.value}:{.effect}{"\n"}{end}',
    ),
}
OF_LIST = (
    ("deployments", NAMES),
    ("pdb", "{.items[*].status.disruptionsAllowed}"),
    ("nodes", "{.items[?(@.spec.unschedulable==true)].metadata.name}"),
    ("nodes -l disk=ssd", NAMES),
)
#: The fields of each object that are compared at the end of a session.
FINAL = {
    "deployments": "spec={.spec.replicas} ready={.status.readyReplicas}",
    "pdb": "healthy={.status.currentHealthy} desired={.status.desiredHealthy} "
    "expected={.status.expectedPods} allowed={.status.disruptionsAllowed}",
    "nodes": "cordoned={.spec.unschedulable}",
}


def get(target: str, template: str) -> str:
    return f"get {target} -o jsonpath='{template}'"


def get_each(kind: str, fields: str) -> str:
    return get(kind, "{range .items[*]}{.metadata.name} " + fields + r'{"\n"}{end}')


def final() -> list[str]:
    return [get_each(kind, fields) for kind, fields in FINAL.items()]
