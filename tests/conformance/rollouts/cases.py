"""The rollouts to record, and rollproof's input for each. Times are in seconds."""

from dataclasses import dataclass

from ..control_plane import Json
from ..traffic import images
from ..traffic.cluster import CLUSTER_FACTS
from ..traffic.workload import Container, OnSigterm, Probe, Workload

#: The preStop sleep, which outlasts kube-proxy's update and the requests in flight.
_HOOK = 5
_LATENCY = 0.3
_PROBE_PERIOD = 2


@dataclass(frozen=True)
class Template:
    pre_stop: int = _HOOK
    probe: Probe = "http"
    image: str = images.API
    #: The value of an environment variable that the server ignores.
    greeting: str = "hello"


@dataclass(frozen=True)
class Case:
    """A Deployment whose server has the same facts before and after the change."""

    name: str
    before: Template
    after: Template
    replicas: int = 3
    strategy: Json | None = None
    start_up: int = 1
    on_sigterm: OnSigterm = "exit"

    def manifests(self, template: Template) -> list[Json]:
        """Return the Deployment and its Service."""
        deployment, service = self._workload(template).case()["manifests"]
        container = deployment["spec"]["template"]["spec"]["containers"][0]
        container["env"].append({"name": "GREETING", "value": template.greeting})
        if self.strategy:
            deployment["spec"]["strategy"] = self.strategy
        return [deployment, service]

    def inputs(self) -> Json:
        return {
            "name": self.name,
            "before": self.manifests(self.before),
            "after": self.manifests(self.after)[0],
            "facts": CLUSTER_FACTS + self._workload(self.before).case()["facts"],
        }

    def _workload(self, template: Template) -> Workload:
        app = Container("app", template.image, self.on_sigterm, self.start_up, template.pre_stop, probe=template.probe)
        return Workload(
            self.name,
            [app],
            kind="Deployment",
            replicas=self.replicas,
            budget={},
            probe_period=_PROBE_PERIOD,
            latency=_LATENCY,
            keep_alive=False,
            idempotent=False,
        )


_SOUND = Template()
_NO_HOOK = Template(pre_stop=0)
_NO_PROBE = Template(probe="none")
_NEW_IMAGE = Template(image=images.NEXT_API)
_NO_SURGE = {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}

CASES = (
    Case("add-hook", _NO_HOOK, _SOUND, replicas=4),
    Case("remove-hook", _SOUND, _NO_HOOK),
    Case("image-with-hook", _SOUND, _NEW_IMAGE),
    Case("image-without-hook", _NO_HOOK, Template(pre_stop=0, image=images.NEXT_API)),
    Case("env-with-hook", _SOUND, Template(greeting="hi"), replicas=1),
    Case("env-graceful-without-hook", _NO_HOOK, Template(pre_stop=0, greeting="hi"), on_sigterm="close-idle"),
    Case("recreate", _SOUND, _NEW_IMAGE, replicas=2, strategy={"type": "Recreate"}),
    Case("no-surge-one-replica", _SOUND, _NEW_IMAGE, replicas=1, strategy=_NO_SURGE, start_up=10),
    Case("no-surge-three-replicas", _SOUND, _NEW_IMAGE, strategy=_NO_SURGE),
    Case("remove-probe", _SOUND, _NO_PROBE, replicas=2, start_up=8),
    Case("add-probe", _NO_PROBE, _SOUND, replicas=2, start_up=8),
)
