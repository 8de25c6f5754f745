"""Find the user JWT and the nkey seed in the text of a credentials file."""

from __future__ import annotations

import re

_DECORATED_JWT = re.compile(r"BEGIN [A-Z ]{0,20}JWT-{0,20}\s*([\w.=-]+?)\s*-{3,20}\s*END")
_BARE_JWT = re.compile(r"(?<![\w-])eyJ[\w-]+\.[\w-]+\.[\w-]+")
SEED = re.compile(r"\bS[A-Z][A-Z2-7]{56}\b")


def parse_creds(text: str) -> tuple[str, str]:
    """Return the JWT and the seed in the text of a credentials file; "" for one that is missing."""
    decorated, bare, seed = _DECORATED_JWT.search(text), _BARE_JWT.search(text), SEED.search(text)
    return decorated[1] if decorated else bare[0] if bare else "", seed[0] if seed else ""
