"""The magics in a real IPython shell."""

from __future__ import annotations

import os
import subprocess
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from IPython.core.interactiveshell import InteractiveShell
from IPython.utils.capture import capture_output

import natslab
from natslab.errors import CommandError, NoResponders
from natslab.magics import register
from natslab.runtime.session import current_lab as current
from natslab.runtime.session import current_session
from tests.kit.shell import WITHOUT_HISTORY, ipython

ROOT = Path(__file__).parents[2]


class Shell:
    """An IPython shell that raises the errors of cells and records their display outputs."""

    def __init__(self) -> None:
        self.ip = ipython()
        self.shown: list[str] = []

    def run(self, cell: str) -> Any:
        with capture_output() as said:
            done = self.ip.run_cell(cell, store_history=False)
        self.shown = [out.data["text/plain"] for out in said.outputs]
        self.said = said.stdout
        self.stderr = said.stderr
        done.raise_error()
        return done.result


@pytest.fixture(scope="module")
def made() -> Iterator[Shell]:
    shell = Shell()
    shell.run("%load_ext natslab")
    shell.run("%natslab up")
    yield shell
    shell.run("%natslab down")
    shell.run("%unload_ext natslab")
    InteractiveShell.clear_instance()


@pytest.fixture
def shell(made: Shell) -> Iterator[Shell]:
    yield made
    for handle in list(current().jobs.values()):
        handle.stop()


def test_magic_returns_its_result(shell: Shell) -> None:
    assert repr(shell.run("%nats pub orders.new hello")) == "Published 5 bytes to orders.new"
    shell.run("x = %nats pub orders.new hello")
    assert shell.ip.user_ns["x"].bytes == 5
    assert shell.shown == []


def test_every_command_in_a_cell_displays_its_result(shell: Shell) -> None:
    shell.run("%nats pub a 1\nx = %nats pub b 22\n%nats pub c 333\n1 + 1\n%nats pub d 4444")
    # IPython itself displays the last result.
    assert shell.shown[:2] == ["Published 1 byte to a", "Published 3 bytes to c"]
    assert "Published 4 bytes to d" in str(shell.shown[2:]) + shell.said


def test_results_are_displayed_in_if_and_with_but_not_loops(shell: Shell) -> None:
    shell.run(
        "if True:\n    %nats pub a 1\nfor i in range(3):\n    %nats pub b 1\n"
        "with open('/dev/null'):\n    %nats pub c 1"
    )
    assert shell.shown == ["Published 1 byte to a", "Published 1 byte to c"]


def test_other_magics_and_code_are_left_alone(shell: Shell) -> None:
    assert shell.run("%pwd\n3") == 3
    assert shell.shown == []
    assert shell.run("def f():\n    %nats pub x y\nf()") is None
    assert shell.shown == []


def test_cell_body_is_sent_byte_for_byte(shell: Shell) -> None:
    shell.run("h = %nats sub cell")
    bodies = (
        "hello",
        ">>> 1 + 1\n2",
        "\n\n  a\n",
        "In [1]: x\n   ...: y",
        '{"a": {"b": 1}}',
        "$HOME {x} {{y}}",
        "#",
    )
    for count, body in enumerate(bodies, 1):
        shell.run("%%nats pub cell --no-templates\n" + body)
        shell.ip.user_ns["h"].wait(30, count=count)
        assert shell.ip.user_ns["h"].messages[-1].text in (body, body.removesuffix("\n")), body


def test_ipython_does_not_expand_variables_in_commands(shell: Shell) -> None:
    shell.run("KV = 'no'\nCount = 'no'\nh = %nats sub '$KV.>' n.>")
    shell.run("%nats pub $KV.cfg.a '{KV} {{Count}} $KV {{.Count}}'")
    shell.ip.user_ns["h"].wait(2, count=1)
    message = shell.ip.user_ns["h"].messages[0]
    assert (message.subject, message.text) == ("$KV.cfg.a", "{KV} 1 $KV 1")


def test_python_expressions_are_interpolated(shell: Shell) -> None:
    shell.run("city, order = 'Oslo', {'id': 7}\nh = %nats sub py.>")
    shell.run("%nats pub py.{=city.lower()} {=order}")
    shell.ip.user_ns["h"].wait(2, count=1)
    message = shell.ip.user_ns["h"].messages[0]
    assert (message.subject, message.json()) == ("py.oslo", {"id": 7})
    with pytest.raises(CommandError, match="NameError"):
        shell.run("%nats pub a {=nope}")


def test_local_variables_shadow_globals_in_expressions(shell: Shell) -> None:
    shell.run("land, kind = 'eu', 'new'\nh = %nats sub 'shop.>'")
    shell.run("def order(land):\n    %nats pub shop.{=land}.{=kind} x\norder('us')")
    shell.ip.user_ns["h"].wait(2, count=1)
    assert shell.ip.user_ns["h"].messages[0].subject == "shop.us.new"


def test_missing_equals_sign_in_braces_gives_a_note(shell: Shell) -> None:
    shell.run("order = 'A-1'\n%nats pub a '{order} {nothing} {{Count}}' -q\n1")
    assert "{order} was used literally" in shell.said and "write {=order}" in shell.said
    assert "nothing" not in shell.said
    assert "Count" not in shell.said
    shell.run("%nats pub a $order.$KV -q\n1")
    assert "$order" in shell.said and "{=order}" in shell.said
    shell.run("%%nats pub a -q\n{=order}")
    assert "cell body" in shell.said


def test_interpolated_expression_may_contain_quotes(shell: Shell) -> None:
    shell.run("book = {'a b': 'x'}")
    assert shell.run("%nats pub a {=book['a b'] * 3} -J --explain")
    assert shell.run("%nats pub a {=book['a b'] * 3}").bytes == 3


def test_trailing_semicolon_suppresses_output(shell: Shell) -> None:
    shell.run('h = %nats sub a\n%nats pub a "one";\nx = %nats pub a two;')
    shell.ip.user_ns["h"].wait(2, count=2)
    assert [m.text for m in shell.ip.user_ns["h"].messages] == ["one", "two"]
    assert shell.shown == []
    assert shell.ip.user_ns["x"].bytes == 3


def test_crlf_in_a_cell_body_becomes_lf(shell: Shell) -> None:
    shell.run("h = %nats sub a")
    shell.run("%%nats pub a\r\none\r\ntwo\r\n")
    shell.ip.user_ns["h"].wait(2, count=1)
    assert shell.ip.user_ns["h"].messages[0].text == "one\ntwo"


def test_button_commands_do_not_evaluate_python(shell: Shell) -> None:
    shell.run("hit = []\nh = %nats sub act")
    register.run_action("nats pub act '{=hit.append(1)}'")
    shell.ip.user_ns["h"].wait(2, count=1)
    assert shell.ip.user_ns["hit"] == []
    assert shell.ip.user_ns["h"].messages[0].text == "{=hit.append(1)}"


def test_reply_handler_sees_notebook_variables(shell: Shell) -> None:
    shell.run("seen = []\nrate = 2")
    shell.run(
        "%%nats reply calc\ndef handle(msg):\n    seen.append(msg.text)\n    print('hi')\n"
        "    return int(msg.text) * rate"
    )
    assert repr(shell.run("%nats req calc 21")) == "42"
    shell.run("rate = 3")
    assert repr(shell.run("%nats req calc 21")) == "63"
    assert shell.ip.user_ns["seen"] == ["21", "21"]
    assert "handle" not in shell.ip.user_ns
    assert "hi" not in shell.said


def test_errors_are_raised_and_shown_without_traceback(shell: Shell) -> None:
    with pytest.raises(NoResponders):
        shell.run("%nats req nobody x")
    with capture_output() as said:
        shell.ip.run_cell("%nats req nobody x")
    text = said.stdout + said.stderr
    assert text.splitlines()[-2].endswith("on nobody (no responders).")
    assert "Traceback" not in text


@pytest.mark.parametrize("cell", ["%%nats pub x", "%%nats pub x\n", "%%natslab reload\n", "\n\n%%nats pub x"])
def test_empty_body_raises_command_error(shell: Shell, cell: str) -> None:
    with pytest.raises(CommandError, match=r"body.*empty|empty.*body"):
        shell.run(cell)


def test_help_lists_commands_and_usage(shell: Shell) -> None:
    assert repr(shell.run("%nats pub --help")).startswith("Usage: %nats publish")
    assert "Commands:" in repr(shell.run("%nats"))
    assert "natslab view routing" in str(shell.ip.object_inspect("%natslab")["docstring"])


def test_script_cell_runs_each_command(shell: Shell) -> None:
    results = shell.run("%%nats script\nnats pub a 1\n# a comment\nnats pub b 'two\nlines'\n")
    assert [r.subject for r in results] == ["a", "b"]


def test_quiet_shows_nothing(shell: Shell) -> None:
    shell.run("%nats pub a b -q\n1")
    assert shell.shown == []


def test_load_twice_and_unload() -> None:
    ip = InteractiveShell(config=WITHOUT_HISTORY)
    ip.find_cell_magic("js")  # IPython loads its own magics on first lookup
    before = {kind: dict(found) for kind, found in ip.magics_manager.magics.items()}
    cleanup, transformers = list(ip.input_transformers_cleanup), list(ip.ast_transformers)
    matchers = list(ip.Completer.custom_matchers)
    loaded = register._loaded
    register._loaded = None
    try:
        register.load(ip)
        register.load(ip)
        assert len(ip.input_transformers_cleanup) == len(cleanup) + 1
        assert len(ip.ast_transformers) == len(transformers) + 4
        assert ip.find_line_magic("nats") and ip.find_cell_magic("natslab")
        register.unload(ip)
        register.unload(ip)
        assert {kind: dict(found) for kind, found in ip.magics_manager.magics.items()} == before
        assert ip.input_transformers_cleanup == cleanup
        assert ip.ast_transformers == transformers
        assert ip.Completer.custom_matchers == matchers
        assert ip.events.callbacks["post_run_cell"] == []
    finally:
        register._loaded = loaded
        if loaded is not None:
            loaded.connect()


@pytest.mark.slow
def test_loading_imports_neither_client_nor_commands() -> None:
    code = textwrap.dedent(
        """
        import sys, threading
        from IPython.core.interactiveshell import InteractiveShell
        ip = InteractiveShell.instance()
        threading.Thread.start = lambda self: None  # nothing in the background
        ip.run_line_magic("load_ext", "natslab")
        heavy = {"nats", "click", "anywidget", "yaml", "msgspec", "natslab.runtime.lab", "natslab.commands"}
        print("heavy", sorted(heavy & set(sys.modules)))
        """
    )
    env = {**os.environ, "PYTHONPATH": str(ROOT)}
    done = subprocess.run(
        [sys.executable, "-c", code], env=env, capture_output=True, text=True, timeout=60, check=True
    )
    assert done.stdout.strip().endswith("heavy []"), done.stdout + done.stderr


def test_parse_sees_notebook_variables(shell: Shell) -> None:
    shell.run("import natslab.commands\nn = 5\nc = natslab.commands.parse('rtt {=n}')")
    assert shell.ip.user_ns["c"].values["iterations"] == 5
    assert current_session().variables() is shell.ip.user_ns


def test_shell_uses_the_current_lab(shell: Shell) -> None:
    assert natslab.current() is current()


def test_displayed_values_redact_passwords(made: Shell) -> None:
    lab = natslab.Lab.up()
    shown = made.ip.display_formatter.format([lab.url, lab.login])[0]["text/plain"]
    assert "app:****@127.0.0.1" in shown and lab.login["password"] not in shown


@pytest.mark.parametrize(
    ("cell", "count"),
    [
        ("job = %nats sub a --colors red", 1),
        ("for _ in range(3):\n    %nats pub a x --colors red", 1),
        ("%js stream ls --json --colors red", 1),
        ("%nats sub a --colors red", 0),
        ("%nats pub a x --colors red -q\npass", 0),
    ],
)
def test_a_warning_that_no_result_shows_is_printed_once(shell: Shell, cell: str, count: int) -> None:
    shell.run(cell)
    assert shell.stderr.count("--colors") == count
