"""Draw subjects and patterns as rows of tokens, each in the column of the token that it is compared with."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Sequence
from typing import Literal, NamedTuple

from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element
from natslab.drawing.text import sanitize_text, text_width
from natslab.tape.subject import tokens

FONT = "t13 mono"
PADDING, SEPARATOR, MIN_WIDTH = 6.0, 10.0, 28.0
#: By style, the classes of a token's background, its opacity, and the classes of its text.
_STYLES = {
    "subject": ("fill ink", 1.0, f"{FONT} ground"),
    "literal": ("fill panel2", 1.0, FONT),
    "wildcard": ("fill flight", 0.22, f"{FONT} w6"),
    "mismatch": ("fill dead", 1.0, f"{FONT} w6 on dead"),
}


class Token(NamedTuple):
    """One token, or words in its place. One that `spans` also covers the subject's later tokens."""

    text: str
    style: Literal["subject", "literal", "wildcard", "mismatch"]
    spans: bool = False
    is_words: bool = False
    brief: str = ""  # a shorter text, which it shows rather than begin a new line

    @property
    def classes(self) -> str:
        """The classes of its text."""
        return _STYLES[self.style][2].replace(FONT, "t12" if self.is_words else FONT)

    @property
    def width(self) -> float:
        """The pixels that it needs."""
        return max(
            MIN_WIDTH,
            text_width(sanitize_text(self.text), self.classes if self.is_words else FONT) + 2 * PADDING + 1,
        )


def split_subject(subject: str) -> list[Token]:
    """Return the tokens of a message's subject, in which * and > are ordinary characters."""
    return [Token(part or " ", "subject") for part in tokens(subject)]


def split_pattern(parts: Sequence[str | int], fail: int = -1, excess: int = 0) -> list[Token]:
    """Return the tokens of a pattern; a number stands for that many different ones.

    `fail` is the index of the token that did not match, unless the subject has `excess` extra tokens.
    """
    result = []
    for i, part in enumerate(parts):
        text = part if isinstance(part, str) else f"{part} values"
        token = Token(text, "wildcard" if text in ("*", ">") else "literal", text == ">", text != part)
        result.append(token._replace(style="mismatch") if i == fail and excess <= 0 else token)
    if excess > 0:
        result.append(Token(f"{excess} extra", "mismatch", True, True, f"+{excess}"))
    return result


def measure_columns(rows: Iterable[Sequence[Token]]) -> list[float]:
    """Return the width of each column. A row counts up to its mismatch, where the comparison ends."""
    widths: list[float] = []
    for row in rows:
        end = next((i + 1 for i, token in enumerate(row) if token.style == "mismatch"), len(row))
        # A pattern with another first token has nothing in common with the subject.
        own = [token.width for token in row[:end] if not token.spans] if end > 1 or len(row) == 1 else []
        widths = [max(pair) for pair in itertools.zip_longest(widths, own, fillvalue=0)]
    return widths


def draw_tokens(key: str, row: Sequence[Token], columns: Sequence[float] = (), count: int = 0) -> Element:
    """Return tokens in these columns, wrapped after a dot. `count` is the number of the subject's tokens."""

    def measure(available: float) -> Block:
        lines: list[list[tuple[Element | None, float | None]]] = [[]]
        x, room = 0.0, available - SEPARATOR
        for i, whole in enumerate(row):
            token = whole._replace(text=whole.brief) if whole.brief and x + whole.width > room else whole
            width = min(room, max([token.width, *columns[i : i + 1]]))
            if lines[-1] and x + width > room:
                lines.append([])
                x = 0.0
            if token.spans:
                width = max(
                    width, min(room - x, sum(each + SEPARATOR for each in columns[i:count]) - SEPARATOR)
                )
            lines[-1].append((_draw_token(f"{key}/{i}", token), width))
            if i + 1 < len(row):
                lines[-1].append((boxes.text(f"{key}/{i}/dot", ".", f"{FONT} ink3", "middle"), SEPARATOR))
            x += width + SEPARATOR
        return boxes.stack(*(boxes.row(*line, gap=0, align="end") for line in lines), gap=3)(available)

    return measure


def _draw_token(key: str, token: Token) -> Element:
    paint, opacity, _ = _STYLES[token.style]
    text = boxes.text(f"{key}/text", token.text, token.classes, "middle")
    padding = PADDING, 2.5 if token.is_words else 2
    return boxes.panel(key, text, paint, padding=padding, radius=5, opacity=opacity)
