"""The class code, and the nkeys with which teacher and learners log in to the teacher's own server.

The teacher's seed is the only secret to keep: it determines the code, and the code determines the learners'
seed. The server's configuration therefore holds only public keys.
"""

from __future__ import annotations

import hashlib
from pathlib import Path

from natslab._util.xdg import xdg_home
from natslab.auth import keys

_CODE_ALPHABET = "abcdefghjkmnpqrstuvwxyz23456789"  # without those that look alike on a projector


def default_key_path() -> Path:
    """Return the path of the teacher's seed. It is outside the lesson folders, which are passed around."""
    return xdg_home("DATA").absolute() / "natslab" / "teacher.nk"


def class_code(teacher_secret: str) -> str:
    """Return the code, such as "abcd-efgh-jkmn", that belongs to a teacher's seed or password."""
    digest = hashlib.sha256(f"natslab class code {teacher_secret}".encode()).digest()
    letters = "".join(_CODE_ALPHABET[byte % len(_CODE_ALPHABET)] for byte in digest[:12])
    return f"{letters[:4]}-{letters[4:8]}-{letters[8:]}"


def learner_seed(code: str) -> str:
    """Return the user seed that all learners with this class code share."""
    return keys.encode_seed("user", hashlib.sha256(f"natslab class learner {code}".encode()).digest())
