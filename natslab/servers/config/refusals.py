"""Suggest a fix for a configuration that nats-server refuses, from its error message."""

from __future__ import annotations

import re

from natslab._util.text import closest
from natslab.servers.config import keys

_ADVICE = {
    "import not authorized": "Have the other account export that subject, either to this account or publicly",
    "account not defined": "Define that account too, or correct its name",
    "cycle": "Remove one import from the cycle, or give it a different subject",
    "can not have a token": ("A lab has several users, so use lab.token_server() for token authentication"),
    "insufficient .*resources": (
        "Lower the accounts' quotas, or raise max_mem or max_file in the jetstream block"
    ),
    "can not have a single user": "Move that user into the users list",
    "duplicate user": "Give each user a name that is unique across all accounts",
    "operators? do|operator mode|(trusted|requires) operator": "For operators, run %natslab up --auth jwt",
    "websocket requires tls": "Add no_tls: true or a tls block",
    "private key does not match": "Use the key that this certificate was issued for",
    "uses port": "Choose another port, or use -1 for any free port",
    "no such file": "Specify the file's full path",
    "no_auth_user": "Specify a user that is defined in the configuration",
    "max_payload.*max_pending": "Raise max_pending too",
    "interface conversion|wrong type|expected .* to be": "That value has the wrong type",
    "not support": "That change needs a restart, so apply it with %%natslab conf",
}


def suggest_fix(message: str, outcome: str = "nothing was changed") -> str:
    """Return one sentence with a fix for the server's error `message`, if known, ending with `outcome`."""
    if unknown := re.search(r'(?i)unknown field (?:name )?"([^"]+)"', message):
        suggestion = closest(unknown[1].lower(), sorted(keys.all_spellings()), 0.75)
        fix = (
            f"Perhaps you meant {suggestion}"
            if suggestion and suggestion != unknown[1].lower()
            else "That key is not valid in that block"
        )
    else:
        fix = next(
            (hint for pattern, hint in _ADVICE.items() if re.search(pattern, message, re.IGNORECASE)), ""
        )
    return f"{fix}; {outcome}." if fix else f"{outcome.capitalize()}."
