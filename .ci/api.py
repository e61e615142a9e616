#!/usr/bin/env python3
"""Guards the Rust API of the facades: every path, shape and signature that a release had must still be there.

    .ci/api.py check      fails on a breaking change, and on an addition that is not in .ci/api/unreleased.txt
    .ci/api.py accept     writes the additions to that file
    .ci/api.py release    moves them to .ci/api/released.txt

The API is a set of facts, one a line, made from rustdoc's JSON. They are worded so that a compatible change only adds
lines: all variants of an exhaustive enum are on one line, and each variant also has its own. Items with `#[doc(hidden)]` are
internal, unless they are deprecated. What only an optional feature adds is not covered.

A dependency whose types or traits the API exposes is a fact too, with the part of its version that compatible releases share.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]

FACADES = ("stego", "veil", "loadgen", "evaluation")
STANDARD = ("core", "alloc", "std")
ROOT = Path(__file__).resolve().parent.parent
RELEASED = ROOT / ".ci/api/released.txt"
UNRELEASED = ROOT / ".ci/api/unreleased.txt"
# The compiler implements these, and stable programs rarely or never name them.
IGNORED_TRAITS = {"Freeze", "RefUnwindSafe", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin", "UnwindSafe"}


def tagged(value: Json | str) -> tuple[str, Any]:
    """The variant and the content of one of rustdoc's enums."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def angled(parts: Iterable[str]) -> str:
    text = ", ".join(parts)
    return f"<{text}>" if text else ""


def compatible(version: str) -> str:
    """What compatible versions share: 1 of 1.2.3, and 0.2 of 0.2.3. A pre-release promises nothing."""
    version = version.partition("+")[0]
    shared = re.match(r"(0\.)*\d+", version)
    return shared[0] if shared and "-" not in version else version


class Crate:
    """The JSON of one crate."""

    def __init__(self, file: Path) -> None:
        doc = json.loads(file.read_text())
        self.paths: dict[str, Json] = doc["paths"]
        self.index: dict[str, Json] = doc["index"]
        self.externals: dict[str, Json] = doc["external_crates"]
        self.root = Item(self, doc["root"])
        self.ids = {(it["kind"], *it["path"]): int(key) for key, it in self.paths.items() if key in self.index}

    def items(self, ids: list[int | None]) -> list["Item"]:
        """The public ones of these items."""
        return [Item(self, one) for one in ids if one is not None and str(one) in self.index]


@dataclass(frozen=True)
class Item:
    """An item, in the crate that defines it."""

    crate: Crate
    id: int

    def __getitem__(self, key: str) -> Any:
        raw = self.crate.index[str(self.id)]
        inner = tagged(raw["inner"])[1]
        return inner[key] if isinstance(inner, dict) and key in inner else raw[key]

    @property
    def kind(self) -> str:
        return tagged(self["inner"])[0]

    @property
    def is_internal(self) -> bool:
        deprecated = self["deprecation"] or (self.kind == "use" and "deprecated" in self["source"])
        return {"other": "#[doc(hidden)]"} in self["attrs"] and not deprecated


class Api:
    """The facts about everything that the facades export, and about the types that these exports mention."""

    def __init__(self, files: Iterable[Path], packages: dict[str, Json], released: set[str]) -> None:
        self.packages = packages
        self.crates = {crate.root["name"]: crate for crate in map(Crate, files)}
        self.facts: set[str] = set()
        self.paths: dict[Item, list[str]] = {}
        for facade in FACADES:
            self.walk(facade, self.crates[facade].root)
        # An item keeps the path under which it was released, so a rename with an alias changes no fact.
        known = {fact.split()[0] for fact in released if fact.split()[1] != "="}
        self.labels = {path for path in known if re.fullmatch(r"\(\w+\)::\w+", path)}
        self.names = {item: min(paths, key=lambda path: path not in known) for item, paths in self.paths.items()}
        for item, name in self.names.items():
            self.facts |= {f"{path} = {name}" for path in self.paths[item] if path != name}
        self.queue = deque(self.names)
        while self.queue:
            item = self.queue.popleft()
            self.facts |= set(Printer(self, item.crate).facts(self.names[item], item))
        # rustdoc lists a conversion under its source too, but only while both types are in one crate.
        for fact in released:
            conversion = re.fullmatch(r"(\S+) impl From<\1> for (\S+)", fact)
            if conversion and f"{conversion[2]} impl From<{conversion[1]}>" in self.facts:
                self.facts.add(fact)

    def resolve(self, crate: Crate, one: int | None) -> Item | None:
        """The definition of an item, behind aliases that only rename. `None` if it is not of the workspace."""
        if one is None:
            return None
        if str(one) not in crate.index:
            summary = crate.paths.get(str(one))
            if summary is None or (home := self.crates.get(summary["path"][0])) is None:
                return None
            return self.resolve(home, home.ids.get((summary["kind"], *summary["path"])))
        item = Item(crate, one)
        target = item["type"].get("resolved_path") if item.kind == "type_alias" else None
        return (self.resolve(crate, target["id"]) if target and not target["args"] else None) or item

    def exports(self, module: Item) -> dict[tuple[str, bool], Item | None]:
        """The names in a module. A function may have the name of a module, so the key says which it is."""
        globbed: dict[tuple[str, bool], Item | None] = {}
        own: dict[tuple[str, bool], Item | None] = {}
        for item in module.crate.items(module["items"]):
            target = self.resolve(item.crate, item["id"])
            if item.is_internal or (target and target.is_internal and not item["deprecation"]):
                continue
            if target and item.kind == "use" and item["is_glob"]:
                globbed |= self.exports(target)
            else:
                own[item["name"], target is not None and target.kind == "function"] = target
        return globbed | own

    def walk(self, path: str, module: Item) -> None:
        for (name, _), item in sorted(self.exports(module).items()):
            if item is None:
                self.facts.add(f"{path}::{name} re-export")
            elif item.kind == "module":
                self.walk(f"{path}::{name}", item)
            else:
                self.paths.setdefault(item, []).append(f"{path}::{name}")

    def expose(self, crate: Crate, one: int) -> None:
        """Notes the version of a dependency's item. The build may have several, so the library's file decides."""
        library = crate.externals[str(crate.paths[str(one)]["crate_id"])]
        package = self.packages[Path(library["path"]).stem]
        self.facts.add(f"{package['name']} dependency {compatible(package['version'])}")

    def name_of(self, item: Item) -> str:
        """A type without a public path is still part of the API if a signature mentions it."""
        if item not in self.names:
            own = f"({item.crate.root['name']})::{item['name']}"
            # No program can tell which inner crate has it, so one that has moved keeps its label.
            earlier = [label for label in self.labels if label.endswith(f")::{item['name']}")]
            self.names[item] = earlier[0] if len(earlier) == 1 else own
            self.queue.append(item)
        return self.names[item]


@dataclass
class Printer:
    """Words the items of one crate, nearly as Rust does. The names of arguments are left out."""

    api: Api
    crate: Crate

    def facts(self, path: str, item: Item) -> Iterator[str]:
        kind = item.kind
        if kind == "function":
            header = "".join(f"{word} " for word in ("async", "unsafe") if item["header"][f"is_{word}"])
            yield f"{path} {header}fn{self.generics(item['generics'])}{self.signature(item['sig'])}"
            if item["header"]["is_const"]:
                yield f"{path} const fn"
        elif kind in ("constant", "assoc_const", "static", "type_alias"):
            yield f"{path} {kind} {self.type(item['type'])}"
        elif kind == "assoc_type":
            yield f"{path} type {self.bounds(item['bounds'])}".strip()
        elif kind == "trait":
            members = self.crate.items(item["items"])
            default = {"function": "has_body", "assoc_const": "value", "assoc_type": "type"}
            required = sorted(member["name"] for member in members if not member[default[member.kind]])
            yield f"{path} trait{self.generics(item['generics'])} {self.bounds(item['bounds'])}".strip()
            yield f"{path} requires {{{', '.join(required)}}}"
            if item["is_dyn_compatible"]:
                yield f"{path} dyn"
            yield from self.members(path, members)
            # rustdoc lists these under their type too, but only while it is in the same crate.
            for block in self.crate.items(item["implementations"]):
                target = self.api.resolve(self.crate, block["for"].get("resolved_path", {}).get("id"))
                is_exported = target in self.api.paths and not block["blanket_impl"]
                if target and is_exported and target.crate is not self.crate:
                    yield f"{self.api.name_of(target)} impl {self.path(block['trait'])}"
        elif kind in ("struct", "enum"):
            yield f"{path} {kind}{self.generics(item['generics'])}"
            yield from self.fields(path, item) if kind == "struct" else self.variants(path, item)
            yield from self.impls(path, item)
        else:
            yield f"{path} {kind}"

    def members(self, path: str, members: list[Item]) -> Iterator[str]:
        for member in members:
            if not member.is_internal:
                yield from self.facts(f"{path}::{member['name']}", member)

    def variants(self, path: str, item: Item) -> Iterator[str]:
        variants = self.crate.items(item["variants"])
        if "non_exhaustive" not in item["attrs"]:
            yield f"{path} exhaustive {{{', '.join(variant['name'] for variant in variants)}}}"
        for variant in variants:
            yield from self.fields(f"{path}::{variant['name']}", variant)

    def fields(self, path: str, item: Item) -> Iterator[str]:
        form, inner = tagged(item["kind"])
        ids = inner["fields"] if isinstance(inner, dict) else inner or []
        has_private = inner["has_stripped_fields"] if isinstance(inner, dict) else None in ids
        is_open = has_private or "non_exhaustive" in item["attrs"]
        fields = [field for field in self.crate.items(ids) if not (is_open and field.is_internal)]
        typed = {field: f"{field['name']}: {self.type(field['inner']['struct_field'])}" for field in fields}
        word = "variant" if item.kind == "variant" else "exhaustive"
        if is_open:
            yield from (f"{path} field {text}" for text in typed.values())
            if item.kind == "variant":
                yield f"{path} variant {{..}}"
        elif inner is None:
            yield f"{path} {word}"
        else:
            listed = ", ".join(sorted(typed.values()))
            yield f"{path} {word} ({listed})" if form == "tuple" else f"{path} {word} {{{listed}}}"

    def impls(self, path: str, item: Item) -> Iterator[str]:
        for block in self.crate.items(item["impls"]):
            trait = block["trait"]
            members = self.crate.items(block["items"])
            if trait is None:
                yield from self.members(path, members)
            elif not (block["blanket_impl"] or block["is_negative"]) and self.is_public([trait, block["for"]]):
                target = self.type(block["for"])
                types = [member for member in members if member.kind == "assoc_type" and self.is_public(member["type"])]
                name = self.path(trait) + angled(f"{it['name']} = {self.type(it['type'])}" for it in types)
                if name not in IGNORED_TRAITS:
                    yield f"{path} impl {name}" + ("" if target.partition("<")[0] == path else f" for {target}")

    def is_public(self, value: Any) -> bool:
        """Whether a program can name everything that this JSON mentions."""
        if isinstance(value, list):
            return all(map(self.is_public, value))
        if not isinstance(value, dict):
            return True
        item = self.api.resolve(self.crate, value.get("id"))
        return (item is None or item in self.api.paths) and self.is_public(list(value.values()))

    def signature(self, sig: Json) -> str:
        return self.call([argument for _, argument in sig["inputs"]], sig["output"])

    def call(self, inputs: list[Json], output: Json | None) -> str:
        return f"({', '.join(map(self.type, inputs))})" + (f" -> {self.type(output)}" if output else "")

    def generics(self, generics: Json) -> str:
        parts = []
        for param in generics["params"]:
            inner = tagged(param["kind"])[1]
            if not inner.get("is_synthetic"):
                parts.append(f"{param['name']}: {self.bounds(inner.get('bounds', []))}".removesuffix(": "))
        for kind, inner in map(tagged, generics["where_predicates"]):
            if kind == "bound_predicate":
                parts.append(f"{self.type(inner['type'])}: {self.bounds(inner['bounds'])}")
        return angled(parts)

    def bounds(self, bounds: list[Json]) -> str:
        parts = []
        for kind, inner in map(tagged, bounds):
            if kind == "trait_bound":
                parts.append("?" * (inner["modifier"] == "maybe") + self.path(inner["trait"]))
            else:
                parts.append(inner if kind == "outlives" else f"use<{', '.join(tagged(it)[1] for it in inner)}>")
        return " + ".join(sorted(parts))

    def path(self, path: Json) -> str:
        if item := self.api.resolve(self.crate, path["id"]):
            name = self.api.name_of(item)
        else:
            # Other crates move their items between private modules.
            segments = self.crate.paths.get(str(path["id"]), {"path": ["core", path["path"]]})["path"]
            name = segments[-1] if segments[0] in STANDARD else f"{segments[0]}::{segments[-1]}"
            if segments[0] not in (*STANDARD, *self.api.crates):
                self.api.expose(self.crate, path["id"])
        if not path["args"]:
            return name
        kind, inner = tagged(path["args"])
        if kind == "parenthesized":
            return name + self.call(inner["inputs"], inner["output"])
        constraints = [f"{it['name']} = {self.type(it['binding'])}" for it in inner["constraints"]]
        return name + angled([*map(self.type, inner["args"]), *constraints])

    def type(self, value: Json | str) -> str:
        """A type, or another generic argument."""
        kind, inner = tagged(value)
        match kind:
            case "generic" | "primitive" | "lifetime":
                return str(inner)
            case "type" | "equality":
                return self.type(inner)
            case "const":
                return str(inner["value"] or inner["expr"])
            case "resolved_path":
                return self.path(inner)
            case "tuple":
                return self.call(inner, None)
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "borrowed_ref" | "raw_pointer":
                lifetime = f"{inner['lifetime']} " if inner.get("lifetime") else ""
                sign = "&" if kind == "borrowed_ref" else "*"
                return f"{sign}{lifetime}{'mut ' * inner['is_mutable']}{self.type(inner['type'])}"
            case "impl_trait" | "constraint":
                return f"impl {self.bounds(inner)}"
            case "dyn_trait":
                return "dyn " + " + ".join(sorted(self.path(it["trait"]) for it in inner["traits"]))
            case "function_pointer":
                return f"fn{self.signature(inner['sig'])}"
            case "qualified_path":
                return f"{self.type(inner['self_type'])}::{inner['name']}"
        raise ValueError(f"rustdoc's JSON has an unknown kind of type: {kind}")


def document(folder: Path) -> tuple[list[Path], dict[str, Json]]:
    """Writes rustdoc's JSON of the workspace. Returns its files, and the package of each library by the name of its file.

    It uses the build of the tests; `cargo doc` would check all crates again.
    """
    built = subprocess.check_output(["cargo", "test", "--quiet", "--workspace", "--no-run", "--message-format=json"])
    host = subprocess.check_output(["rustc", "--print=host-tuple"], text=True).strip()
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--format-version=1", f"--filter-platform={host}"]))
    libraries = {
        it["package_id"]: it
        for it in map(json.loads, built.splitlines())
        if it["reason"] == "compiler-artifact" and not it["executable"]
        # A crate that macros use is built a second time, for the compiler.
        if it["target"]["kind"] == ["proc-macro"] or f"/{host}/" in it["filenames"][0]
    }
    folders = {Path(library["filenames"][0]).parent for library in libraries.values()}
    # JSON output is unstable.
    environment = os.environ | {"RUSTC_BOOTSTRAP": "1", "CARGO_PKG_VERSION": "", "CARGO_MANIFEST_DIR": ""}
    for node in metadata["resolve"]["nodes"]:
        if node["id"] not in metadata["workspace_members"] or libraries[node["id"]]["target"]["name"].startswith("test_"):
            continue
        library = libraries[node["id"]]
        target = library["target"]
        command = ["rustdoc", target["src_path"], f"--crate-name={target['name']}", f"--edition={target['edition']}"]
        command += ["-Zunstable-options", "--output-format=json", "--document-hidden-items", "--cap-lints=allow"]
        command += [f"--out-dir={folder}", *(f"-Ldependency={one}" for one in folders)]
        command += [f'--cfg=feature="{feature}"' for feature in library["features"]]
        used = [dependency for dependency in node["deps"] if dependency["pkg"] in libraries]
        command += [f"--extern={it['name']}={libraries[it['pkg']]['filenames'][0]}" for it in used]
        subprocess.run(command, env=environment, check=True)
    packages = {package["id"]: package for package in metadata["packages"]}
    return sorted(folder.glob("*.json")), {Path(it["filenames"][0]).stem: packages[key] for key, it in libraries.items()}


def read(file: Path) -> set[str]:
    facts = set()
    for line in file.read_text().splitlines():
        path, impl, traits = line.partition(" impl ")
        facts |= {f"{path} impl {trait}" for trait in traits.split(" | ")} if impl and " " not in path else {line}
    return facts


def write(file: Path, facts: set[str]) -> None:
    """Writes a fact on each line, except that the traits of a type share one."""
    lines: list[str] = []
    for fact in sorted(facts):
        path, _, trait = fact.partition(" impl ")
        if " " not in path and lines and lines[-1].startswith(f"{path} impl "):
            lines[-1] += f" | {trait}"
        else:
            lines.append(fact)
    file.write_text("".join(f"{line}\n" for line in lines))


def violations(released: set[str], now: set[str]) -> Iterator[str]:
    """The changes that can never be accepted."""
    added = sorted(now - released)
    broken = {fact.split()[0] for fact in released - now}
    for fact in sorted(released - now):
        instead = [new for new in added if new.split()[0] == fact.split()[0]]
        yield f"breaking change\n  released: {fact}" + "".join(f"\n  now:      {new}" for new in instead)
    for path, word, *_ in map(str.split, added):
        if word == "exhaustive" and path not in broken:
            yield f"{path} is a new public type without #[non_exhaustive]"


def main() -> None:
    if sys.argv[1:] not in (["check"], ["accept"], ["release"]):
        sys.exit(__doc__)
    os.chdir(ROOT)
    released = read(RELEASED)
    with tempfile.TemporaryDirectory() as folder:
        now = Api(*document(Path(folder)), released).facts
    if found := list(violations(released, now)):
        sys.exit("\n".join([*found, "docs/internals/extending.md shows how to add a feature without this."]))
    if sys.argv[1] == "release":
        write(RELEASED, now)
        write(UNRELEASED, set())
    elif sys.argv[1] == "accept":
        write(UNRELEASED, now - released)
    elif changed := sorted((now - released) ^ read(UNRELEASED)):
        lines = [f"{'+' if fact in now else '-'} {fact}" for fact in changed]
        sys.exit("\n".join([*lines, "The public API has changed. If users need this, run `.ci/api.py accept`."]))
    print(f"api: {len(released)} released facts hold, and {len(now - released)} are new")


if __name__ == "__main__":
    main()
