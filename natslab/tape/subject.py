"""Subject matching, re-exported for code that reads a tape."""

from natslab._util.subjects import example, matches, overlaps, tokens

__all__ = ["example", "matches", "overlaps", "tokens"]
