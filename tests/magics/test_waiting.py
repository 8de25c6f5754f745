"""The status line of a waiting command is shown to interactive users, but is not in compared output."""

from __future__ import annotations

import io
from types import SimpleNamespace

import pytest

from natslab.magics.waiting import ProgressLine


def test_status_line_is_erased_on_a_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    out = io.StringIO()
    monkeypatch.setattr(out, "isatty", lambda: True, raising=False)
    monkeypatch.setattr("sys.stderr", out)
    tell = ProgressLine(SimpleNamespace())
    tell("Waiting: for n3.")
    tell("Waiting.")
    tell("")
    shown = out.getvalue().split("\r")
    assert shown == ["", "Waiting: for n3.", "Waiting.        ", "        ", ""]


def test_status_line_is_not_written_to_a_file(capsys: pytest.CaptureFixture[str]) -> None:
    ProgressLine(SimpleNamespace())("Waiting.")
    assert capsys.readouterr() == ("", "")


@pytest.mark.parametrize("asked", [True, False])
def test_status_line_is_shown_only_in_interactive_kernels(
    monkeypatch: pytest.MonkeyPatch, asked: bool
) -> None:
    """A notebook that is run by a program does not allow stdin, which is how the two are distinguished."""
    shown: list[tuple[str, str]] = []

    def show(bundle: dict[str, str], *, raw: bool, display_id: str) -> None:
        shown.append((display_id, bundle["text/plain"]))

    monkeypatch.setattr("IPython.display.display", show)
    monkeypatch.setattr("IPython.display.update_display", show)
    tell = ProgressLine(SimpleNamespace(kernel=SimpleNamespace(_allow_stdin=asked)))
    for said in ("one", "two", "", "three", ""):
        tell(said)
    assert [said for _, said in shown] == (["one", "two", "", "three", ""] if asked else [])
    assert len({at for at, _ in shown[:3]}) == len({at for at, _ in shown[3:]}) == int(asked)
    assert not {at for at, _ in shown[:3]} & {at for at, _ in shown[3:]}
