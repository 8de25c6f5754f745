"""Suggest a fix for a configuration that nats-server refuses, from its error message."""

from __future__ import annotations

import re

from natslab._util.text import closest
from natslab.servers.config import keys

_ADVICE = {
    "import not authorized": "Let the other account export that subject, to this account or to all",
    "account not defined": "Define that account too, or correct its name",
    "cycle": "Take one import out of the circle, or give it another subject",
    "can not have a token": "A lab has several users; lab.token_server() starts a server that takes a token",
    "insufficient .*resources": "Lower the accounts' quotas, or raise max_mem or max_file in jetstream",
    "can not have a single user": "Put that user into the list of users",
    "duplicate user": "Give each user a name of its own, across all accounts",
    "operators? do|operator mode|(trusted|requires) operator": "For operators: %natslab up --auth jwt",
    "websocket requires tls": "Add no_tls: true, or a tls block",
    "private key does not match": "Name the key that this certificate was made for",
    "uses port": "Name another port, or -1 for any",
    "no such file": "Give the file's whole path",
    "no_auth_user": "Name a user that the configuration has",
    "max_payload.*max_pending": "Raise max_pending too",
    "interface conversion|wrong type|expected .* to be": "That value is of the wrong kind",
    "not support": "%%natslab conf restarts a server for that",
}


def suggest_fix(message: str, outcome: str = "nothing has changed") -> str:
    """Return one sentence with a fix for the server's error `message`, if known, ending with `outcome`."""
    if unknown := re.search(r'(?i)unknown field (?:name )?"([^"]+)"', message):
        suggestion = closest(unknown[1].lower(), sorted(keys.all_spellings()), 0.75)
        fix = (
            f"Perhaps you mean {suggestion}"
            if suggestion and suggestion != unknown[1].lower()
            else "No such key belongs in that block"
        )
    else:
        fix = next(
            (hint for pattern, hint in _ADVICE.items() if re.search(pattern, message, re.IGNORECASE)), ""
        )
    return f"{fix}; {outcome}." if fix else f"{outcome.capitalize()}."
