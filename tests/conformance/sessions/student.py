"""Chooses each command of a session from its seed and the state of the real cluster."""

import json
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from random import Random
from string import Template
from typing import TypeVar

from ..control_plane import Json
from ..generator.nodes import CONTROL_PLANE_TAINT, ready_node
from ..kubelets import CORDON_TAINT
from ..objects import CONTROL_PLANE, PDB, labels_of, name_of
from . import manifests, mistakes, queries
from .manifests import IMAGES, PORT, to_yaml
from .placement import Drain, Placement
from .state import LABEL, State, app_of, container_of, is_complete, is_cordoned, is_updated, taints_of

T = TypeVar("T")

_APPS = ("web", "api", "cart")
#: The number of single commands, besides those of exercises.
_LENGTHS = (6, 7, 8, 9)
_CORES = 8
_NAMESPACE = "shop"
_MISTAKE_CHANCE = 0.2
_JOB_CHANCE = 0.08
_DEADLINE_SECONDS = 3
#: A drain that finishes needs much less than its timeout, both here and in the simulation.
_DRAIN_TIMEOUTS = {Drain.FINISHES: "5m", Drain.BLOCKS: "20s"}
_SPELLINGS = {
    "Deployment": ("deployment ", "deploy ", "deployment/", "deploy/"),
    PDB: ("pdb ", "pdb ", "pdb/", "poddisruptionbudget "),
    "Service": ("service ", "svc ", "svc/"),
    "Node": ("node ", "nodes "),
}
_LABELS = ("disk=ssd", "disk=ssd --overwrite", "disk=hdd --overwrite", "disk-", "team=web", "team=api --overwrite")
_TAINTS = ("dedicated=batch:NoSchedule", "maintenance:NoSchedule", "spot=true:PreferNoSchedule")


class _NoTargetError(Exception):
    """The cluster has no object for the chosen kind of command."""


class Student:
    """An action, such as `_scale`, returns the arguments of kubectl or raises `_NoTargetError`.

    An exercise, such as `_retire_node`, yields those of several commands, and ends early if it raises that error.
    """

    def __init__(self, seed: int) -> None:
        self._rng = Random(seed)
        self._namespace = _NAMESPACE if self._chance(0.15) else ""
        self._state = State([], [], [], [], [], [])
        self._placement = Placement()
        #: The node whose pods the latest command evicts.
        self._evicted = ""
        self._is_blocked = False
        self.files = {"cluster.yaml": to_yaml(*self._cluster())}
        self._has_job = self._chance(_JOB_CHANCE)
        if self._has_job:
            self.files["jobs.yaml"] = self._yaml(*self._application_with_job(_APPS[0]))
        else:
            for app in _APPS[: self._rng.choice((0, 1, 1, 1, 1, 2, 2))]:
                self.files[f"{app}.yaml"] = self._yaml(*self._application(app))
        #: The files that are applied before the session.
        self.inputs = list(self.files)

    def observe(self, state: State, succeeded: bool) -> None:
        self._state = state
        if self._evicted:
            self._placement.evict(state, self._evicted, succeeded)
            self._is_blocked = not succeeded
        else:
            self._placement.update(state)
        self._evicted = ""

    def commands(self) -> Iterator[str]:
        """Yield each command, and add any file that it needs to `files`. Call `observe` after each change."""
        return map(self._kubectl, self._exclude_job() if self._has_job else self._session())

    def final_commands(self) -> list[str]:
        return list(map(self._kubectl, queries.final()))

    def _session(self) -> Iterator[str]:
        length = self._pick(_LENGTHS)
        before = self._rng.randint(1, length)
        yield from (self._act() for _ in range(before))
        yield from self._exercise({self._edit_nodes: 0.4, self._miss_deadline: 0.15})
        yield from (self._act() for _ in range(length - before))
        # These come last, because the actions assume that a PDB selects the Deployment that it is named after.
        yield from self._exercise({self._change_selector: 0.35, self._retire_node: 0.08})

    def _exercise(self, chances: dict[Callable[[], Iterator[str]], float]) -> Iterator[str]:
        [exercise] = self._rng.choices([*chances, None], [*chances.values(), 1 - sum(chances.values())])
        if exercise:
            with suppress(_NoTargetError):
                yield from exercise()

    def _act(self) -> str:
        weights = self._mistakes() if self._chance(_MISTAKE_CHANCE) else self._actions()
        while True:
            [action] = self._rng.choices(list(weights), list(weights.values()))
            try:
                return action()
            except _NoTargetError:
                del weights[action]

    def _actions(self) -> dict[Callable[[], str], int]:
        return {
            self._create_deployment: 4 if self._state.deployments else 150,
            self._create_budget: 12,
            self._create_service: 8,
            self._apply_change: 8,
            self._reuse_file: 3,
            self._patch_deployment: 7,
            self._patch_budget: 40 if self._is_blocked else 7,
            self._patch_service: 3,
            self._delete: 4,
            self._set_image: 5,
            self._scale: 5,
            self._rollout: 6,
            self._undo: 7,
            self._label: 5,
            self._taint: 4,
            self._change_taint: 8,
            self._cordon: 2,
            self._uncordon: 7,
            self._drain: 15,
            self._get: 24,
        }

    def _mistakes(self) -> dict[Callable[[], str], int]:
        return {self._wrong_command: 4, self._wrong_deployment: 4, self._wrong_budget: 2, self._wrong_service: 1}

    def _cluster(self) -> list[Json]:
        objects = []
        for index in range(self._rng.choice((2, 2, 3))):
            labels = {} if index else manifests.PIN
            objects.append(ready_node(f"worker-{index + 1}", index, _CORES, labels, []))
        if self._chance(0.5):
            objects.append(ready_node("control-1", 0, _CORES, {CONTROL_PLANE: ""}, [CONTROL_PLANE_TAINT]))
        if self._namespace:
            objects.append({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self._namespace}})
        return objects

    def _application(self, app: str) -> list[Json]:
        objects = [manifests.deployment(self._rng, app, app)]
        if self._chance(0.5):
            objects.append(manifests.service(self._rng, app))
        if self._chance(0.5):
            objects.append(manifests.budget(app, manifests.limit(self._rng)))
        return objects

    def _application_with_job(self, app: str) -> list[Json]:
        """Each of these limits needs the scale of the pods' owners, which a Job does not have."""
        limits: tuple[Json, ...] = ({"maxUnavailable": 1}, {"maxUnavailable": "50%"}, {"minAvailable": "50%"})
        return [manifests.plain_deployment(app, app), manifests.budget(app, self._pick(limits)), manifests.job(app)]

    def _edit_nodes(self) -> Iterator[str]:
        """Label or taint several nodes, of which one is missing or differs from the others."""
        node, other = self._rng.sample(list(map(name_of, self._workers())), 2)
        nodes = self._pick(("--all", "--all", f"{node} {other}", f"{other} {node}"))
        with_missing = self._pick((f"{node} worker-9", f"worker-9 {node}"))
        taint = self._pick(_TAINTS)
        key = taint.partition(":")[0].partition("=")[0]
        edits = [
            [f"label node {node} team=web --overwrite", f"label nodes {nodes} team=api"],
            ["label nodes --all disk=hdd"],
            [f"label nodes {with_missing} {self._pick(_LABELS)}"],
            [f"taint node {node} {taint} --overwrite", f"taint nodes {nodes} {key}-"],
            [f"taint node {node} {taint} --overwrite", f"taint nodes {nodes} {taint}"],
            [f"taint nodes {with_missing} {taint}"],
        ]
        if self._workers() != self._state.nodes:
            edits += [[f"taint nodes --all {CONTROL_PLANE}-"]] * 2
        edit = self._pick(edits)
        yield from edit
        is_label = edit[0].startswith("label")
        fields = "{.metadata.labels.disk}/{.metadata.labels.team}" if is_label else "{.spec.taints[*].key}"
        yield queries.get_each("nodes", fields)

    def _miss_deadline(self) -> Iterator[str]:
        obj = self._pick([it for it in self._state.deployments if is_complete(it) and it["spec"]["replicas"]])
        nodes = self._state.eligible(obj["spec"]["template"])
        if not nodes:
            raise _NoTargetError
        status = f"rollout status {self._target(obj)} --timeout=1m"
        progressing = queries.get(self._target(obj), queries.PROGRESSING)
        yield self._patch(obj, {"progressDeadlineSeconds": _DEADLINE_SECONDS})
        yield f"cordon {' '.join(sorted(nodes))}"
        yield f"rollout restart {self._target(obj)}"
        yield from (status, progressing)
        yield f"uncordon {' '.join(sorted(nodes))}"
        yield from (status, progressing)

    def _change_selector(self) -> Iterator[str]:
        if not self._state.budgets:
            yield self._create_budget()
        obj = self._pick(self._state.budgets)
        app = app_of(obj)
        guarded = list(map(app_of, self._state.budgets))
        unguarded = [name for name in map(name_of, self._state.deployments) if name not in guarded]
        selectors: list[Json] = [{"matchLabels": {LABEL: "legacy"}}, {"matchLabels": {LABEL: app, "version": "v2"}}]
        for other in unguarded:
            selectors.append({"matchLabels": {LABEL: other}})
            selectors.append({"matchExpressions": [{"key": LABEL, "operator": "In", "values": [app, other]}]})
        selector = self._pick(selectors)
        yield from self._select(obj, selector)
        # `Placement` cannot predict a drain under a PDB over two Deployments.
        if "matchLabels" in selector:
            yield self._drain()

    def _exclude_job(self) -> Iterator[str]:
        """The drain comes last, because it may delete the Job's pod, which also frees the PDB."""
        [obj] = self._state.budgets
        yield queries.get(self._target(obj), queries.ALLOWED)
        key = self._pick(("job-name", "batch.kubernetes.io/job-name"))
        exclusion = {"matchExpressions": [{"key": key, "operator": "DoesNotExist"}]}
        yield from self._select(obj, obj["spec"]["selector"] | exclusion)
        yield self._drain()

    def _select(self, budget: Json, selector: Json) -> Iterator[str]:
        if self._chance(0.3):
            yield self._submit("apply", manifests.new(PDB, name_of(budget), budget["spec"] | {"selector": selector}))
        elif self._chance(0.3):
            yield self._json_patch(budget, "replace", "/spec/selector", selector)
        else:
            yield self._patch(budget, {"selector": selector})
        yield queries.get(self._target(budget), queries.BUDGET_STATUS)

    def _retire_node(self) -> Iterator[str]:
        workers = map(name_of, self._workers())
        node = self._pick([name for name in workers if self._placement.predict(self._state, name) == Drain.FINISHES])
        self._evicted = node
        yield f"drain {node} --ignore-daemonsets --timeout={_DRAIN_TIMEOUTS[Drain.FINISHES]}"
        yield f"delete node {node}"
        yield queries.get("nodes", queries.NAMES)

    def _create_deployment(self) -> str:
        app = self._pick([app for app in _APPS if app not in map(name_of, self._state.deployments)])
        if self._chance(0.4):
            return self._create(*self._application(app))
        image = self._pick((*IMAGES, "nginx"))
        options = self._pick(("", " --replicas=2", " --replicas 3", f" --replicas=3 --port={PORT}"))
        return f"create deployment {app} --image={image}{options}"

    def _create_budget(self) -> str:
        # The real controller leaves the status of overlapping PDBs stale, so each Deployment has at most one.
        app = self._pick([name_of(it) for it in self._state.deployments if not self._state.budget_of(it)])
        limit = manifests.limit(self._rng)
        if self._chance(0.5):
            return self._create(manifests.budget(app, limit))
        [(key, value)] = limit.items()
        flag = "--min-available" if key == "minAvailable" else "--max-unavailable"
        return f"create {self._pick(('pdb', 'poddisruptionbudget'))} {app}-pdb --selector={LABEL}={app} {flag}={value}"

    def _create_service(self) -> str:
        exposed = list(map(name_of, self._state.services))
        app = self._pick([name for name in map(name_of, self._state.deployments) if name not in exposed])
        if self._chance(0.25):
            return self._create(manifests.service(self._rng, app))
        if self._chance(0.3):
            return f"create service clusterip {app} --tcp=8080:{PORT}"
        options = ("", f" --port={PORT}", f" --port=8080 --target-port={PORT}", f" --port {PORT} --type=NodePort")
        return f"expose deployment {app}{self._pick(options)}"

    def _apply_change(self) -> str:
        obj = self._pick(self._changeable() + self._state.budgets + self._state.services)
        if obj["kind"] == PDB:
            changed = manifests.budget(app_of(obj), manifests.limit(self._rng))
        elif obj["kind"] == "Service":
            changed = manifests.service(self._rng, name_of(obj))
        else:
            changed = manifests.deployment(self._rng, name_of(obj), container_of(obj)["name"])
        return self._submit("apply", changed)

    def _reuse_file(self) -> str:
        if self._changeable() != self._state.deployments:
            raise _NoTargetError
        _cluster, *files = self.files
        return f"{self._pick(('apply', 'apply', 'delete', 'delete', 'create'))} -f {self._pick(files)}"

    def _patch_deployment(self) -> str:
        obj = self._pick(self._changeable())
        option = self._pick(manifests.CONTAINER_OPTIONS)
        if self._chance(0.25):
            [(key, value)] = option.items()
            return self._json_patch(obj, "add", f"/spec/template/spec/containers/0/{key}", value)
        if self._chance(0.35):
            container = {"name": container_of(obj)["name"]} | option
            return self._patch(obj, {"template": {"spec": {"containers": [container]}}})
        changes: tuple[Json, ...] = (
            {"replicas": self._rng.randint(1, 4)},
            {"strategy": self._pick(manifests.STRATEGIES)},
            {"template": {"spec": {"terminationGracePeriodSeconds": 45}}},
            {"template": {"spec": {"nodeSelector": self._pick((manifests.PIN, None))}}},
            {"template": {"metadata": {"labels": {"version": "v2"}}}},
        )
        return self._patch(obj, self._pick(changes))

    def _patch_budget(self) -> str:
        obj = self._pick(self._state.budgets)
        key = "minAvailable" if "minAvailable" in obj["spec"] else "maxUnavailable"
        value: object = self._pick(manifests.LIMITS[key])
        if self._is_blocked:
            value = self._pick((0, 1) if key == "minAvailable" else (1, "100%"))
        self._is_blocked = False
        if self._chance(0.3):
            return self._json_patch(obj, "replace", f"/spec/{key}", value)
        if self._chance(0.3):
            return self._patch(obj, {key: None} | manifests.limit(self._rng))
        return self._patch(obj, {key: value})

    def _patch_service(self) -> str:
        obj = self._pick(self._state.services)
        if self._chance(0.3):
            return self._json_patch(obj, "replace", "/spec/ports/0/port", 8000)
        changes: tuple[Json, ...] = (
            {"type": self._pick(("NodePort", "ClusterIP"))},
            {"selector": {LABEL: self._pick(_APPS)}},
            {"ports": [{"name": "other", "port": 8081, "targetPort": PORT}]},
        )
        return self._patch(obj, self._pick(changes))

    def _delete(self) -> str:
        return f"delete {self._target(self._pick(self._objects()))}"

    def _set_image(self) -> str:
        obj = self._pick(self._changeable())
        return f"set image {self._target(obj)} {container_of(obj)['name']}={self._pick(IMAGES)}"

    def _scale(self) -> str:
        obj = self._pick(self._changeable())
        return f"scale {self._target(obj)} --replicas={self._rng.randint(0, 5)}"

    def _rollout(self) -> str:
        obj = self._pick(self._state.deployments)
        if is_updated(obj) and self._chance(0.5):
            return f"rollout {self._pick(('restart', 'restart', 'restart', 'undo'))} {self._target(obj)}"
        timeout = "" if is_complete(obj) else " --timeout=3s"
        return f"rollout status {self._target(obj)}{timeout}"

    def _undo(self) -> str:
        revision = "deployment.kubernetes.io/revision"
        obj = self._pick([it for it in self._state.deployments if it["metadata"]["annotations"][revision] != "1"])
        return f"rollout undo {self._target(obj)}"

    def _label(self) -> str:
        node = self._pick(self._workers())
        return f"label {self._target(node)} {self._pick(_LABELS)}"

    def _taint(self) -> str:
        node = self._pick(self._workers())
        is_predictable = self._placement.predict(self._state, name_of(node)) != Drain.DEPENDS_ON_PLACEMENT
        if is_predictable and self._chance(0.15):
            self._evicted = name_of(node)
            return f"taint {self._target(node)} broken=true:NoExecute"
        return f"taint {self._target(node)} {self._pick(_TAINTS)}"

    def _change_taint(self) -> str:
        taints = [(node, taint) for node in self._workers() for taint in taints_of(node) if taint != CORDON_TAINT]
        node, taint = self._pick(taints)
        effect = taint["effect"]
        change = self._pick(("-", f":{effect}-", f"=other:{effect} --overwrite", f"=other:{effect}"))
        return f"taint {self._target(node)} {taint['key']}{change}"

    def _cordon(self) -> str:
        return f"cordon {name_of(self._pick(self._workers()))}"

    def _uncordon(self) -> str:
        node = self._pick(list(filter(is_cordoned, self._workers())))
        return f"uncordon {name_of(node)}"

    def _drain(self) -> str:
        nodes = [name for name in map(name_of, self._workers()) if self._placement.may_have_pods(self._state, name)]
        outcomes = {name: self._placement.predict(self._state, name) for name in nodes}
        self._evicted = self._pick([name for name in nodes if outcomes[name] in _DRAIN_TIMEOUTS])
        timeout = _DRAIN_TIMEOUTS[outcomes[self._evicted]]
        options = self._pick(("", " --ignore-daemonsets", " --ignore-daemonsets --delete-emptydir-data"))
        return f"drain {self._evicted}{options} --timeout={timeout}"

    def _get(self) -> str:
        if self._chance(0.1):
            return queries.get(*self._pick(queries.OF_LIST))
        obj = self._pick(self._workers() if self._chance(0.2) else self._objects())
        return queries.get(self._target(obj), self._pick(queries.OF_OBJECT[obj["kind"]]))

    def _wrong_command(self) -> str:
        app = name_of(self._pick(self._state.deployments))
        node = name_of(self._pick(self._workers()))
        return Template(self._pick(mistakes.COMMANDS)).substitute(app=app, node=node)

    def _wrong_deployment(self) -> str:
        live = self._pick(self._changeable())
        container = container_of(live)["name"]
        obj = manifests.plain_deployment(name_of(live), container)
        fields = self._pick(mistakes.DEPLOYMENT + mistakes.POD + mistakes.CONTAINER)
        if fields in mistakes.DEPLOYMENT:
            obj["spec"].update(fields)
            patch = fields
        elif fields in mistakes.POD:
            obj["spec"]["template"]["spec"].update(fields)
            patch = {"template": {"spec": fields}}
        else:
            container_of(obj).update(fields)
            patch = {"template": {"spec": {"containers": [{"name": container} | fields]}}}
        return self._patch(live, patch) if self._chance(0.3) else self._submit("apply", obj)

    def _wrong_budget(self) -> str:
        fields = self._pick(mistakes.BUDGET)
        if self._chance(0.5):
            return self._patch(self._pick(self._state.budgets), fields)
        return self._create(manifests.budget(self._pick(_APPS), fields))

    def _wrong_service(self) -> str:
        obj = manifests.plain_service(self._pick(_APPS))
        obj["spec"].update(self._pick(mistakes.SERVICE))
        return self._create(obj)

    def _create(self, *objects: Json) -> str:
        return self._submit(self._pick(("apply", "apply", "create")), *objects)

    def _submit(self, verb: str, *objects: Json) -> str:
        text = self._yaml(*objects)
        if self._chance(0.5):
            delimiter = self._pick(("EOF", "'EOF'"))
            return f"{verb} -f - <<{delimiter}\n{text}EOF"
        name = f"{name_of(objects[0])}-{len(self.files)}.yaml"
        self.files[name] = text
        return f"{verb} -f {name}"

    def _patch(self, obj: Json, spec: Json) -> str:
        options = self._pick(("-p", "-p", "--patch", "--type=strategic -p", "--type=merge -p", "--type merge -p"))
        return f"patch {self._target(obj)} {options} '{json.dumps({'spec': spec})}'"

    def _json_patch(self, obj: Json, operation: str, path: str, value: object) -> str:
        patch = [{"op": operation, "path": path, "value": value}]
        return f"patch {self._target(obj)} --type=json -p='{json.dumps(patch)}'"

    def _target(self, obj: Json) -> str:
        return self._pick(_SPELLINGS[obj["kind"]]) + name_of(obj)

    def _kubectl(self, arguments: str) -> str:
        if self._namespace and " -n " not in arguments:
            return f"kubectl -n {self._namespace} {arguments}"
        return f"kubectl {arguments}"

    def _yaml(self, *objects: Json) -> str:
        for obj in objects:
            obj["metadata"]["namespace"] = self._namespace or None
        return to_yaml(*objects)

    def _objects(self) -> list[Json]:
        return self._state.deployments + self._state.budgets + self._state.services

    def _changeable(self) -> list[Json]:
        """Omit Deployments within a rollout, whose controller breaks ties by the second of a ReplicaSet's creation."""
        return list(filter(is_updated, self._state.deployments))

    def _workers(self) -> list[Json]:
        return [node for node in self._state.nodes if CONTROL_PLANE not in labels_of(node)]

    def _pick(self, choices: Sequence[T]) -> T:
        if not choices:
            raise _NoTargetError
        return self._rng.choice(choices)

    def _chance(self, probability: float) -> bool:
        return self._rng.random() < probability
