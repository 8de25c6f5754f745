"""Turn pasted Java into the files of a program, in which every line keeps its number.

Java has no line directive. So a fragment becomes two files: one with its statements blanked out, and one with
its methods and classes blanked out, whose class extends the first.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from typing import Literal, NamedTuple

from natslab._util.text import join_names
from natslab.errors import CommandError
from natslab.tools.snippets.literals import blank_literals

FILE = "NatslabSnippet.java"
_STANDARD = (
    "io net nio nio.charset nio.file security text time time.format time.temporal util util.concurrent "
    "util.concurrent.atomic util.concurrent.locks util.function util.stream"
)
_CLIENT = "client client.api client.impl client.support service"
#: Classes that are ambiguous or elsewhere, each with the use that selects it. The first match counts.
_CLASSES = {
    "java.util.function.Consumer": r"\bConsumer\s*<",
    "io.nats.client.Consumer": r"\bConsumer\b",
    "java.lang.Error": r"(?:\bnew |\bcatch ?\()Error\b",
    "io.nats.client.api.Error": r"\bError\b",
    "com.google.gson.Gson": r"\bGson\b",
    "com.google.gson.GsonBuilder": r"\bGsonBuilder\b",
    "com.fasterxml.jackson.databind.ObjectMapper": r"\bObjectMapper\b",
}
_SUPPLIED = {
    "nc": ("Connection", 'Nats.connect(System.getenv("NATS_URL"))'),
    "js": ("JetStream", "nc.jetStream()"),
    "jsm": ("JetStreamManagement", "nc.jetStreamManagement()"),
    "kvm": ("KeyValueManagement", "nc.keyValueManagement()"),
}
_MODIFIERS = (
    r"(?:@(?!interface\b)[\w.]+\s*(?:\(\s*\)\s*)?"
    r"|(?:public|protected|private|static|final|abstract|sealed|non-sealed|synchronized)\s+)*+"
)
_NO_TYPE = r"(?!(?:new|return|throw|else|do|assert|yield|case)\b)"
_TYPE = r"[\w.$]++(?:<[\w\s.,?<>\[\]]*>)?(?:\[\])*"
Kind = Literal["package", "import", "type", "method", "field", "statement"]
#: These apply to code with blanks inside its brackets.
_KINDS: dict[Kind, str] = {
    "package": r"package\s+([\w.]+)",
    "import": r"import\s+(?:static\s+)?([\w.]+)",
    "type": rf"{_MODIFIERS}(?:class|@?interface|enum|record)\s+([\w$]+)",
    "method": rf"{_MODIFIERS}(?:<[^(]*?>\s*)?{_NO_TYPE}{_TYPE}\s+([\w$]+)\s*\(\s*\)\s*(?:throws\b|[{{;])",
    "field": r"(?:final\s+)?(?:public|protected|private|static)\b()",
}
_MAIN = re.compile(r"\bvoid\s+main\s*\(")


class Program(NamedTuple):
    """The text of each file by its relative path, the class to start, and notes on what was added."""

    files: dict[str, str]
    main_class: str
    notes: list[str]


class _Part(NamedTuple):
    """A top-level declaration or statement. Its `outline` has blanks for literals, and inside brackets."""

    kind: Kind
    name: str
    text: str
    outline: str
    bare: str


def complete(code: str, packages: Collection[str]) -> Program:
    """Return a whole program for a client with these `packages`. Raises CommandError if nothing would run."""
    parts = list(_split(code))
    prefix = next((f"{part.name}." for part in parts if part.kind == "package"), "")
    imports = _create_imports(parts, packages)
    mains = [part.name for part in parts if part.kind == "type" and _MAIN.search(_read_members(part))]
    if not mains or any(part.kind in ("method", "field") or _is_statement(part) for part in parts):
        return _wrap(parts, imports, prefix)
    # Several files may have been pasted together, but a file can have only one public class.
    texts = [part.text if part.name == mains[0] else _remove_modifier(part, "public") for part in parts]
    has_imports = any(part.kind == "import" for part in parts)
    text = _assemble(parts, texts, "" if has_imports else imports, "")
    return Program({f"{mains[0]}.java": text}, prefix + mains[0], [])


def _blank(text: str) -> str:
    return re.sub(".", " ", text)


def _outline(bare: str) -> str:
    """Return code with blanks for everything inside brackets."""
    pieces, depth = [], 0
    for piece in re.split(r"([(){}])", bare):
        depth = max(0, depth - (piece in (")", "}")))
        pieces.append(_blank(piece) if depth else piece)
        depth += piece in ("(", "{")
    return "".join(pieces)


def _read_members(part: _Part) -> str:
    return _outline(part.bare[part.outline.find("{") + 1 :])


def _split(code: str) -> Iterator[_Part]:
    """Yield parts that together are the code. A statement with blocks may be several."""
    bare = blank_literals(code, "java")
    for match in re.finditer(r"[^;}]*+(?:\}\s*[;.,](?:(?<=;)|[^;]*;?)|[;}]|\Z)", _outline(bare)):
        span, start = slice(*match.span()), match[0].lstrip()
        kinds = ((kind, head[1]) for kind, pattern in _KINDS.items() if (head := re.match(pattern, start)))
        other: tuple[Kind, str] = "statement", ""
        yield _Part(*next(kinds, other), code[span], match[0], bare[span])


def _is_statement(part: _Part) -> bool:
    return part.kind == "statement" and bool(part.outline.strip(" \t\n;}"))


def _remove_modifier(part: _Part, modifier: str) -> str:
    match = re.search(rf"\b{modifier}\b", part.outline)
    return part.text[: match.start()] + part.text[match.end() :] if match else part.text


def _create_imports(parts: Sequence[_Part], packages: Collection[str]) -> str:
    names = [f"java.{name}.*" for name in _STANDARD.split()] + ["javax.net.ssl.*"]
    names += [f"io.nats.{name}.*" for name in _CLIENT.split() if f"io.nats.{name}" in packages]
    names.append("static java.nio.charset.StandardCharsets.*")
    bare, taken = "".join(part.bare for part in parts), {part.name.rpartition(".")[2] for part in parts}
    taken.update(re.findall(r"\b(?:class|interface|enum|record)\s+(\w+)", bare))
    for name, use in _CLASSES.items():
        if (simple := name.rpartition(".")[2]) not in taken and re.search(use, bare):
            taken.add(simple)
            names.append(name)
    return "".join(f"import {name};" for name in names)


def _assemble(parts: Sequence[_Part], texts: Sequence[str], opening: str, closing: str) -> str:
    """Return a file with the imports first, and the `texts` of the other parts between two additions."""
    first = next(n for n, part in enumerate(parts) if part.kind not in ("package", "import"))
    head = [part.text for part in parts[:first]]
    head += [" ".join(part.bare.split()) for part in parts[first:] if part.kind == "import"]
    body = [
        _blank(text) if part.kind in ("package", "import") else text
        for part, text in zip(parts[first:], texts[first:], strict=True)
    ]
    return "".join([*head, opening, *body, "\n", closing])


def _as_member(part: _Part) -> str:
    """Return a declaration that a subclass and a static method can use; blanks for a statement."""
    if part.kind == "statement":
        return _blank(part.text)
    needs_static = part.kind == "type" and not re.search(r"\bstatic\b", part.outline)
    return " static " * needs_static + _remove_modifier(part, "private")


def _wrap(parts: Sequence[_Part], imports: str, prefix: str) -> Program:
    notes, call = [], "fragment()"
    if not any(map(_is_statement, parts)):
        call = _find_call(parts)
        notes.append(f"natslab called {call}.")
    statements = "".join(part.bare for part in parts if part.kind == "statement")
    fields = "".join(part.bare for part in parts if part.kind == "field")
    scopes = [statements, *(part.bare for part in parts if part.kind in ("type", "method"))]
    needed = {name for name in _SUPPLIED if any(_is_free(name, fields + scope) for scope in scopes)}
    supplied = {name: _SUPPLIED[name] for name in _SUPPLIED if name in needed or (needed and name == "nc")}
    assignments = [f"{name} = {value}" for name, (_, value) in supplied.items()]
    if supplied:
        notes.append(f"natslab supplied {join_names(assignments)}.")
    # The variables are in a superclass, so that the code's own ones can hide them.
    variables = "".join(f"static {kind} {name};" for name, (kind, _) in supplied.items())
    launcher = f"""{f"package {prefix[:-1]};" if prefix else ""} import io.nats.client.*;
        class NatslabVariables {{ static String[] args; {variables} }}
        class NatslabMain extends NatslabVariables {{
            public static void main(String[] given) throws Exception {{
                io.nats.client.impl.NatslabConnection.runFragment(() -> {{
                    args = given; {"; ".join(assignments)}; new Snippet().{call};
        }}); }} }}""".replace("\n", "")
    members = _assemble(
        parts, [*map(_as_member, parts)], f"{imports} class SnippetMembers extends NatslabVariables {{", "}"
    )
    body = _assemble(
        parts,
        [part.text if part.kind == "statement" else _blank(part.text) for part in parts],
        f"{imports} class Snippet extends SnippetMembers {{ void fragment() throws Throwable {{",
        "}}",
    )
    files = {FILE: launcher, f"members/{FILE}": members, f"statements/{FILE}": body}
    return Program(files, f"{prefix}NatslabMain", notes)


def _find_call(parts: Sequence[_Part]) -> str:
    """Return the call of `main`, or else of the only method without parameters."""
    methods = [part for part in parts if part.kind == "method"]
    if methods and not any("{" in part.outline for part in methods):
        raise CommandError(
            "Nothing was run, because this Java code has only signatures, without a body or a call.",
            f"Write a line that calls {methods[0].name} instead.",
        )
    plain = [part.name for part in methods if re.search(rf"{re.escape(part.name)}\s*\(\s*\)", part.bare)]
    if any(part.name == "main" for part in methods):
        return "main()" if "main" in plain else "main(args)"
    if len(plain) != 1:
        raise CommandError(
            "Nothing was run, because this Java code has only declarations.",
            "Add a main method, or below them a line that calls a method.",
        )
    return f"{plain[0]}()"


def _is_free(name: str, bare: str) -> bool:
    """Return whether the first mention of a variable is not its declaration."""
    if not (first := re.search(rf"(?<![\w.$]){name}\b(?!\s*\()", bare)):
        return False
    before, after = bare[: first.start()].rstrip()[-80:], bare[first.end() :]
    return not (re.search(rf"\b{_NO_TYPE}\w+[>\[\]]*$", before) or re.match(r"(?:[\w\s,]*+\))?\s*->", after))
