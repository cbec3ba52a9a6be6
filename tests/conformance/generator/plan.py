"""The description of a generated cluster. Tags name its hazards, for themes and for reports."""

from dataclasses import dataclass, field
from random import Random

from ..control_plane import Json
from ..objects import APP, labels_of, manifest, select

#: The namespaces that workloads may use. Each one except `default` has the label `team: NAME`.
NAMESPACES = ("default", "shop", "data")


class Tags(list[str]):
    def draw(self, rng: Random, tag: str, chance: float) -> bool:
        """Add the tag with the given probability, and return whether it was added."""
        drawn = rng.random() < chance
        if drawn:
            self.append(tag)
        return drawn


@dataclass
class Volume:
    """A PersistentVolumeClaim and the PersistentVolume that is bound to it."""

    claim: Json
    volume: Json


@dataclass
class JobPod:
    """The only pod of a Job."""

    job: str
    namespace: str
    labels: Json
    node: str
    is_finished: bool


@dataclass
class Workload:
    kind: str
    namespace: str
    name: str
    pod: Json
    #: The size of one pod relative to the pods of other workloads.
    weight: int
    replicas: int = 1
    pod_labels: Json = field(default_factory=dict)
    #: Fields of `spec` that only a StatefulSet has.
    stateful: Json = field(default_factory=dict)
    #: Fields of the Service's `spec` that differ from the usual ones.
    service: Json = field(default_factory=dict)
    #: If set, the only schedulable node while the workload is installed.
    first_node: str = ""
    tags: Tags = field(default_factory=Tags)

    @property
    def key(self) -> str:
        return f"{self.namespace}/{self.name}"

    @property
    def container(self) -> Json:
        container: Json = self.pod["containers"][0]
        return container

    def pod_manifest(self) -> Json:
        return manifest("Pod", self.name, self.namespace, {APP: self.name, **self.pod_labels}, spec=self.pod)

    def manifest(self) -> Json:
        template = {"metadata": {"labels": labels_of(self.pod_manifest())}, "spec": self.pod}
        spec = {"replicas": self.replicas, "selector": select(self.name), "template": template, **self.stateful}
        return manifest(self.kind, self.name, self.namespace, {APP: self.name}, spec=spec)


@dataclass
class Plan:
    nodes: list[Json] = field(default_factory=list)
    cordoned: list[str] = field(default_factory=list)
    #: Objects that exist before the workloads: StorageClasses, PriorityClasses and LimitRanges.
    prerequisites: list[Json] = field(default_factory=list)
    volumes: list[Volume] = field(default_factory=list)
    #: In the order of installation.
    workloads: list[Workload] = field(default_factory=list)
    #: Objects that are added once the pods run: PDBs, ResourceQuotas, LimitRanges and webhooks.
    policies: list[Json] = field(default_factory=list)
    #: Added last, as when a Job starts in a running cluster.
    job_pods: list[JobPod] = field(default_factory=list)
    tags: Tags = field(default_factory=Tags)
