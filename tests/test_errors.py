"""natslab's errors are shown as a problem and a hint, and are still ordinary exceptions."""

from __future__ import annotations

import inspect

import pytest
from IPython.core.interactiveshell import InteractiveShell

from natslab import errors
from natslab.errors import Cancelled, CommandError, NatslabError
from tests.kit.shell import ipython


def test_error_renders_its_problem_and_hint() -> None:
    e = CommandError("Problem.", "Hint.")
    assert e._render_traceback_() == ["Problem.", "Hint."]
    assert str(e) == "Problem.\nHint."


def test_ipython_shows_two_lines_and_the_cell_fails(capsys: pytest.CaptureFixture[str]) -> None:
    shell = ipython()
    result = shell.run_cell("from natslab.errors import CommandError\nraise CommandError('What.', 'Do.')")
    assert isinstance(result.error_in_exec, CommandError)
    out = capsys.readouterr().out
    assert "What.\nDo." in out
    assert "Traceback" not in out
    InteractiveShell.clear_instance()


def test_cancelled_is_a_keyboard_interrupt() -> None:
    assert issubclass(Cancelled, KeyboardInterrupt)
    assert not issubclass(Cancelled, NatslabError)


def test_every_error_is_listed_in_the_module_docstring() -> None:
    assert errors.__doc__
    for name, thing in vars(errors).items():
        if inspect.isclass(thing) and issubclass(thing, BaseException):
            assert name in errors.__doc__
