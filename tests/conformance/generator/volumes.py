"""Generates persistent volumes that tie a pod to a zone or to a node."""

from random import Random

from ..control_plane import Json
from ..objects import HOST, ZONE, labels_of, manifest, name_of
from .plan import Plan, Volume, Workload

SIZE = {"storage": "10Gi"}
CSI_DRIVER = "disk.csi.example.com"


def add_volumes(rng: Random, plan: Plan, workload: Workload, nodes: list[Json]) -> None:
    """Sometimes give each replica a bound volume on, or in the zone of, one of `nodes`."""
    is_stateful = workload.kind == "StatefulSet"
    if not is_stateful and workload.replicas > 1:
        return
    if workload.tags.draw(rng, "zonal-volume", 0.35 if is_stateful else 0.12):
        storage_class, provisioner = "zonal", CSI_DRIVER
    elif workload.tags.draw(rng, "local-volume", 0.35 if is_stateful else 0.08):
        storage_class, provisioner = "local", "kubernetes.io/no-provisioner"
    else:
        return
    definition = manifest(
        "StorageClass", storage_class, provisioner=provisioner, volumeBindingMode="WaitForFirstConsumer"
    )
    if definition not in plan.prerequisites:
        plan.prerequisites.append(definition)

    request = {"accessModes": ["ReadWriteOnce"], "storageClassName": storage_class, "resources": {"requests": SIZE}}
    workload.container["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    if is_stateful:
        claims = [f"data-{workload.name}-{i}" for i in range(workload.replicas)]
        workload.stateful["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": request}]
    else:
        claims = [f"data-{workload.name}"]
        source = {"name": "data", "persistentVolumeClaim": {"claimName": claims[0]}}
        workload.pod.setdefault("volumes", []).append(source)
    first = rng.randrange(len(nodes))
    for i, name in enumerate(claims):
        spec = {**request, "volumeName": f"pv-{workload.namespace}-{name}"}
        claim = manifest("PersistentVolumeClaim", name, workload.namespace, spec=spec)
        plan.volumes.append(Volume(claim, _volume(claim, nodes[(first + i) % len(nodes)])))


def _volume(claim: Json, node: Json) -> Json:
    name, storage_class = claim["spec"]["volumeName"], claim["spec"]["storageClassName"]
    spec = {"capacity": SIZE, "accessModes": claim["spec"]["accessModes"], "storageClassName": storage_class}
    if storage_class == "local":
        key, spec["local"] = HOST, {"path": f"/mnt/{name_of(claim)}"}
    else:
        key, spec["csi"] = ZONE, {"driver": CSI_DRIVER, "volumeHandle": name}
    term = {"matchExpressions": [{"key": key, "operator": "In", "values": [labels_of(node)[key]]}]}
    spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [term]}}
    return manifest("PersistentVolume", name, spec=spec)
