"""Registered secrets are masked in all their forms, however many there are."""

import base64

import pytest

from natslab._util import redaction
from natslab._util.redaction import MASK, generate_password, redact, register_secret


@pytest.fixture(autouse=True)
def empty_registry(monkeypatch):
    monkeypatch.setattr(redaction, "_secrets", {})
    monkeypatch.setattr(redaction, "_by_prefix", {})


@pytest.mark.parametrize("count", [1, 100])
@pytest.mark.parametrize("padding", ["", " " * 10_000], ids=["short", "long"])
def test_a_secret_is_masked_anywhere_in_a_word(count, padding):
    password, *_ = [generate_password() for _ in range(count)]
    forms = password, password.encode().hex(), base64.b64encode(password.encode()).decode()[:42]
    for form in forms:
        for pattern in "{0}", "1x{0}", "{0}x1", "1x{0}-{0}x1":
            assert redact(pattern.format(form) + padding) == pattern.format(MASK) + padding
    assert redact(password[:-1] + padding) == password[:-1] + padding


def test_forgetting_the_oldest_secret_keeps_one_that_begins_alike(monkeypatch):
    monkeypatch.setattr(redaction, "_MAX_SECRETS", 2)
    oldest, newer, newest = (register_secret(f"token-0123456789-{end}") for end in "abc")
    assert redact(f"{oldest} {newer} {newest}") == f"{oldest} {MASK} {MASK}"
    generate_password(), generate_password()
    assert newest[:16] not in redaction._by_prefix
