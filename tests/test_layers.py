"""A module imports only from lower layers, and there are no import cycles."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Mapping
from functools import cache
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

from tests.manual import blocks

ROOT = Path(__file__).parents[1] / "natslab"
#: Folders whose packages are layers of their own.
GROUPS = {"course", "operations", "tools"}
#: From the lowest layer to the highest. Packages in one line do not import each other.
ORDER = [
    "_patches _system errors",
    "_util",
    "loop",
    "explain",
    "drawing",
    "auth",
    "clients",
    "servers",
    "tape",
    "events sources",
    "views why",
    "frontend",
    "playback",
    "operations.deployment",
    "operations.doctor",
    "operations.survey",
    "operations.metrics",
    "runtime",
    "tools.bench",
    "tools.peers",
    "tools.explorer tools.snippets",
    "commands",
    "course.lessons",
    "course.book",
    "course.server_extension",
    "course.challenges course.crash_tests course.playground course.practice_systems",
    "course.classroom",
    "course.commands",
    "course.fence",
    "course.rewind",
    "course.authoring",
    "magics",
    "__init__",
    "cli",
    "__main__ extend testing",
]
LAYER = {name: n for n, names in enumerate(ORDER) for name in names.split()}
# Lower layers that a layer still must not import.
FORBIDDEN = {
    "explain": {"loop"},
    "drawing": {"loop"},
    "auth": {"drawing"},
    "clients": {"drawing"},
    "servers": {"drawing"},
    "tape": {"auth", "clients", "servers", "drawing"},
    "sources": {"drawing"},
    "why": {"auth", "clients", "servers", "sources"},
    "views": {"auth", "clients", "servers", "sources"},
    "playback": {"auth", "clients", "servers", "sources"},
    "operations.deployment": {"drawing"},
    "operations.doctor": {"auth", "clients", "servers", "drawing", "operations.deployment"},
    "operations.survey": {"drawing"},
    "course.lessons": {"loop"},
    "course.server_extension": {"loop"},
}
# The highest layer outside its group that a package may import, if it must stay independent of the rest.
CEILINGS = {
    "operations.deployment": "servers",
    "operations.doctor": "tape",
    "operations.survey": "sources",
    "tools.bench": "explain",
    "tools.peers": "servers",
    "course.lessons": "explain",
    "course.server_extension": "explain",
    "course.challenges": "tools.explorer",
    "course.classroom": "tools.explorer",
    "course.crash_tests": "tools.explorer",
    "course.practice_systems": "tools.explorer",
}
# Every import that points upwards, by the importing module.
EXCEPTIONS = {
    # A diagnosis links to the lessons that teach its subject.
    "commands.diagnose.doctor": {"course.commands.lessons"},
    "commands.diagnose.explain": {"course.commands.lessons", "course.lessons.search"},
    "commands.diagnose.explain_results": {
        "course.commands.search",
        "course.lessons.lessons",
        "course.lessons.search",
    },
    "commands.diagnose.why": {"course.commands.lessons", "course.commands.search"},
    "why.remedies": {"course.lessons.lessons"},
    # A snippet is masked in the language in which it runs. These modules only parse text.
    "course.lessons.work_secrets": {"tools.snippets.pasting.code", "tools.snippets.pasting.extraction"},
    # An error's text is escaped and redacted.
    "errors": {"_util.escaping", "_util.redaction"},
    # These read the version, which is in natslab/__init__.py.
    "commands.backup.editing": {"__init__"},
    "tape.tape": {"__init__"},
    # It finds the package's folder.
    "course.commands.own_run": {"__init__"},
    # Learners read this code, so it uses the public names.
    "course.playground.apps": {"__init__"},
    "course.playground.sale_apps": {"__init__"},
    # The check of a what-if question may use the name `natslab`.
    "course.rewind.guide": {"__init__"},
    # `Lab.run` runs a command.
    "runtime.lab": {"__init__"},
}

FILES = {
    ".".join(path.relative_to(ROOT.parent).with_suffix("").parts).removesuffix(".__init__"): path
    for path in sorted(ROOT.rglob("*.py"))
    if "notebooks" not in path.parts
}


@cache
def _import_sets(path):
    tree = ast.parse(path.read_bytes())
    return {types: FILES.keys() & _imports(tree, types) for types in (False, True)}


def imports(path: Path, types: bool = True) -> set[str]:
    """Return the natslab modules that a file imports; with `types` false, skip TYPE_CHECKING imports."""
    return _import_sets(path)[types]


def _imports(node: ast.AST, types: bool) -> Iterator[str]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.Import):
            yield from (a.name for a in child.names)
        elif isinstance(child, ast.ImportFrom):
            assert child.level == 0, "relative import"
            for alias in child.names:
                whole = f"{child.module}.{alias.name}"
                yield whole if whole in FILES else child.module or ""
        elif isinstance(child, ast.expr):  # most nodes, and none contains a statement
            continue
        elif types or not (isinstance(child, ast.If) and ast.unparse(child.test) == "TYPE_CHECKING"):
            yield from _imports(child, types)


def find_cycle(graph: Mapping[str, set[str]]) -> list[str]:
    """Return the nodes of one cycle in the graph, or an empty list."""
    try:
        TopologicalSorter(graph).prepare()
    except CycleError as e:
        return list(e.args[1])
    return []


def short_name(module: str) -> str:
    return module.partition(".")[2] or "__init__"


def layer_of(name: str) -> str:
    parts = name.split(".")
    return ".".join(parts[: 2 if parts[0] in GROUPS else 1])


def is_allowed(importer: str, imported: str) -> bool:
    """Whether the rules, without their exceptions, let one layer import another."""
    if imported == importer:
        return True
    if LAYER[imported] >= LAYER[importer] or imported in FORBIDDEN.get(importer, ()):
        return False
    is_same_group = importer.split(".")[0] == imported.split(".")[0]
    return is_same_group or LAYER[imported] <= LAYER[CEILINGS.get(importer, importer)]


def test_modules_import_only_lower_layers_apart_from_the_exceptions() -> None:
    violations: dict[str, set[str]] = {}
    for module, path in FILES.items():
        own = short_name(module)
        for other in map(short_name, imports(path)):
            if not is_allowed(layer_of(own), layer_of(other)):
                violations.setdefault(own, set()).add(other)
    assert violations == EXCEPTIONS


def test_every_package_has_a_layer() -> None:
    assert {layer_of(short_name(module)) for module in FILES} - GROUPS == LAYER.keys()


def test_the_diagram_of_the_architecture_has_every_layer_in_order() -> None:
    (diagram,) = blocks(ROOT.parent / "docs" / "architecture.md", "diagram")
    drawn, group = [], ""
    for line in diagram.splitlines():
        if not line[14:35].strip():  # empty, or the rest of a description
            continue
        name = line[14:].split()[0].rstrip("/")
        if name in GROUPS:
            group = name
        else:
            drawn.append(f"{group}.{name}" if line[14] == " " else name)
    assert set(drawn) == LAYER.keys() - {"__init__", "__main__"}
    assert drawn == sorted(drawn, key=lambda name: -LAYER[name])


def test_every_package_has_a_folder_of_tests() -> None:
    packages = [name for name in LAYER if (ROOT / name.replace(".", "/")).is_dir()]
    folders = {name: ROOT.parent / "tests" / name.lstrip("_").replace(".", "/") for name in packages}
    assert [name for name, path in folders.items() if not any(path.glob("test_*.py"))] == []


def test_no_import_cycle_between_modules() -> None:
    """Only run-time imports count. The top-level package is ignored because it imports lazily."""
    assert not find_cycle({m: imports(path, types=False) - {m, "natslab"} for m, path in FILES.items()})


def test_no_import_cycle_between_packages() -> None:
    folders: dict[str, set[str]] = {}
    for module, path in FILES.items():
        own = folder(module)
        folders.setdefault(own, set()).update({folder(m) for m in imports(path)} - {own, "natslab"})
    assert not find_cycle({name: used for name, used in folders.items() if name != "natslab"})


def folder(module: str) -> str:
    return module if FILES[module].name == "__init__.py" else module.rpartition(".")[0]


def test_checks_detect_imports_and_cycles() -> None:
    assert imports(ROOT / "runtime" / "lab.py") >= {"natslab.tape.tape", "natslab.loop"}
    assert len(find_cycle({"a": {"b"}, "b": {"c"}, "c": {"a"}, "d": {"a"}})) == 4


def test_only_one_package_asks_for_the_operating_system() -> None:
    question = re.compile(
        r"sys\.platform|os\.name\b|hasattr\((os|signal|socket),|^\s*import (fcntl|msvcrt)", re.M
    )
    asking = {module for module, path in FILES.items() if question.search(path.read_text(encoding="utf-8"))}
    assert {module.split(".")[1] for module in asking} == {"_system"}
