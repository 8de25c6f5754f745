"""Validation by the decorators of `natslab.extend`, and the cost of importing it."""

import inspect
import subprocess
import sys

import pytest

from natslab import NatslabError, extend
from natslab._util import plugins
from natslab.commands import catalogue, reference
from natslab.commands.common.command_index import INDEX_FILE
from tests.extend.examples import COMMAND, RULE, VIEW, define
from tests.manual import ROOT

#: The example, a change to it, and a word that the error must have.
MISTAKES = {
    "built-in view": (VIEW, '"subjects"', '"routing"', "routing"),
    "malformed name": (VIEW, '"subjects"', '"My View"', "My View"),
    "no name": (RULE, '("retention")', "", "function"),
    "no base class": (VIEW, "(extend.ViewState)", "", "ViewState"),
    "no fold": (VIEW, "def fold", "def fould", "fold(self, event)"),
    "no table": (VIEW, "def table", "def tabel", "table(self)"),
    "draw without canvas": (VIEW, "draw(self, canvas)", "draw(self)", "canvas"),
    "field without default": (VIEW, "counts: dict[str, int] = {}", "counts: dict[str, int]", "default"),
    "field without type": (VIEW, "counts: dict[str, int] = {}", "counts = {}", "counts"),
    "field of another type": (VIEW, "counts: dict[str, int] = {}", "counts: range = range(1)", "range"),
    "built-in command": (COMMAND, '"backlog"', '"kill"', "kill"),
    "terminal's command": (COMMAND, '"backlog"', '"store"', "store"),
    "common flag": (COMMAND, '"--over"', '"--server", "over"', "--server"),
    "prompt": (COMMAND, "default=0", "prompt=True", "--over"),
    "missing parameter": (COMMAND, "(context, over)", "(context)", "over"),
    "click command": (COMMAND, "@click.option", "@click.command()\n@click.option", "click.command"),
    "async command": (COMMAND, "def backlog", "async def backlog", "async"),
    "rule without reports": (RULE, "retention(reports)", "retention()", "reports"),
}


@pytest.mark.parametrize(("example", "old", "new", "word"), MISTAKES.values(), ids=MISTAKES)
def test_mistake_is_refused_and_nothing_is_added(example, old, new, word):
    with pytest.raises(NatslabError) as raised:
        define(example.replace(old, new))
    assert word in str(raised.value)
    assert not any(registry.registered for registry in plugins.REGISTRIES)


def test_generated_files_have_no_extensions():
    define(VIEW + COMMAND)
    assert reference.build_page() == (ROOT / "docs" / "commands.md").read_text(encoding="utf-8")
    assert catalogue.build_index() == INDEX_FILE.read_text(encoding="utf-8")


def test_every_public_name_is_documented():
    for public in (getattr(extend, name) for name in extend.__all__):
        members = [value for name, value in vars(public).items() if name[0] != "_" and callable(value)]
        assert all(inspect.getdoc(value) for value in (public, *members))


@pytest.mark.slow
def test_import_loads_no_client_commands_or_plugins():
    code = "import sys, natslab.extend; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout
    assert not {"nats", "click", "natslab.commands", "natslab.runtime.lab", "importlib.metadata"} & {
        *loaded.split()
    }
