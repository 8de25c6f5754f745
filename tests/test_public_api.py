"""The API reference has every Python name that natslab exports, or names in its manual, help or lessons."""

import inspect
import pkgutil
import re
import typing
from pathlib import Path

import pytest

import natslab
from natslab.course.lessons.editions import source_of
from natslab.tape import event
from tests.released.checks import read_json
from website import api

ROOT = Path(__file__).parents[1]
ENTRIES = [entry for page in api.list_entries().values() for entry in page]
CLASSES = {entry.target.__name__: entry for entry in ENTRIES if inspect.isclass(entry.target)}
LAB = CLASSES["Lab"]


def read_texts():
    """Return the manual, which includes the commands' help, the lessons and the reference, by name."""
    pages = [ROOT / "README.md", *ROOT.glob("docs/*.md")]
    texts = {page.name: page.read_text(encoding="utf-8") for page in pages if page.name != "architecture.md"}
    # The first column of its tables has what no longer works.
    texts["upgrading.md"] = re.sub(r"(?m)^\|[^|]*", "", texts["upgrading.md"])
    for lesson in ROOT.glob("natslab/notebooks/*.ipynb"):
        texts[lesson.name] = "\n".join(map(source_of, read_json(lesson)["cells"]))
    for name, target, members in ENTRIES:
        documented = [target, *(getattr(target, member) for member in members)]
        texts[name] = "\n".join(inspect.getdoc(item) or "" for item in documented)
    return texts


TEXTS = read_texts()


def has_member(entry, name):
    """Whether the entry lists a member, or its docstring describes an attribute of that name."""
    docstring = api.remove_internal_section(inspect.getdoc(entry.target))
    described = re.search(rf"(?m)^(\w+, )*{name}(, \w+)*: |`{name}`", docstring)
    return name in entry.members or bool(described)


def is_documented(path):
    """Whether the reference has the object at this dotted path, or for a module, anything from it."""
    target = pkgutil.resolve_name(path)
    owner, _, last = path.rpartition(".")
    if inspect.ismodule(target):
        return hasattr(target, "State") or any(f"{e.name}.".startswith(f"{path}.") for e in ENTRIES)
    return path in ("natslab.__all__", "natslab.__version__") or any(
        entry.target is target
        or (entry.target is pkgutil.resolve_name(owner) and has_member(entry, last))
        or (last in entry.members and getattr(entry.target, last) is target)  # a module exports it
        for entry in ENTRIES
    )


def find_paths(text):
    """Return the dotted paths that a text imports or writes out."""
    paths = set(re.findall(r"(?<![\w./$-])(?<!from )natslab(?:\.\w+)+", text))
    # Not Python: file names, and keys in the metadata of a notebook.
    paths = {p for p in paths if hasattr(natslab, p.split(".")[1]) or is_package(p.split(".")[1])}
    for module, names in re.findall(r"from (natslab[\w.]*) import (\w+(?:, \w+)*)", text):
        paths |= {f"{module}.{name}" for name in names.split(", ")}
    return paths


def is_package(name):
    return (ROOT / "natslab" / name).is_dir()


def find_undocumented(text):
    """Return the names in a text that the reference lacks: paths, `lab.NAME` and `lab.NAME.NAME`."""
    missing = {p for p in find_paths(text) if not is_documented(p)}
    for first, second in re.findall(r"(?:(?<![\w./-])lab|current\(\))\.(\w+)(?:\([^()]*\))?\.?(\w*)", text):
        if first in ("backup", "html", "ipynb", "py", "tape") and not second:  # file names
            continue
        if not has_member(LAB, first):
            missing.add(f"lab.{first}")
        elif second and (result := CLASSES.get(result_type(first))) and not has_member(result, second):
            missing.add(f"lab.{first}.{second}")
    return missing


def result_type(name):
    """Return the annotation of what a method or property of `Lab` returns, without its module."""
    member = inspect.getattr_static(natslab.Lab, name, None)
    if member is None:
        return name.title()
    function = next(
        filter(None, (getattr(member, key, None) for key in ("fget", "func", "__func__"))), member
    )
    return re.sub(r"\w+\.", "", function.__annotations__["return"])


def test_the_reference_has_every_name_that_users_are_shown():
    missing = {place: sorted(names) for place, text in TEXTS.items() if (names := find_undocumented(text))}
    assert missing == {}, "use a public name, or list this one in website/api.py"


@pytest.mark.parametrize(
    "text",
    [
        "from natslab.servers.process.ports import free_port",
        "Call `natslab.loop.run`.",
        "lab.fleet.folder",
        "natslab.current().hub",
        'lab.server("n1").typo',
        "lab.tape.append(event)",
    ],
)
def test_an_internal_name_is_noticed(text):
    assert find_undocumented(text)


def test_the_reference_has_every_export_and_every_class_that_a_lab_returns():
    assert [name for name in natslab.__all__ if not is_documented(f"natslab.{name}")] == []
    returned = {word for name in LAB.members for word in re.findall(r"[A-Z]\w+", result_type(name))}
    assert returned - CLASSES.keys() <= {"Any", "None", "Path"}


@pytest.mark.slow
def test_every_export_can_be_imported_and_completed():
    assert all(getattr(natslab, name) for name in natslab.__all__)
    assert set(natslab.__all__) <= set(dir(natslab))
    assert natslab.matches("orders.*", "orders.new")
    assert re.fullmatch(r"\d+\.\d+\.\d+.*", natslab.server_version())


def test_every_kind_of_event_is_exported():
    assert all(getattr(natslab.events, kind.__name__) is kind for kind in typing.get_args(event.Event))
