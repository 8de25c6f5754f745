"""Buttons on the result card of `%%natslab check`."""

from __future__ import annotations

import re

import pytest

import natslab
from natslab.commands import parse
from natslab.runtime.session import current_session
from tests.kit.wording import mentions


def visible(markup: str) -> str:
    return " ".join(re.sub(r"(?s)<style.*?</style>|<[^>]+>", " ", markup).split())


@pytest.mark.slow
def test_card_updates_after_its_button_starts_a_lab(monkeypatch: pytest.MonkeyPatch, snapshot) -> None:
    monkeypatch.setattr(current_session(), "namespace", lambda: {"look": natslab.current})
    card = parse("natslab check x", "assert look()").run()
    assert "%natslab up" in card.html(True)
    shown = card.widget()
    try:
        before = shown.html
        shown._on_message(shown, {"line": "%natslab up"}, None)
        assert "%natslab up" not in shown.html
        assert [visible(before), visible(shown.html)] == snapshot
    finally:
        natslab.current().down()


def test_card_shows_the_error_of_a_failed_button(snapshot) -> None:
    shown = parse("natslab check x", "assert 1 == 2").run().widget()
    shown._on_message(shown, {"line": "%natslab solution nothing"}, None)
    assert mentions(visible(shown.html), "nothing") and visible(shown.html) == snapshot
