"""Find the code blocks in Markdown, and remove the margins that copying adds."""

from __future__ import annotations

import html
import os
import re
from dataclasses import dataclass

from natslab.tools.snippets.pasting.languages import BY_LABEL

_FENCE = re.compile(r"\s*+(?:(?:[-*]|\d+\.) +|[A-Z][^`]*: *(?=`))?(`{3,}+|~{3,}+)[ {.]*+([\w#+-]*+)([^`]*)")
#: A line that is one span of inline code, perhaps as an item of a list.
_INLINE = re.compile(r"\s*+(?:(?:[-*]|\d+\.) +)?(`++)([^`]+)\1\s*")
_OPTIONS = re.compile(r" *(?:\w+=|[}:\[]|\{\S)")  # of a fence, after its label
_RULE = re.compile(r"[a-z][\w./-]*:(?: |$)")  # of a Makefile
_QUOTE = re.compile(r">(?: |$)")
_LINE_NUMBER = re.compile(r" *(\d{1,6})(?: ?[|│:.])?(?:[ \t]|$)")


@dataclass
class Block:
    """The `lines` of a code block, the index of the first, and the `label` of its fence."""

    start: int
    lines: list[str]
    label: str = ""


def remove_margin(lines: list[str]) -> list[str]:
    """Return the lines without the indentation, the > or + signs, or the numbers that all of them have."""
    lines = dedent(lines)
    filled = [line for line in lines if line.strip()]
    if all(line.startswith("+") for line in filled):
        return dedent([line[1:] for line in lines])
    if all(map(_QUOTE.match, filled)):
        return dedent([line[2:] for line in lines])
    numbers = [int(match[1]) for line in filled if (match := _LINE_NUMBER.match(line))]
    if len(numbers) > 1 and numbers == list(range(numbers[0], numbers[0] + len(filled))):
        return dedent([_LINE_NUMBER.sub("", line, count=1) for line in lines])
    return lines


def dedent(lines: list[str]) -> list[str]:
    """Return the lines without their common indentation. Comments that begin with # may have less."""
    filled = (line for line in lines if line.lstrip()[:1] not in ("", "#"))
    margin = os.path.commonprefix([line.removesuffix(line.lstrip()) for line in filled])  # noqa: RUF071
    return [line.removeprefix(margin) for line in lines]


def convert_markup(lines: list[str]) -> list[str]:
    """Return the lines with Markdown's fences in place of other marks around code, and without quoting."""
    text = "\n".join(lines)
    if text.count("`") == 2:
        text = re.sub(r"(?m)(?:\A|(?<=[\n:]\n))`([a-z][^`\n]*\n[^`]*)`$", r"``` \1```", text)
    text = re.sub(r"(?m)^(?:\{(?:code|noformat)(?::.*)?\}|\[/?code\]) *$", "```", text)
    if tags := re.fullmatch(r"(?s)(\s*+)(?:<(?:pre|code)\b[^>\n]*>)+(.*?)(?:</(?:pre|code)>)+(\s*)", text):
        text = "\n".join(
            html.unescape(each).replace("\n", " ") for each in "".join(tags.groups()).split("\n")
        )
    if re.search(r"(?m)^> ?```", text) and "<<" not in text:
        text = re.sub(r"(?m)^> ?", "", text)
    return text.split("\n")


def is_markup(line: str) -> bool:
    """Return whether a line is a fence, or nothing but inline code."""
    return bool(_FENCE.fullmatch(line) or _INLINE.fullmatch(line))


def split_blocks(lines: list[str]) -> tuple[list[Block], list[str]]:
    """Return the code blocks, and the lines with those and their fences blanked."""
    fences = list(filter(None, map(_FENCE.fullmatch, lines)))  # beside them, inline code is prose
    blocks, outside, fence = list[Block](), [""] * len(lines), ""
    if fences[1:] and not fences[0][2] and fences[1][2]:  # a label only opens, so the text begins in a block
        blocks, fence = [Block(0, [])], fences[0][1]
    for index, line in enumerate(lines):
        if fence:
            line = re.sub(r"(?<=```) \(?[\w ]+[).?!]?$", "", line)  # in chats, words may follow the fence
            is_end = line.rstrip().endswith(fence) and (fence[0] == "`" or not line.strip(" ~"))
            blocks[-1].lines.append(line.rstrip().rstrip(fence[0]) if is_end else line)
            if is_end:
                fence = ""
        elif match := _FENCE.fullmatch(line):
            fence = match[1]
            # In chats, the code begins right after the fence.
            is_code = (
                match[3].strip()
                and match[2].lower() not in (*BY_LABEL, "text")
                and not _OPTIONS.match(match[3])
            )
            blocks.append(
                Block(index, [match[2] + match[3]]) if is_code else Block(index, [""], match[2].lower())
            )
        elif (match := _INLINE.fullmatch(line)) and (len(match[1]) > 2 or not fences):
            blocks.append(Block(index, [match[2]]))
        else:
            outside[index] = line
    return blocks, outside


def split_indented_blocks(lines: list[str]) -> tuple[list[Block], list[str]]:
    """Return Markdown's indented blocks or a Makefile's recipes, and the lines with those blanked."""
    blocks, outside, above, is_inside, is_recipe = list[Block](), list(lines), "", False, False
    for index, line in enumerate(lines):
        is_indented = line.startswith(("    ", "\t")) and bool(line.strip())
        if is_indented and not is_inside and (not above.strip() or above.endswith(":") or _RULE.match(above)):
            blocks.append(Block(index, []))
            is_inside, is_recipe = True, bool(_RULE.match(above))
        is_inside &= is_indented or not line.strip()
        if is_inside:
            blocks[-1].lines.append(_read_recipe(line) if is_recipe else line)
            outside[index] = ""
        above = line
    return blocks, outside


def _read_recipe(line: str) -> str:
    """Return a line of a Makefile's recipe as the shell would get it, except for make's variables."""
    return re.sub(r"^(\s+)(?:-?@-?|-(?=nats ))", r"\1", line).replace("$$", "$")
