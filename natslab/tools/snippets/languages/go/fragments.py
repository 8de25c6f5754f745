"""Turn a fragment of Go into a program, whose errors keep the fragment's line numbers."""

from __future__ import annotations

import re
from collections.abc import Iterator

from natslab._util.text import join_names
from natslab.errors import CommandError
from natslab.tools.snippets.literals import blank_literals

CLIENT, FILE = "github.com/nats-io/nats.go", "snippet.go"
_STANDARD = (
    "bufio bytes context crypto/sha256 crypto/tls crypto/x509 encoding/base64 encoding/hex encoding/json "
    "errors flag fmt io io/ioutil log log/slog maps math math/rand net net/http net/url os os/signal "
    "path/filepath runtime slices sort strconv strings sync sync/atomic syscall time"
)
_PATHS = (
    f"{_STANDARD} {CLIENT} {CLIENT}/jetstream {CLIENT}/micro github.com/nats-io/nkeys github.com/nats-io/nuid"
)
_PACKAGES = {path.rpartition("/")[2].removesuffix(".go"): path for path in _PATHS.split()}
_CONNECTING = """var {0}, natslabError{0} = {1}
func init() {{ if natslabError{0} != nil {{ log.Fatal(natslabError{0}) }} }}"""
_NAMES = r"\w+(?:, *\w+){0,9}"
_VARIABLES = re.compile(rf"(?:(?:case\b.*|default):\s+)*({_NAMES}) *:=|var +({_NAMES})")
_HEADER = re.compile(rf"(?m)^[ \t]*(?:for ({_NAMES}) *:= *range [^{{\n\[]*\{{|case ({_NAMES}) *:=.*:)(?= *$)")
_FUNCTION = re.compile(r"(?m)^func .*(?:\} *$|(?:\n[^}\n].*|\n$)*\n\})")
_IMPORT = re.compile(r'(?m)((?:^|import|[(;])\s*)(?="(?:[\w./-]*/)?(?!v\d)(\w+)(?:\.go)?")')
_TOP_LEVEL = re.compile(r"(?:type|const)\b|func +\w|func *\([^()]*\) *(?!func\b)\w+ *\(")
_CALLBACKS = re.compile(r"\.(?:(?:Chan)?(?:Queue)?Subscribe|Consume|AddService)\(")
_GENERATED = "\n//line natslab.go:1\n"


def complete(code: str) -> tuple[str, list[str]]:
    """Return a whole program, and notes on what it adds. Raises CommandError if nothing would run."""
    bare = blank_literals(code, "go")
    has_main = bool(re.search(r"\bfunc main\(", bare))
    if has_main and re.match(r"\s*package main\b", bare):
        return code, []
    imports, declarations, statements = _sort_statements(code, bare, has_main)
    notes = []
    if not (has_main or statements):
        statements = [_GENERATED + (call := _find_call(bare))]
        notes.append(f"natslab called {call.removeprefix('return ')}.")
    supplied = _list_supplied(bare)
    if supplied:
        notes.append(f"natslab supplied {join_names([f'{a} = {b}' for a, b in supplied.items()])}.")
    added = [
        (_CONNECTING if name in ("nc", "js") else "var {} = {}").format(name, value)
        for name, value in supplied.items()
    ]
    if not has_main:
        stays = str(bool(_CALLBACKS.search(bare))).lower()
        added += [
            "func main() { if err := natslabFragment(); err != nil { log.Fatal(err) }",
            f"natslabLinger({stays}) }}",
            "func natslabFragment() (_ error) { var err error; _ = err; {",
        ]
        statements += [f"{_GENERATED}}}; natslabLinger(false); return }}\n"]
    generated, imported = (
        "\n".join(added),
        re.findall(r'(\w+)(?:\.go|/v\d+| +)?"', re.sub(r'_ ".*?"', "", "".join(imports))),
    )
    for name, path in _PACKAGES.items():
        is_used = _is_free(name, bare, r"\.[A-Z]") or f" {name}." in generated or f"({name}." in generated
        if is_used and name not in imported:
            imports.append(f'{_GENERATED}import "{path}"')
    return "".join(["package main", *imports, *declarations, _GENERATED, generated, *statements, "\n"]), notes


def _split(bare: str) -> Iterator[tuple[int, int, int]]:
    """Yield the start, the end and the depth of each statement, inner ones first."""
    starts: list[int | None] = [None]  # for each open bracket
    previous, end = "", 0
    for token in re.finditer(r'"\s*"|\w+|\+\+|--|\S|\n', bare + "\n"):
        word = token[0]
        is_closing = word in ")]}" and len(starts) > 1
        # Go's own rule for inserting a semicolon
        is_ending = word == "\n" and re.match(r'[\w")\]}]|\+\+|--', previous)
        if (is_closing or is_ending) and starts[-1] is not None:
            yield starts[-1], end, len(starts) - 1
            starts[-1] = None
        if word == "\n":
            continue
        if is_closing:
            starts.pop()
        elif starts[-1] is None:
            starts[-1] = token.start()
        if word in "([{":
            starts.append(None)
        previous, end = word, token.end()
    if starts[0] is not None:  # it is incomplete, which the compiler will say
        yield starts[0], len(bare), 0


def _sort_statements(code: str, bare: str, has_main: bool) -> tuple[list[str], list[str], list[str]]:
    """Return the imports, the other declarations and the statements, in which no variable is unused."""
    imports, declarations, statements = list[str](), list[str](), list[str]()
    uses, declared, blocks, line, counted = dict[int, str](), set[str](), 0, 1, 0
    shared = {*re.findall(r"\w+", " ".join(_FUNCTION.findall(bare)))} - {"err"}
    for start, end, depth in _split(bare):
        names = _list_names(_VARIABLES.match(bare, start, end))
        is_global = not depth and (has_main or (bare.startswith("var ", start) and names & shared))
        names = set() if is_global else names
        uses[end] = _mark_used(names)
        if depth:
            continue
        headers = {each.end(): _mark_used(_list_names(each)) for each in _HEADER.finditer(bare, start, end)}
        uses = dict(sorted((uses | headers).items()))
        line, counted = line + code.count("\n", counted, start), start
        text = f"\n//line {FILE}:{line}\n"
        if names & declared and not (names - declared - {"err"}):  # documentation lists alternatives
            text, blocks, declared = text + "{ ", blocks + 1, set()
        text += "".join(code[a:b] + uses[b] for a, b in zip([start, *uses], uses, strict=False))
        uses, declared = {}, declared | names
        if re.match(r"import\b", bare[start:end]):
            imports.append(_IMPORT.sub(lambda each: each[1] + "_ " * (f"{each[2]}." not in bare), text))
        elif not bare.startswith("package ", start):
            (declarations if is_global or _TOP_LEVEL.match(bare, start, end) else statements).append(text)
    return imports, declarations, statements + [f"{_GENERATED}}}"] * blocks


def _list_names(declaration: re.Match[str] | None) -> set[str]:
    return {*re.findall(r"\w+", declaration[1] or declaration[2])} - {"_"} if declaration else set()


def _mark_used(names: set[str]) -> str:
    return "".join(f"; _ = {name}" for name in sorted(names))


def _find_call(bare: str) -> str:
    """Return the call of the only function without parameters."""
    if len(names := re.findall(r"(?m)^func (\w+)\(\) *(error\b)?", bare)) != 1:
        raise CommandError(
            "Nothing was run, because this Go code has only declarations.",
            "Below them, add a line that calls a function.",
        )
    return f"{names[0][0]}()" if not names[0][1] else f"return {names[0][0]}()"


def _is_free(name: str, bare: str, use: str = r"\b") -> bool:
    """Return whether code uses a name before any statement has declared it."""
    if not (first := re.search(rf"(?<![\w.]){name}{use}", bare)):
        return False
    declaration = rf"(?<![\w.]){name}(?:, *\w+)* *:=|\b(?:var|const) +(?:\w+, *)*{name}\b"
    match = re.search(declaration, bare)
    if match is None or match.start() > first.start():
        return True
    return bool(re.search(rf"(?<![\w.]){name}{use}", bare[match.end() :].partition("\n")[0]))


def _list_supplied(bare: str) -> dict[str, str]:
    """Return the expression for each of `nc`, `js` and `ctx` that the code relies on."""
    values = {}
    outer, use = _FUNCTION.sub("", bare), r"\b(?! +[*\w]+\.[A-Z]|:[^=])"
    needed = {name for name in ("nc", "js", "ctx") if _is_free(name, bare, use) or _is_free(name, outer, use)}
    if needed & {"nc", "js"}:
        values["nc"] = 'nats.Connect(os.Getenv("NATS_URL"))'
    if "js" in needed:
        # Only the older API has calls without a context.
        is_current = re.search(r"\bjetstream\.|\bjs\.\w+\(\s*(?:\w*[cC]tx\b|context\.)", bare)
        values["js"] = "jetstream.New(nc)" if is_current else "nc.JetStream()"
    return values | ({"ctx": "context.Background()"} if "ctx" in needed else {})
