"""Builds and inspects Kubernetes objects, which this package keeps as plain JSON."""

from typing import NamedTuple

from .control_plane import Json

HOST = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"
ARCH = "kubernetes.io/arch"
CONTROL_PLANE = "node-role.kubernetes.io/control-plane"
APP = "app.kubernetes.io/name"
PDB = "PodDisruptionBudget"
WEBHOOK = "ValidatingWebhookConfiguration"


class Kind(NamedTuple):
    api_version: str
    resource: str
    namespaced: bool = True


#: Owners come before the objects that they create, so this is a safe order for deletion.
KINDS = {
    WEBHOOK: Kind("admissionregistration.k8s.io/v1", "validatingwebhookconfigurations", namespaced=False),
    PDB: Kind("policy/v1", "poddisruptionbudgets"),
    "ResourceQuota": Kind("v1", "resourcequotas"),
    "LimitRange": Kind("v1", "limitranges"),
    "Deployment": Kind("apps/v1", "deployments"),
    "StatefulSet": Kind("apps/v1", "statefulsets"),
    "DaemonSet": Kind("apps/v1", "daemonsets"),
    "Job": Kind("batch/v1", "jobs"),
    "ReplicaSet": Kind("apps/v1", "replicasets"),
    "ControllerRevision": Kind("apps/v1", "controllerrevisions"),
    "Pod": Kind("v1", "pods"),
    "Service": Kind("v1", "services"),
    "PersistentVolumeClaim": Kind("v1", "persistentvolumeclaims"),
    "PersistentVolume": Kind("v1", "persistentvolumes", namespaced=False),
    "StorageClass": Kind("storage.k8s.io/v1", "storageclasses", namespaced=False),
    "PriorityClass": Kind("scheduling.k8s.io/v1", "priorityclasses", namespaced=False),
    "Node": Kind("v1", "nodes", namespaced=False),
    "Namespace": Kind("v1", "namespaces", namespaced=False),
}


def manifest(kind: str, name: str, namespace: str = "", labels: Json | None = None, **fields: object) -> Json:
    metadata: Json = {"name": name, "labels": dict(labels or {})}
    if KINDS[kind].namespaced:
        metadata["namespace"] = namespace
    return {"apiVersion": KINDS[kind].api_version, "kind": kind, "metadata": metadata, **fields}


def select(app: str) -> Json:
    return {"matchLabels": {APP: app}}


def collection_path(kind: str, namespace: str = "") -> str:
    api_version, resource, _ = KINDS[kind]
    scope = f"/namespaces/{namespace}" if namespace else ""
    return f"/{'api' if api_version == 'v1' else 'apis'}/{api_version}{scope}/{resource}"


def path_of(obj: Json) -> str:
    return f"{collection_path(obj['kind'], namespace_of(obj))}/{name_of(obj)}"


def name_of(obj: Json) -> str:
    return str(obj["metadata"]["name"])


def namespace_of(obj: Json) -> str:
    return str(obj["metadata"].get("namespace", ""))


def labels_of(obj: Json) -> dict[str, str]:
    labels: dict[str, str] = obj["metadata"].get("labels", {})
    return labels


def uid_of(obj: Json) -> str:
    return str(obj["metadata"]["uid"])


def workload_of(obj: Json) -> str:
    """Return `namespace/name` of a generated workload, given the workload or one of its pods."""
    return f"{namespace_of(obj)}/{labels_of(obj).get(APP, '')}"


def node_of(pod: Json) -> str:
    """Return the name of the pod's node, which is empty until the pod is scheduled."""
    return str(pod["spec"].get("nodeName", ""))


def condition(pod: Json, kind: str) -> Json:
    return next((c for c in pod["status"].get("conditions", []) if c["type"] == kind), {})


def is_terminating(pod: Json) -> bool:
    return "deletionTimestamp" in pod["metadata"]


def is_ready(pod: Json) -> bool:
    return condition(pod, "Ready").get("status") == "True" and not is_terminating(pod)


def is_of_job(pod: Json) -> bool:
    return any(owner["kind"] == "Job" for owner in pod["metadata"].get("ownerReferences", []))


def has_failed_sync(budget: Json) -> bool:
    return condition(budget, "DisruptionAllowed").get("reason") == "SyncFailed"


def covers(budget: Json, pod: Json) -> bool:
    """Whether a generated PDB selects the pod. The generators use only `In` and `DoesNotExist`."""
    selector, labels = budget["spec"]["selector"], labels_of(pod)
    return (
        namespace_of(budget) == namespace_of(pod)
        and selector.get("matchLabels", {}).items() <= labels.items()
        and all(labels.get(e["key"]) in e.get("values", [None]) for e in selector.get("matchExpressions", []))
    )
