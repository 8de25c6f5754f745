"""Mask the secrets in a snippet's code. Only literals change, so it still compiles."""

from __future__ import annotations

import re
from collections.abc import Iterable

from natslab._util.code_secrets import MIN_UNIQUE, SecretSearch, spell_number
from natslab._util.literal_owners import MIN_DIGITS
from natslab._util.redaction import redact_registered
from natslab.tools.snippets.source import Source


def find_secrets(source: Source) -> list[str]:
    """Return the passwords and tokens in some code: their values, and as the code spells them."""
    search = SecretSearch(source.text, source.language)
    spellings = [source.text[start:end] for start, end in search.spans if end - start >= MIN_UNIQUE]
    return sorted({*search.values, *spellings})


def mask_code(source: Source, known: Iterable[str] = ()) -> tuple[str, int]:
    """Return the code without its secrets and the `known` ones, and how many places that is.

    Asterisks replace text, and 0 replaces a number.
    """
    search = SecretSearch(source.text, source.language)
    # The password "password" must not hide the key of that name.
    secrets = {each for each in (*search.values, *known) if len(each) >= MIN_UNIQUE and not _is_label(each)}
    for text in search.texts:
        value = text.value
        generated = [
            word for word in re.findall(r"\b[\da-f]{32}\b", value) if redact_registered(word) != word
        ]
        for secret in (*secrets, *generated):
            if secret in value:
                for match in re.finditer(re.escape(secret), value):
                    search.mark(text, *match.span())
    for span in search.scalars:
        if any(len(value) >= MIN_DIGITS and value in secrets for value in spell_number(source.text, span)):
            search.spans.add(span)
    return search.replace(search.spans)


def _is_label(value: str) -> bool:
    return value.lower() in ("password", "passwd", "secret")
