#!/usr/bin/env python3
"""Prints Rust code that names every public path of some crates, so that it stops compiling if one is removed.

    .ci/public_paths.py CRATE.json... > evaluation/tests/it/released/COMMIT.rs

The files are rustdoc's JSON; CONTRIBUTING.md says how to make them.
"""

import json
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Json = dict[str, Any]


def kind_of(item: Json) -> tuple[str, Any]:
    """The kind of an item, and what rustdoc says about items of that kind."""
    kind: str = next(iter(item["inner"]))
    return kind, item["inner"][kind]


def is_generic(inner: Json) -> bool:
    """Whether it has parameters that only a caller could choose."""
    return any("lifetime" not in param["kind"] for param in inner["generics"]["params"])


class Crate:
    """The JSON of one crate."""

    def __init__(self, file: Path) -> None:
        doc = json.loads(file.read_text())
        self.index: dict[str, Json] = doc["index"]
        self.root = self.index[str(doc["root"])]

    def items(self, ids: list[int | None]) -> list[Json]:
        """The items that this crate defines and does not hide."""
        return [self.index[str(one)] for one in ids if str(one) in self.index]

    def exports(self, module: Json) -> Iterator[tuple[str, Json | None]]:
        """The names in a module, each with its item unless another crate defines it."""
        for item in self.items(module["inner"]["module"]["items"]):
            kind, inner = kind_of(item)
            if kind != "use":
                yield item["name"], item
                continue
            target = self.index.get(str(inner["id"]))
            if not inner["is_glob"]:
                yield inner["name"], target
            elif target is not None:
                yield from self.exports(target)

    def members(self, inner: Json) -> tuple[list[str], list[str]]:
        """The inherent functions and constants of a type that need no type arguments, and its fields."""
        blocks = [kind_of(block)[1] for block in self.items(inner["impls"])]
        items = [item for block in blocks if block["trait"] is None for item in self.items(block["items"])]
        names = [item["name"] for item in items if kind_of(item)[0] != "function" or not is_generic(kind_of(item)[1])]
        shape = inner.get("kind")
        ids = [] if not isinstance(shape, dict) else shape.get("tuple") or shape.get("plain", {}).get("fields", [])
        return sorted(set(names)), [field["name"] for field in self.items(ids)]

    def lines(self, path: str, module: Json) -> Iterator[str]:
        """The lines for a module and all that it contains."""
        exports = dict(sorted(self.exports(module), key=lambda export: export[0]))
        yield f"names!({path}: {' '.join(exports)});"
        for name, item in exports.items():
            if item is None:
                continue
            kind, inner = kind_of(item)
            if kind == "module":
                yield from self.lines(f"{path}::{name}", item)
            if kind == "enum":
                variants = " ".join(variant["name"] for variant in self.items(inner["variants"]))
                yield f"names!({path}::{name}: {variants});"
            if kind in ("struct", "enum") and not is_generic(inner):
                functions, fields = self.members(inner)
                if functions or fields:
                    yield f"members!({path}::{name}: {' '.join(functions)}; {' '.join(fields)});"


def main() -> None:
    print("// Generated from rustdoc's JSON by .ci/public_paths.py. Never edit it: what was released stays.")
    for file in sorted(sys.argv[1:]):
        crate = Crate(Path(file))
        for line in crate.lines(crate.root["name"], crate.root):
            print(textwrap.fill(line.replace(" ;", ";").replace(" );", ");"), 130, subsequent_indent="    "))


if __name__ == "__main__":
    main()
