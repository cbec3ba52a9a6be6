"""Prints the licences of the crates, fonts and C code that are linked into the binary."""

import json
import subprocess
from pathlib import Path

LICENCE_FILES = ("LICENSE", "LICENCE", "COPYING", "NOTICE", "UNLICENSE")


def cargo(*arguments: str) -> str:
    return subprocess.run(["cargo", *arguments, "--locked"], check=True, stdout=subprocess.PIPE, text=True).stdout


def main() -> None:
    tree = cargo("tree", "--edges", "normal,no-proc-macro", "--prefix", "none")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()[1:]}
    for package in json.loads(cargo("metadata", "--format-version", "1"))["packages"]:
        if (package["name"], "v" + package["version"]) not in linked:
            continue
        print(f"==== {package['name']} {package['version']}: {package['license']}\n")
        for path in sorted(Path(package["manifest_path"]).parent.rglob("*")):
            if path.is_file() and path.name.upper().startswith(LICENCE_FILES):
                print(path.read_text(encoding="utf-8", errors="replace"))


if __name__ == "__main__":
    main()
