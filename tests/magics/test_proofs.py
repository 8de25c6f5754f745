"""`%%natslab proves`: a cell of asserts that prints the statement they prove, or why they failed."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import pytest
from IPython.core.interactiveshell import InteractiveShell

from natslab.errors import CommandError, LabError, NatslabError, NotProved
from tests.kit.shell import ipython
from tests.kit.wording import mentions


@pytest.fixture(scope="module")
def ip() -> Iterator[Any]:
    shell = ipython()
    shell.run_cell("%load_ext natslab")
    yield shell
    shell.run_cell("%unload_ext natslab")
    InteractiveShell.clear_instance()


@pytest.fixture
def cell(ip: Any, capsys: pytest.CaptureFixture[str]) -> Callable[..., str]:
    """A function that runs a proof's body, asserts that it raises `error` (or nothing), and returns the
    output.
    """

    def run(body: str, error: type[Exception] | None = None, sentence: str = "It holds.") -> str:
        done = ip.run_cell(f"%%natslab proves {sentence}\n{body}", store_history=True)
        raised = done.error_in_exec or done.error_before_exec
        assert type(raised) is (error or type(None)), raised
        said = capsys.readouterr()
        assert "Traceback" not in said.out + said.err
        return said.out.strip()

    return run


def test_passing_proof_prints_its_statement(cell: Callable[..., str]) -> None:
    sentence = """A stream doesn't lose "it" -- {not} even #3 of 'em."""
    assert cell("assert True", sentence=sentence) == f"✓ {sentence}"


def test_body_supports_await_magics_and_variables(ip: Any, cell: Callable[..., str]) -> None:
    body = "import asyncio\nawait asyncio.sleep(0)\njobs = %natslab jobs\ntext = '''a\n  b'''\n"
    assert cell(f"{body}assert jobs is not None") == "✓ It holds."
    assert ip.user_ns["text"] == "a\n  b"
    ip.user_ns["verb"] = "pub"
    assert cell("help = %nats {=verb} --help\nassert 'pub' in str(help)") == "✓ It holds."


@pytest.mark.parametrize(
    ("body", "facts"),
    [
        pytest.param("got = [1]\nassert got == [1, 1]", ["got == [1, 1]", "[1]"], id="values"),
        pytest.param("got = [1]\nassert got == [], 'why'", ["got == []", "why", "[1]"], id="own message"),
        pytest.param("assert missing == 1", ["missing"], id="undefined name"),
        pytest.param("got = {}\nassert got['a'] == 1", ["got['a'] == 1", "KeyError"], id="exception"),
    ],
)
def test_failing_proof_raises_with_a_problem_and_a_hint(
    cell: Callable[..., str], body: str, facts: list[str], snapshot
) -> None:
    assert issubclass(NotProved, AssertionError)
    problem, hint = cell(body, NotProved).splitlines()
    assert mentions(problem, *facts)
    assert [problem, hint] == snapshot


def test_failure_quotes_a_cell_that_ran_twice(ip: Any, cell: Callable[..., str]) -> None:
    for _ in range(2):
        ip.run_cell("%nats pub --help -q", store_history=True)
    try:
        assert "A cell ran twice: `%nats pub --help -q`." in cell("assert 1 == 2", NotProved)
    finally:
        ip.history_manager.reset()


def test_answer_directly_after_its_prediction_is_refused(
    ip: Any, capsys: pytest.CaptureFixture[str], snapshot
) -> None:
    ip.run_cell("%%natslab predict n\nHow many?\n- 1\n- 2", store_history=True)
    early = ip.run_cell("%%natslab answer n 2\nIt was {}.", store_history=True)
    assert isinstance(early.error_in_exec, NatslabError) and str(early.error_in_exec) == snapshot
    ip.run_cell("x = 1", store_history=True)
    ip.run_cell("%%natslab answer n 2\nIt was {}.", store_history=True).raise_error()


def test_natslab_errors_propagate_unchanged(cell: Callable[..., str]) -> None:
    assert "%natslab up" in cell("assert __import__('natslab').current()", LabError)


@pytest.mark.parametrize("body", ["", "# nothing", "x = 1"])
def test_proof_without_an_assert_is_refused(cell: Callable[..., str], body: str) -> None:
    assert "✓" not in cell(body, CommandError)


def test_timeout_names_the_line_that_waited_and_its_limit(cell: Callable[..., str]) -> None:
    body = "import asyncio\nasync with asyncio.timeout(0):\n    await asyncio.Event().wait()\nassert True"
    assert mentions(cell(body, NotProved), "await asyncio.Event().wait()", "asyncio.timeout(0)")
