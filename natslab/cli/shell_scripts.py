"""The completion scripts of bash, zsh and fish: click's, adapted so that a completed name stays text.

zsh and fish quote what they insert. bash inserts candidates verbatim, so they are escaped here.
"""

from __future__ import annotations

import os
import re
import shlex
from typing import Any

from click.shell_completion import (
    BashComplete,
    CompletionItem,
    FishComplete,
    ZshComplete,
    add_completion_class,
    split_arg_string,
)

from natslab._util.escaping import bash_completion

# $2 is the part of the line that readline replaces: it begins after an open quote, a colon or an equals sign.
_BASH = """\
%(complete_func)s() {
    local candidate
    COMPREPLY=()
    while IFS= read -r candidate; do
        case $candidate in
            dir,*) compopt -o dirnames ;;
            file,*) compopt -o default ;;
            plain,*) COMPREPLY+=("${candidate#plain,}") ;;
        esac
    done < <(_NATSLAB_LINE="${COMP_LINE:0:COMP_POINT}" _NATSLAB_WORD="$2" %(complete_var)s=bash_complete "$1")
}

complete -o nosort -F %(complete_func)s %(prog_name)s
"""
_CLOSED = re.compile(r"""(?:[^'"\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*")*+""", re.DOTALL)


class Bash(BashComplete):
    """Completion for bash, which escapes each candidate for the place where it is inserted."""

    source_template = _BASH

    def get_completion_args(self) -> tuple[list[str], str]:
        """Return the words before the cursor and the incomplete word, all without their quotes.

        The program's name is left out.
        """
        if "_NATSLAB_LINE" not in os.environ:
            return super().get_completion_args()
        *words, incomplete = _split_line(os.environ["_NATSLAB_LINE"])
        return words[1:], incomplete

    def format_completion(self, item: CompletionItem[Any]) -> str:
        """Return the line from which the script reads one candidate: "<type>,<escaped text>".

        For a saved copy of click's own script it is click's line, or "" if the candidate needs quoting.
        """
        if "_NATSLAB_LINE" not in os.environ:
            # A saved copy of click's own script removes backslashes, so it gets only harmless words.
            return super().format_completion(item) if shlex.quote(item.value) == item.value else ""
        prefix = os.environ["_NATSLAB_LINE"].removesuffix(os.environ["_NATSLAB_WORD"])
        closed = _CLOSED.match(prefix)
        open_quote = prefix[closed.end() :][:1] if closed else ""
        return f"{item.type},{bash_completion(item.value.removeprefix(_split_line(prefix)[-1]), open_quote)}"


def _split_line(line: str) -> list[str]:
    """Split a line up to the cursor; the last word is empty if the line ends between two words."""
    # Unlike bash, shlex keeps the backslash of \$ and \` inside double quotes.
    *words, last = (re.sub(r"\\(?=[$`])", "", word) for word in split_arg_string(f"{line}x"))
    return [*words, last[:-1]]


class Zsh(ZshComplete):
    """Completion for zsh, which has no `compdef` until its completion system is loaded."""

    source_template = ZshComplete.source_template.replace(
        "\n", "\n(( $+functions[compdef] )) || { autoload -Uz compinit; compinit }\n", 1
    )


class Fish(FishComplete):
    """Completion for fish; click's script would cut a candidate at its first comma."""

    source_template = FishComplete.source_template.replace('string split ","', 'string split --max 1 ","')


def register() -> None:
    """Make click use these classes in place of its own."""
    for shell in (Bash, Zsh, Fish):
        add_completion_class(shell)
