"""Compares the manifests that rollproof calls invalid with those that a real API server rejects in a strict dry run.

Each case changes the type, the spelling or the size of one value in `recorded/validation/objects.jsonl`, or removes
it. `--record` saves the server's answers for `cargo test-slow`.
"""

import argparse
import copy
import json
import random
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from http import HTTPStatus
from pathlib import Path
from typing import Any

from .control_plane import ControlPlane, Json

FOLDER = Path(__file__).parent / "recorded" / "validation"
NUMBERS = (-1, 0, 1, 2, 101, 700, 65536, 2**31, 1.5)
TEXTS = ("", "0%", "101%", "-5%", "5s", "9Gi", "-1", "two words", "a_b")
#: Every message about an invalid manifest has these words.
INVALID = "API server rejects"
Keys = list[str | int]


def misspellings(word: str) -> set[str]:
    return {word.lower(), word.swapcase()[:1] + word[1:], word[:-1], word + "s"} - {word, ""}


def replacements(value: Any) -> list[Any]:
    if isinstance(value, bool):
        return [str(value).lower(), int(value), not value]
    if isinstance(value, int):
        return [str(value), f"{value}%", f"{value}s", True, [value], *NUMBERS]
    if isinstance(value, str):
        return [10, True, [value], *sorted(misspellings(value)), *TEXTS]
    return ["text", 1, value[0], [], value + value] if isinstance(value, list) else ["text", 1, [value], {}]


def mistakes(value: Any, path: Keys) -> Iterator[Json]:
    """Yield the changes to the values below `value`: each sets a `value`, renames a `key`, or else removes it."""
    children = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else []
    for key, child in children:
        if [*path, key] in (["apiVersion"], ["kind"], ["metadata", "namespace"]):
            continue
        place = {"path": [*path, key]}
        yield from (place | {"value": it} for it in replacements(child) if json.dumps(it) != json.dumps(child))
        if isinstance(key, str):
            # rollproof takes an object without a `spec` for a truncated file.
            if place["path"] != ["spec"]:
                yield place
            yield from (place | {"key": it} for it in sorted(misspellings(key)))
        yield from mistakes(child, [*path, key])


def changed(original: Json, case: Json) -> Json:
    result = parent = copy.deepcopy(original)
    *parents, last = case["path"]
    for key in parents:
        parent = parent[key]
    if "value" in case:
        parent[last] = case["value"]
    elif "key" in case:
        parent[case["key"]] = parent.pop(last)
    else:
        del parent[last]
    return result


def refusal(plane: ControlPlane, manifest: Json) -> str | None:
    root = "/api/v1" if manifest["apiVersion"] == "v1" else f"/apis/{manifest['apiVersion']}"
    path = f"{root}/namespaces/default/{manifest['kind'].lower()}s?dryRun=All&fieldValidation=Strict"
    answer = plane.call("POST", path, manifest, allow=(HTTPStatus.BAD_REQUEST, HTTPStatus.UNPROCESSABLE_ENTITY))
    return answer["message"] if answer["kind"] == "Status" else None


def complaint(rollproof: Path, objects: list[Json]) -> str | None:
    """Return what rollproof says if it refuses the objects, or calls one invalid."""
    with tempfile.TemporaryDirectory(prefix="rollproof-validation-") as folder:
        path = Path(folder, "objects.json")
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        result = subprocess.run([rollproof, "import", path], capture_output=True, text=True, check=False)
    said = " ".join(result.stderr.split())
    return said if result.returncode != 0 or INVALID in said + result.stdout else None


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tools", type=Path, required=True, help="the folder with kube-apiserver and etcd")
    parser.add_argument("--rollproof", type=Path, required=True)
    parser.add_argument("--cases", type=int, default=400)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--record", action="store_true")
    arguments = parser.parse_args()
    objects = [json.loads(line) for line in (FOLDER / "objects.jsonl").read_text().splitlines()]
    cases = [{"object": index} | case for index, it in enumerate(objects) for case in mistakes(it, [])]
    cases = random.Random(arguments.seed).sample(cases, min(arguments.cases, len(cases)))
    wrong = 0
    with ControlPlane.start(arguments.tools, events=False, controllers=False) as plane:
        for case in cases:
            manifest = changed(objects[case["object"]], case)
            real = refusal(plane, manifest)
            others = [it for index, it in enumerate(objects) if index != case["object"]]
            said = complaint(arguments.rollproof, [manifest, *others])
            case["rejected"] = real is not None
            if case["rejected"] != (said is not None):
                wrong += 1
                print(f"{json.dumps(case)}\n  the server: {real}\n  rollproof: {said}")
    if arguments.record:
        lines = [json.dumps(case, separators=(",", ":")) + "\n" for case in cases]
        (FOLDER / "cases.jsonl").write_text("".join(sorted(lines)))
    rejected = sum(case["rejected"] for case in cases)
    print(f"Validation: {len(cases) - wrong} of {len(cases)} verdicts agree ({rejected} rejections).")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
