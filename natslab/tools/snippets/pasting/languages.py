"""Recognise a programming language, or text that is no code, by what only it would contain.

Each pattern applies to one line without its indentation, comments and the contents of its strings.
"""

from __future__ import annotations

import ast
import functools
import itertools
import re
import warnings
from typing import NamedTuple

# These bound the time that the patterns can take.
MAX_LINES = 2000
MAX_LINE_LENGTH = 200

#: Each language's name, and its labels on a Markdown fence, which include its files' suffixes.
_LABELS = {
    "Python": "py python python3 py3 pycon ipython",
    "shell": "sh bash zsh shell console shell-session sh-session terminal",
    "JavaScript": "js mjs cjs javascript node nodejs",
    "TypeScript": "ts mts cts tsx typescript",
    "Go": "go golang",
    "Java": "java",
    "C#": "cs csx csharp c#",
    "Rust": "rs rust",
    "C or C++": "c cpp c++ cc",
    "Ruby": "rb ruby",
    "PHP": "php",
    "Kotlin": "kt kts kotlin",
    "Swift": "swift",
    "Elixir": "ex exs elixir",
}
BY_LABEL = {label: name for name, labels in _LABELS.items() for label in labels.split()}

_MARKERS = {
    "Python": (
        r"^import [a-z_][\w.]*(?: as \w+)?(?:, ?[\w.]+)*$",
        r"^from [\w.]+ import\b",
        r"^async (?:def|with|for) |^def \w+\(.*:$",
        r"^(?:(?:if|elif|while|with|class|except) [^{]*|for [\w, ()]+ in .+|try|else|except|finally):$",
        r"\basyncio\.\w|\b__name__\b|\bos\.environ\b",
        r"^print\(|[(, ]f\"\"",
        r"^[\w, ]+ = await [a-z_.]+\([^;{]*$",
        r"^await [a-z_.]+\(.*(?:\bb\"|, \w+=\w)",
    ),
    "JavaScript": (
        r"^(?:import|export|\}).*\bfrom ?\"\";?$",
        r"\brequire\(\"\"\)",
        r"^(?:export )?const (?:[\w$]+(?: ?: ?[^=]+)? ?= ?(?:await|new|async)\b|[{\[])",
        r"^(?:export )?const [\w$]+(?: ?: ?[^=]+)? ?=.*(?:[;{]|[ .][a-z]\w*\(.*)$",
        r"\bconsole\.\w+\(|\bprocess\.(?:env|exit|argv|on)\b|\bJSON\.(?:parse|stringify)\(",
        r"\bfor (?:await )?\((?:const|let) |\w [=!]== ",
        r"\basync function\b|\bfunction ?\(|\bfunction \w+\(\w",
        r"\b(?:StringCodec|JSONCodec|TextEncoder|TextDecoder|setTimeout|setInterval)\(|\.then\(",
        r"^(?:let|var) \w+ = await [a-z]\w*(?:\.[a-z]\w*)*\(|\bconnect\(\{|\bcallback: |\): Promise<",
        r"^let \w+(?:, \w+)*$",
        r"^let \w+ = (?:\d+|\"\"|\[\]|\{\})$",
    ),
    "Go": (
        r"^package \w+$",
        r"^import \($",
        r"^(?:if |for |case )?\w+(?:, ?\w+)* := ",
        r"^func (?:\(|\w+\((?!\w+:))|\bfunc\(",
        r"\berr [!=]= nil\b|\.[A-Z]\w*\(.*\bnil\)$|\[\](?:byte|string)\b",
        r"^defer \w|^type \w+ (?:struct|interface)\b|&\w+\.[A-Z]\w*\{|\.[A-Z]\w*(?<!Async)\(ctx\b",
        r"\b(?:fmt|log)\.(?:Print|Fatal|Sprint|Errorf)|\btime\.(?:Second|Millisecond|Minute)\b",
        r"^(?:[\w, ]+ = )?(?:nats|nc|js|kv|sub|msg)\.[A-Z][a-z]+(?:[A-Z][a-z]+)*(?<!Async)\(.*\)$",
    ),
    "Java": (
        r"^(?:import(?: static)? \w+\.|package )[\w.*]+;$",
        r"\bNats\.connect\w*\(|\b[A-Z]\w+\.[bB]uilder\(\)|\.(?:jetStream(?:Management)?|createDispatcher)\(",
        r"\bSystem\.(?:out|err|getenv)\b|\bDuration\.(?:of|ZERO)|\bStandardCharsets\b|\.getBytes\(",
        r"\bvoid main\(String|\) throws [A-Z]|^try \(|^@Override\b",
        r"^(?:final )?[A-Z][\w.]*(?:<.*>)? \w+ = (?:\w+\.[a-z]\w*\(|new \w+\.Builder)",
        r"(?:\w\)|\(\)|\(\w+|, \w+) -> (?:\{|\w+\.\w+\()|\.[a-z]\w*\(.*\bnew (?:byte\[|String\()",
    ),
    "C#": (
        r"^using (?:static )?[A-Z][\w.]*;$|^namespace \w+\.[\w.]+",
        r"\busing (?:var |\()|\bforeach \((?:var|[A-Z])",
        r"\b[A-Z]\w*Async[(<]",
        r"\bConsole\.Write|\bTimeSpan\.|\bEncoding\.UTF8\b|\basync Task\b|\bTask\.(?:Run|Delay)\b|\{ get;",
        r"\bnew (?:NatsOpts\b|NatsJSContext\b|ConnectionFactory\(\)\.[A-Z])|^var \w+ = new Nats[A-Z]",
        r"^[A-Z][\w.]*(?:<.*>)? \w+ = (?:await |\w+\.[A-Z]\w*\()|^[a-z]\w*\.[A-Z][a-z]\w*\(.*\);$",
    ),
    "Rust": (
        r"^use \w+::",
        r"\.await\b",
        r"^(?:pub )?(?:async )?fn \w|^#\[\w",
        r"\blet (?:mut |Some\(|Ok\()",
        r"\b(?:async_nats|nats|tokio|jetstream)::",
        r"\)\?[;.]|\.(?:unwrap|into)\(\)|\b(?:println|format|vec)!",
    ),
    "C or C++": (
        r"^#include\b",
        r"\b(?:nats|js|kv)[A-Za-z]*_[A-Z][a-z]\w*\(",
        r"\bNATS_OK\b|^int main\(|^nats[A-Z]\w+ +\*",
    ),
    "Ruby": (r"^require \"\"$", r"(?:\bdo|\{) \|[\w, ]+\|", r"^puts\b", r"^end$", r"\bNATS\.start\b"),
    "PHP": (r"^<\?php", r"^\$\w+ = .*;$", r"\$\w+->\w"),
    "Kotlin": (r"^(?:suspend )?fun \w+\(", r"^val \w+ ?[:=]", r"^import io\.nats\.[\w.*]+$", r"^println\("),
    "Swift": (r"\btry await\b", r"^import (?:Nats|Foundation)$"),
    "Elixir": (r"\bGnat\.", r"^defmodule ", r"\{:ok, ", r"\bIO\.puts\b", r"%\{"),
}
#: These count only if no marker is found, because other languages have them too.
_WEAK_MARKERS = {
    "JavaScript": (r"^(?:const|let|var) [\w$]+(?: ?: ?[^=]+)? ?=", r"\.[a-z]\w*\(.* => ", r"^await .*\);$"),
    "Python": (
        r"^(?:\w+ = )?(?:await [a-z_.]+|(?:nats|nc|js)\.[a-z_]+)\([^;{]*$",
        r"^def \w+\(|^for \w+ in \w+\(|^print \"\"|^while True\b",
    ),
}
_TYPE = r"(?:string|number|boolean|any|unknown|void)\b"
#: What makes JavaScript TypeScript.
_TYPES = (
    r"^(?:export )?(?:const|let|var) [\w$]+ ?: ?\S",
    r"^(?:export )?(?:(?:interface|enum) \w+.*\{|type \w+(?:<.*>)? = )|^import (?:type [{\w]|.*[{,] type \w)",
    r"\((?:\w+, )*\w+\??: [\w{].*(?:=>|\) ?\{|\{$)",
    rf"^[^?]*\): (?:{_TYPE}|[A-Z])[^(]*(?:=>|\{{$)",
    rf"\w<(?:{_TYPE}|[A-Z]\w*|\{{.*\}})(?:\[\])?>\(",
    rf"^(?!import|export [{{*])(?:.*[=(].*|\}}) as (?:{_TYPE}|const\b|[A-Z])",
    r"= <[A-Z]\w*>\w|^(?:private|public|protected) (?:async )?[a-z]\w*\(",
    r"[\w)\]]![.;,)]|^(?:private|readonly) (?:readonly )?\w+[?!]?: ",
)
#: Unlike the markers, these apply to lines as they are.
_DATA = {
    "the output of `nats stream info`": r"^(?:Information for Stream|Retention:|Active Consumers:) ",
    "the output of `nats consumer info`": r"^Information for Consumer |^(?:Ack Policy|Outstanding Acks): ",
    "the output of a nats command": r"^Information for |^\[#\d+\] Received|^[\d:]{8} (?:Publish|Subscrib)",
    "a server's log": r"\[(?:INF|WRN|ERR|DBG|TRC|FTL)\] ",
    "a traceback": r"^Traceback \(most recent call last\)",
    "a server's configuration": r"^(?:jetstream|cluster|accounts|authorization|leafnodes|gateway)[ :=]*\{",
    "JSON": r'^[{\[ ]*"[\w.-]+" ?:',
}
_STRING_OR_COMMENT = re.compile(
    r'''(?P<string>"""[\s\S]*?"""|\'\'\'[\s\S]*?\'\'\'|`[^`]*+`'''
    r"""|(?<!\\)"(?:[^"\\\n]|\\.)*+"|(?<!\\)'(?:[^'\\\n]|\\.)*+')"""
    r"|(?<![^\s({])/\*[\s\S]*?(?:\*/|\Z)|(?<![^\s;{,)])(?://|#(?!include|\[)).*"
)


class Finding(NamedTuple):
    """The `name` of what some text is, and the index of the first `line` that shows it."""

    name: str
    line: int


def parse_python(text: str) -> ast.Module | None:
    """Return the syntax tree of Python code; None if it is invalid."""
    with warnings.catch_warnings(action="ignore"):
        try:
            return ast.parse(text)
        except (SyntaxError, ValueError, RecursionError, MemoryError):
            return None


def remove_literals(lines: list[str]) -> list[str]:
    """Return the lines without comments, and with "" for each string."""

    def replace(match: re.Match[str]) -> str:
        return ('""' if match["string"] else "") + "\n" * match[0].count("\n")

    return _STRING_OR_COMMENT.sub(replace, "\n".join(lines)).split("\n")


def list_depths(bare: list[str]) -> list[int]:
    """Return how many brackets are open at the start of each line. The lines must have no literals."""
    changes = (sum(map(line.count, "([{")) - sum(map(line.count, ")]}")) for line in bare)
    return list(itertools.accumulate(changes, initial=0))


def find_languages(lines: list[str], *, weak: bool = False) -> list[Finding]:
    """Return the language with the most markers in the lines: several if they are level, or none.

    With `weak`, syntax that is merely typical of Python or JavaScript counts if nothing else does.
    """
    sample = _take_sample(remove_literals(lines))
    hits = {name: _find_hits(patterns, sample) for name, patterns in _MARKERS.items()}
    if weak and not any(hits.values()):
        hits = {name: _find_hits(patterns, sample) for name, patterns in _WEAK_MARKERS.items()}
        if hits["JavaScript"]:  # without semicolons, its calls look like Python's
            del hits["Python"]
    if (hits["JavaScript"] or (weak and not any(hits.values()))) and (types := _find_hits(_TYPES, sample)):
        hits["TypeScript"] = types + [min(types)] * len(hits.pop("JavaScript"))
    most = max(map(len, hits.values()))
    return [Finding(name, min(found)) for name, found in hits.items() if found and len(found) == most]


def find_data(lines: list[str]) -> Finding | None:
    """Return the kind of output or data that the lines are, if it is a known one."""
    sample = _take_sample(lines)
    found = (Finding(name, hit) for name, pattern in _DATA.items() for hit in _find_hits((pattern,), sample))
    return next(found, None)


def _take_sample(lines: list[str]) -> list[tuple[int, str]]:
    return [(n, line.strip()[:MAX_LINE_LENGTH]) for n, line in enumerate(lines) if line.strip()][:MAX_LINES]


def _find_hits(patterns: tuple[str, ...], sample: list[tuple[int, str]]) -> list[int]:
    """Return the index of the first matching line for each pattern that has one."""
    first = (next((n for n, line in sample if each.search(line)), None) for each in _compile(patterns))
    return [index for index in first if index is not None]


@functools.cache
def _compile(patterns: tuple[str, ...]) -> list[re.Pattern[str]]:
    return [re.compile(pattern) for pattern in patterns]
