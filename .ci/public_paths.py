#!/usr/bin/env python3
"""Prints Rust code that names every public path of the facades, so that it stops compiling if one is removed.

    .ci/public_paths.py [--except LIST] CRATE.json... > evaluation/tests/it/released/COMMIT.rs

The files are rustdoc's JSON of the facades and of the crates behind them; docs/internals/extending.md
says how to make them.

LIST has a path on each line that is left out; `Type::*` stands for all members. A variant that is followed by the word
`constant` is named as an associated constant instead.
"""

import argparse
import json
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Json = dict[str, Any]

FACADES = ("evaluation", "loadgen", "stego", "veil")


def kind_of(item: Json) -> tuple[str, Any]:
    """The kind of an item, and what rustdoc says about items of that kind."""
    kind: str = next(iter(item["inner"]))
    return kind, item["inner"][kind]


def is_generic(inner: Json) -> bool:
    """Whether it has parameters that only a caller could choose."""
    return any("lifetime" not in param["kind"] for param in inner["generics"]["params"])


class Exceptions:
    """The paths of a release that cannot be named as they were."""

    def __init__(self, text: str) -> None:
        lines = (line.partition("#")[0].split() for line in text.splitlines())
        self.paths = {words[0]: words[1:] for words in lines if words}

    def kept(self, parent: str, names: list[str]) -> list[str]:
        """The names that are no exceptions."""
        return [name for name in names if not {f"{parent}::{name}", f"{parent}::*"} & self.paths.keys()]

    def constants(self, parent: str, variants: list[str]) -> list[str]:
        """The variants that have become constants."""
        return [name for name in variants if self.paths.get(f"{parent}::{name}") == ["constant"]]


class Crate:
    """The JSON of one crate."""

    def __init__(self, file: Path, workspace: dict[str, "Crate"]) -> None:
        doc = json.loads(file.read_text())
        self.workspace = workspace
        self.paths: dict[str, Json] = doc["paths"]
        self.index: dict[str, Json] = doc["index"]
        self.root = self.index[str(doc["root"])]

    def items(self, ids: list[int | None]) -> list[Json]:
        """The items that this crate defines and does not hide."""
        return [self.index[str(one)] for one in ids if str(one) in self.index]

    def resolve(self, one: int | None) -> tuple["Crate", Json | None]:
        """The crate that defines an item, and the item; `None` if it is not of the workspace."""
        if str(one) in self.index:
            return self, self.index[str(one)]
        wanted = self.paths.get(str(one))
        if wanted is None or wanted["path"][0] not in self.workspace:
            return self, None
        other = self.workspace[wanted["path"][0]]
        for key, summary in other.paths.items():
            if (summary["path"], summary["kind"]) == (wanted["path"], wanted["kind"]):
                return other, other.index.get(key)
        return self, None

    def exports(self, module: Json) -> dict[str, tuple["Crate", Json | None]]:
        """The names in a module, each with its item. Those of the module itself hide those of a glob."""
        globbed: dict[str, tuple[Crate, Json | None]] = {}
        own: dict[str, tuple[Crate, Json | None]] = {}
        for item in self.items(module["inner"]["module"]["items"]):
            kind, inner = kind_of(item)
            if kind != "use":
                own[item["name"]] = self, item
                continue
            crate, target = self.resolve(inner["id"])
            if not inner["is_glob"]:
                own[inner["name"]] = crate, target
            elif target is not None:
                globbed |= crate.exports(target)
        return globbed | own

    def members(self, inner: Json) -> tuple[list[str], list[str]]:
        """The inherent functions and constants of a type that need no type arguments, and its fields."""
        blocks = [kind_of(block)[1] for block in self.items(inner["impls"])]
        items = [item for block in blocks if block["trait"] is None for item in self.items(block["items"])]
        names = [item["name"] for item in items if kind_of(item)[0] != "function" or not is_generic(kind_of(item)[1])]
        shape = inner.get("kind")
        ids = [] if not isinstance(shape, dict) else shape.get("tuple") or shape.get("plain", {}).get("fields", [])
        return sorted(set(names)), [field["name"] for field in self.items(ids)]

    def lines(self, path: str, module: Json, exceptions: Exceptions) -> Iterator[str]:
        """The lines for a module and all that it contains."""
        found = self.exports(module)
        exports = {name: found[name] for name in exceptions.kept(path, sorted(found))}
        yield f"names!({path}: {' '.join(exports)});"
        for name, (crate, item) in exports.items():
            if item is None:
                continue
            kind, inner = kind_of(item)
            own = f"{path}::{name}"
            variants = [variant["name"] for variant in crate.items(inner["variants"])] if kind == "enum" else []
            if kind == "module":
                yield from crate.lines(own, item, exceptions)
            if kept := exceptions.kept(own, variants):
                yield f"names!({own}: {' '.join(kept)});"
            if kind in ("struct", "enum") and not is_generic(inner):
                functions, fields = (exceptions.kept(own, names) for names in crate.members(inner))
                functions += exceptions.constants(own, variants)
                if functions or fields:
                    yield f"members!({own}: {' '.join(functions)}; {' '.join(fields)});"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--except", dest="exceptions", type=Path, metavar="LIST")
    parser.add_argument("files", nargs="+", type=Path, metavar="CRATE.json")
    arguments = parser.parse_args()
    exceptions = Exceptions(arguments.exceptions.read_text() if arguments.exceptions else "")
    print("// Generated from rustdoc's JSON by .ci/public_paths.py. Never edit it: what was released stays.")
    workspace: dict[str, Crate] = {}
    for file in arguments.files:
        crate = Crate(file, workspace)
        workspace[crate.root["name"]] = crate
    # The first release had no crate `stego`.
    for name in (name for name in FACADES if name in workspace):
        for line in workspace[name].lines(name, workspace[name].root, exceptions):
            print(textwrap.fill(line.replace(" ;", ";").replace(" );", ");"), 130, subsequent_indent="    "))


if __name__ == "__main__":
    main()
