"""Tell natslab's `%%js` from IPython's, which runs JavaScript and ignores the rest of its first line."""

from __future__ import annotations

import re

from natslab._util.text import closest

#: Repeated here and in labextension/src/editor/tokenizer.ts, because importing the commands is slow.
JS_COMMANDS = "stream str st ms s consumer con obs c kv object obj counter ctr apply help"


def is_own_js_command(line: str) -> bool:
    """Return whether the text after `%%js` is meant for natslab, even if it is misspelled."""
    first, names = next(iter(line.split()), "").rstrip(";"), JS_COMMANDS.split()
    if re.match(r"--?[a-z]|\{=", first) or first in names:
        return True
    return bool(first and closest(first.lower(), [name for name in names if len(name) > 3], 0.8))
