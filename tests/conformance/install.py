"""Installs a generated cluster, dumps it, and restores the dumped state between upgrades."""

import json
from random import Random
from typing import NamedTuple

from .cluster import WATCHED_KINDS, Cluster
from .control_plane import ClusterError, Json
from .generator.plan import NAMESPACES, JobPod, Plan, Volume, Workload
from .kubelets import Kubelets, running_status
from .objects import (
    APP,
    CONTROL_PLANE,
    PDB,
    is_ready,
    labels_of,
    manifest,
    name_of,
    namespace_of,
    node_of,
    path_of,
    select,
    uid_of,
    workload_of,
)

DUMPED_KINDS = (
    "nodes,ns,deploy,sts,ds,rs,jobs,pods,pdb,svc,pvc,pv,sc,priorityclass,limitranges,resourcequotas,"
    "validatingwebhookconfigurations"
)
#: The static pods of a control-plane node, with the CPU requests that kubeadm gives them.
STATIC_PODS = {"etcd": "100m", "kube-apiserver": "250m", "kube-controller-manager": "200m", "kube-scheduler": "100m"}


def add_namespaces(cluster: Cluster) -> None:
    for name in NAMESPACES[1:]:
        cluster.create(manifest("Namespace", name, labels={"team": name}))


def add_infrastructure(cluster: Cluster, plan: Plan) -> Kubelets:
    """Replace the contents of the cluster with everything that precedes the plan's workloads."""
    cluster.wipe()
    kubelets = Kubelets(cluster, plan)
    for obj in plan.prerequisites:
        cluster.create(obj)
    for volume in plan.volumes:
        _add_volume(cluster, volume)
    for node in map(cluster.create, plan.nodes):
        cluster.drop_managed_fields(node)
        if CONTROL_PLANE in labels_of(node):
            for component in STATIC_PODS:
                cluster.create(_mirror_pod(component, node))
    if "daemonset" in plan.tags:
        cluster.create(_daemon_set())
        cluster.wait(
            lambda: sum(labels_of(pod).get(APP) == "agent" for pod in cluster.cached("Pod")) == len(plan.nodes),
            "the DaemonSet's pods",
        )
    cluster.await_scheduler()
    kubelets.settle()
    return kubelets


def add_workloads(kubelets: Kubelets, rng: Random) -> None:
    """Install the workloads one by one, and let the scheduler place them."""
    plan = kubelets.plan
    for workload in plan.workloads:
        if workload.first_node:
            kubelets.set_cordoned(set(map(name_of, plan.nodes)) - {workload.first_node})
        _add_workload(kubelets, workload)
        kubelets.settle()
        if workload.first_node:
            kubelets.set_cordoned([])
            kubelets.settle()
    kubelets.retry_unscheduled()
    kubelets.settle()
    for workload in plan.workloads:
        ready = [pod for pod in kubelets.pods() if workload_of(pod) == workload.key and is_ready(pod)]
        if "one-unready" in workload.tags and ready:
            kubelets.start([rng.choice(ready)], crashing=True)
    _add_policies(kubelets)


def dump(kubelets: Kubelets) -> bytes:
    """Return what `kubectl get` prints, once the status of every workload is current."""

    def is_reported() -> bool:
        workloads = kubelets.cluster.fetch("Deployment") + kubelets.cluster.fetch("StatefulSet")
        return kubelets.ready_counts() == {workload_of(w): w["status"].get("readyReplicas", 0) for w in workloads}

    kubelets.cluster.wait(is_reported, "the status of the workloads")
    result = kubelets.cluster.plane.kubectl("get", DUMPED_KINDS, "--all-namespaces", "--output=json")
    if result.returncode:
        raise ClusterError(f"kubectl get failed: {result.stderr}")
    return result.stdout.encode()


class _Slot(NamedTuple):
    """The properties of a pod that a restore reproduces."""

    #: The workload and, in a StatefulSet, the pod's name.
    identity: tuple[str, str]
    node: str
    ready: bool
    resources: str

    @classmethod
    def of(cls, pod: Json) -> "_Slot":
        identity = workload_of(pod), labels_of(pod).get("statefulset.kubernetes.io/pod-name", "")
        resources = json.dumps(pod["spec"]["containers"][0]["resources"], sort_keys=True)
        return cls(identity, node_of(pod), is_ready(pod), resources)


def restore(kubelets: Kubelets, dumped: bytes) -> None:
    """Put every pod back on the node, and in the state, that the dump shows."""
    cluster, plan = kubelets.cluster, kubelets.plan
    # With every node cordoned, new pods stay unscheduled until they are bound below.
    kubelets.set_cordoned(map(name_of, plan.nodes))
    if kubelets.workloads:
        for policy in plan.policies:
            cluster.plane.call("DELETE", path_of(policy))
        kubelets.remove(kubelets.job_pods())
        for job in cluster.fetch("Job"):
            cluster.delete(job)
    cluster.await_scheduler()
    for workload in plan.workloads:
        if workload.key not in kubelets.workloads:
            _add_workload(kubelets, workload)
    kubelets.await_controllers()

    items = json.loads(dumped)["items"]
    wanted = sorted(_Slot.of(o) for o in items if o["kind"] == "Pod" and workload_of(o) in kubelets.workloads)
    vacant, misplaced = [slot._replace(ready=True) for slot in wanted if slot.node], []
    for pod in kubelets.pods():
        if _Slot.of(pod) in vacant:
            vacant.remove(_Slot.of(pod))
        else:
            misplaced.append(pod)
    kubelets.remove(misplaced)
    _fill(kubelets, vacant)
    kubelets.await_controllers()
    for slot in wanted:
        if slot.node and not slot.ready:
            kubelets.start([p for p in kubelets.pods() if _Slot.of(p) == slot._replace(ready=True)][:1], crashing=True)
    _add_policies(kubelets)
    restored = sorted(map(_Slot.of, kubelets.pods()))
    if restored != wanted:
        raise ClusterError(f"the restored pods differ from the dump: {sorted(set(restored) ^ set(wanted))}")


def _fill(kubelets: Kubelets, vacant: list[_Slot]) -> None:
    """Bind and start a pod for each slot, as the controllers create them."""

    def slot_for(pod: Json) -> _Slot | None:
        return next((slot for slot in vacant if slot.identity == _Slot.of(pod).identity), None)

    while vacant:
        kubelets.cluster.wait(lambda: any(map(slot_for, kubelets.unscheduled())), "a pod to bind")
        bound = []
        for pod in kubelets.unscheduled():
            if slot := slot_for(pod):
                binding = {"metadata": {"name": name_of(pod)}, "target": {"name": slot.node}}
                kubelets.cluster.plane.call("POST", path_of(pod) + "/binding", binding)
                vacant.remove(slot)
                bound.append(pod)
        kubelets.start(bound)


def _add_workload(kubelets: Kubelets, workload: Workload) -> None:
    cluster = kubelets.cluster
    service = {"selector": {APP: workload.name}, "ports": [{"port": 80, "targetPort": 8080}], **workload.service}
    cluster.create(manifest("Service", workload.name, workload.namespace, spec=service))
    cluster.drop_managed_fields(cluster.create(workload.manifest()))
    kubelets.workloads[workload.key] = workload


def _add_policies(kubelets: Kubelets) -> None:
    cluster = kubelets.cluster
    kubelets.set_cordoned(kubelets.plan.cordoned)
    for replica_set in cluster.fetch("ReplicaSet"):
        if "managedFields" in replica_set["metadata"]:
            cluster.drop_managed_fields(replica_set)
    watched = [policy for policy in map(cluster.create, kubelets.plan.policies) if policy["kind"] in WATCHED_KINDS]
    for policy in watched:
        cluster.drop_managed_fields(policy)
    cluster.wait(
        lambda: set(map(uid_of, cluster.cached(PDB) + cluster.cached("ResourceQuota"))) == set(map(uid_of, watched)),
        "the PDBs and ResourceQuotas",
    )
    kubelets.settle()
    for job_pod in kubelets.plan.job_pods:
        _add_job(kubelets, job_pod)
    kubelets.await_controllers()


def _add_job(kubelets: Kubelets, job_pod: JobPod) -> None:
    """Create a Job and its pod as the Job controller, which does not run, would leave them."""
    cluster = kubelets.cluster
    container = {"name": "task", "image": "registry.example/task:1.0"}
    spec = {"restartPolicy": "Never", "containers": [container]}
    template = {"metadata": {"labels": {APP: job_pod.job, **job_pod.labels}}, "spec": spec}
    job = cluster.create(manifest("Job", job_pod.job, job_pod.namespace, spec={"template": template}))
    labels = labels_of(job["spec"]["template"])
    pod = manifest("Pod", f"{job_pod.job}-x", job_pod.namespace, labels, spec=spec | {"nodeName": job_pod.node})
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": job_pod.job, "uid": uid_of(job), "controller": True}
    pod["metadata"]["ownerReferences"] = [owner]
    pod = cluster.create(pod)
    finished = {"phase": "Succeeded", "conditions": [{"type": "Ready", "status": "False"}]}
    status = finished if job_pod.is_finished else running_status(pod, healthy=True)
    cluster.patch(pod, {"status": status}, "/status")
    cluster.patch(job, {"status": {"succeeded" if job_pod.is_finished else "active": 1}}, "/status")
    cluster.wait(
        lambda: any(uid_of(p) == uid_of(pod) and p["status"]["phase"] == status["phase"] for p in kubelets.job_pods()),
        "the Job's pod",
    )


def _add_volume(cluster: Cluster, volume: Volume) -> None:
    """Create a claim and its volume as the PersistentVolume controller leaves them after binding."""
    metadata = {**volume.claim["metadata"], "annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    claim = cluster.create({**volume.claim, "metadata": metadata})
    reference = {"kind": claim["kind"], "namespace": namespace_of(claim), "name": name_of(claim), "uid": uid_of(claim)}
    spec = {**volume.volume["spec"], "claimRef": reference}
    cluster.patch(cluster.create({**volume.volume, "spec": spec}), {"status": {"phase": "Bound"}}, "/status")
    status = {"phase": "Bound", "accessModes": spec["accessModes"], "capacity": spec["capacity"]}
    cluster.patch(claim, {"status": status}, "/status")


def _system_pod_spec(name: str, requests: Json) -> Json:
    container = {"name": name, "image": f"registry.example/{name}:v1.34.3", "resources": {"requests": requests}}
    return {"priorityClassName": "system-node-critical", "containers": [container]}


def _mirror_pod(component: str, node: Json) -> Json:
    spec = _system_pod_spec(component, {"cpu": STATIC_PODS[component]}) | {"nodeName": name_of(node)}
    labels = {"component": component, "tier": "control-plane"}
    pod = manifest("Pod", f"{component}-{name_of(node)}", "kube-system", labels, spec=spec)
    owner = {"apiVersion": "v1", "kind": "Node", "name": name_of(node), "uid": uid_of(node), "controller": True}
    pod["metadata"] |= {"annotations": {"kubernetes.io/config.mirror": component}, "ownerReferences": [owner]}
    return pod


def _daemon_set() -> Json:
    pod = _system_pod_spec("agent", {"cpu": "100m", "memory": "128Mi"}) | {"tolerations": [{"operator": "Exists"}]}
    spec = {"selector": select("agent"), "template": {"metadata": {"labels": {APP: "agent"}}, "spec": pod}}
    return manifest("DaemonSet", "agent", "kube-system", spec=spec)
