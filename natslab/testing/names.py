"""Find out which fixtures a test uses. Every pytest run loads this module, so it must import nothing slow."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

OWN, SESSION = "nats_lab", "nats_lab_session"
URL_TAG = "_natslab_url"  # the fixture that tells our `nats_url` from a project's own fixture of that name


def list_fixtures(item: pytest.Item) -> Sequence[str]:
    """Return the names of the fixtures that a test uses, also indirectly."""
    return getattr(item, "fixturenames", ())


def uses_url(item: pytest.Item) -> bool:
    """Return whether a test uses natslab's `nats_url`, also indirectly."""
    return URL_TAG in list_fixtures(item)
