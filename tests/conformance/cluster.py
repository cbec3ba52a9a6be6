"""Reads and writes the objects of a running control plane, and waits for changes without polling."""

import threading
import time
from collections.abc import Callable
from http import HTTPStatus

from .control_plane import TIMEOUT_SECONDS, ClusterError, ControlPlane, Json
from .objects import KINDS, PDB, collection_path, condition, manifest, name_of, namespace_of, path_of, uid_of

WATCHED_KINDS = ("Pod", PDB, "ResourceQuota")
#: After this long without a watch event, a wait assumes that a controller needs a prompt.
IDLE_SECONDS = 0.4


class Cluster:
    def __init__(self, plane: ControlPlane) -> None:
        self.plane = plane
        self._cache: dict[str, dict[str, Json]] = {kind: {} for kind in WATCHED_KINDS}
        self._changed = threading.Event()
        for kind in WATCHED_KINDS:
            threading.Thread(target=self._watch, args=(kind,), daemon=True).start()

    def _watch(self, kind: str) -> None:
        for event in self.plane.watch(collection_path(kind)):
            # Replacing the whole dictionary lets readers iterate without a lock.
            objects = {**self._cache[kind], uid_of(event["object"]): event["object"]}
            if event["type"] == "DELETED":
                del objects[uid_of(event["object"])]
            self._cache[kind] = objects
            self._changed.set()

    def cached(self, kind: str) -> list[Json]:
        """Return the objects of one of `WATCHED_KINDS`, as the watch last reported them."""
        return sorted(self._cache[kind].values(), key=name_of)

    def fetch(self, kind: str) -> list[Json]:
        return [{**item, "kind": kind} for item in self.plane.call("GET", collection_path(kind))["items"]]

    def wait(self, is_done: Callable[[], object], what: str, on_idle: Callable[[], None] = lambda: None) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while True:
            self._changed.clear()
            if is_done():
                return
            if time.monotonic() > deadline:
                raise ClusterError(f"timed out waiting for {what}")
            if not self._changed.wait(IDLE_SECONDS):
                on_idle()

    def create(self, obj: Json) -> Json:
        return self.plane.call("POST", collection_path(obj["kind"], namespace_of(obj)), obj)

    def patch(self, obj: Json, changes: Json, subresource: str = "") -> None:
        self.plane.call("PATCH", path_of(obj) + subresource, changes)

    def delete(self, obj: Json) -> None:
        """Delete the object at once. A newer object with the same name is left alone."""
        options: Json = {"gracePeriodSeconds": 0, "preconditions": {"uid": uid_of(obj)}}
        if obj["kind"] == "Job":
            # By default a Job would wait for the garbage collector, which does not run, to orphan its pods.
            options["propagationPolicy"] = "Background"
        self.plane.call("DELETE", path_of(obj), options, allow=(HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT))

    def drop_managed_fields(self, obj: Json) -> None:
        """Make later writes to the object cheaper. kubectl hides managedFields anyway."""
        self.patch(obj, {"metadata": {"managedFields": [{}]}})

    def resync(self, obj: Json) -> None:
        """Make the object's controller process it now instead of after its backoff."""
        self.patch(obj, {"metadata": {"annotations": {"resync": str(time.time())}}})

    def await_scheduler(self) -> None:
        """Return once the scheduler has tried a pod that was queued after all the others."""
        spec = {"nodeSelector": {"no": "node"}, "containers": [{"name": "marker", "image": "marker"}]}
        marker = self.create(manifest("Pod", "marker", "kube-public", spec=spec))
        uid = uid_of(marker)
        self.wait(lambda: condition(self._cache["Pod"].get(uid, marker), "PodScheduled"), "the scheduler")
        self.delete(marker)
        self.wait(lambda: uid not in self._cache["Pod"], "the deletion of the marker pod")

    def wipe(self) -> None:
        """Delete all generated objects except namespaces, whose controller does not run."""
        # A controller with a stale cache can recreate an object, so repeat until a pass finds nothing.
        found = True
        while found:
            found = False
            for kind in KINDS:
                for obj in self.fetch(kind) if kind != "Namespace" else []:
                    if name_of(obj) != "kubernetes" and not name_of(obj).startswith("system-"):
                        self.delete(obj)
                        found = True
        self.wait(lambda: not any(self._cache.values()), "an empty cluster")
