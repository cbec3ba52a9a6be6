"""Prints the licences of the crates, fonts and C code that are linked into the binary or the playground."""

import argparse
import json
import subprocess
import sys
from pathlib import Path

LICENCE_FILES = ("LICENSE", "LICENCE", "COPYING", "NOTICE", "UNLICENSE")
#: Where Debian and Ubuntu keep the copyright notices of the static glibc, and its licence.
GLIBC_TEXTS = (Path("/usr/share/doc/libc6-dev/copyright"), Path("/usr/share/common-licenses/LGPL-2.1"))
GLIBC_NOTICE = """\
This program is statically linked with the GNU C Library. The library and its
use are covered by the GNU Lesser General Public License, which follows. The
library's source is the package glibc-source of the version above, and is
published with this release, as is the source of rollproof. To use a modified
library, install it and run .ci/release in rollproof's source.
"""


def cargo(*arguments: str) -> str:
    return subprocess.run(["cargo", *arguments, "--locked"], check=True, stdout=subprocess.PIPE, text=True).stdout


def print_glibc() -> None:
    """Prints the notice and the licence that section 6 of the LGPL requires with each copy of a static binary."""
    if missing := [str(path) for path in GLIBC_TEXTS if not path.is_file()]:
        sys.exit(f"error: cannot read glibc's licence from {' and '.join(missing)}; build on Debian or Ubuntu")
    version = subprocess.check_output(["dpkg-query", "--show", "--showformat=${Version}", "libc6-dev"], text=True)
    print(f"==== glibc {version}: LGPL-2.1-or-later\n\n{GLIBC_NOTICE}")
    for path in GLIBC_TEXTS:
        print(path.read_text(encoding="utf-8"))


def print_emscripten(folder: Path) -> None:
    """Prints the licences of Emscripten's runtime and of its C library."""
    for name, path in (("Emscripten", "LICENSE"), ("musl", "system/lib/libc/musl/COPYRIGHT")):
        print(f"==== {name}\n\n{(folder / path).read_text(encoding='utf-8')}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--emscripten", type=Path, metavar="FOLDER", help="for the playground that it links")
    emscripten = parser.parse_args().emscripten
    if emscripten:
        print_emscripten(emscripten)
    elif sys.platform == "linux":
        print_glibc()
    target = ["--target", "wasm32-unknown-emscripten"] if emscripten else []
    features = ["--no-default-features", "--features", "cli"]
    tree = cargo("tree", *features, "--edges", "normal,no-proc-macro", "--prefix", "none", *target)
    printed: dict[str, str] = {}
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()[1:]}
    for package in json.loads(cargo("metadata", "--format-version", "1"))["packages"]:
        if (package["name"], "v" + package["version"]) not in linked:
            continue
        print(f"==== {package['name']} {package['version']}: {package['license']}\n")
        for path in sorted(Path(package["manifest_path"]).parent.rglob("*")):
            if path.is_file() and path.name.upper().startswith(LICENCE_FILES):
                text, source = path.read_text(encoding="utf-8", errors="replace"), f"{path.name} of {package['name']}"
                print(f"{path.name}: the same text as {printed[text]}, above.\n" if text in printed else text)
                printed.setdefault(text, source)


if __name__ == "__main__":
    main()
