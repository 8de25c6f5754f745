"""The configuration parser against nats-server itself, which prints a digest of what it has parsed."""

from __future__ import annotations

import hashlib
import json
import random
import re
import subprocess
from datetime import datetime
from decimal import Decimal
from pathlib import Path

import pytest

from natslab.errors import LabError
from natslab.servers.config import parser, syntax
from natslab.servers.process import binary

ENVIRONMENT = {
    "EMPTY": "",
    "SIZE": "2KB",
    "SPACED": "a b",
    "QUOTED": '"a b" # why',
    "LIST": "[x, $SIZE]",
    "LOOP": "$LOOP",
    "LINE": "x\n",
}
KEYS = [
    *"abc",
    "a",
    "b",
    "Z_9",
    "é",
    "a.b",
    "$a",
    '"a"',
    "'b'",
    '"x y"',
    "'q\"'",
    '""',
    '"include"',
    "1",
    "a-b",
]
SCALARS = [
    *("0", "7", "-3", "007", "1k", "2KB", "3Mi", "4gib", "-1m", "9e", "9223372036854775807", "1.5", "-0.25"),
    *("10s", "2m30s", "5ms", "50%", "3x", "1e5", "127.0.0.1", "127.0.0.1:4222", "0.0.0.0:-1", "4222:1"),
    *(
        "true",
        "Off",
        "YES",
        "word",
        "a.b.>",
        "*",
        "nats://u:p@h:1",
        "a#b",
        "a//b",
        'a"b',
        "it'",
        "ü",
        "a\\tb",
    ),
    *('"x"', '""', '"a b"', '"\\x41\\n\\"\\\\"', '"\\xc3\\xa4"', '"$a"', '"<&>"', "'c:\\d'", "''", '"a\nb"'),
    *("2026-01-02T03:04:05Z", "(\n text\n)\n", "$2a$11$abc", "$a", "$b", "$EMPTY", "$SIZE", "$QUOTED"),
    *("$LIST", "$LINE"),
]
DOUBTFUL = [
    *(
        "1.5s",
        "1.",
        ".5",
        "-",
        "-x",
        "1-2",
        "2026-13-02T03:04:05Z",
        "9223372036854775808",
        "1kbb",
        "2k5",
        "٣",
    ),
    *("$SPACED", "$LOOP", "$ABSENT", "${SIZE}", "$2b$11$x", '"\\q"', '"\\x4"', "/tmp/x", "", "(x)", "“a”"),
]
SEPARATORS = [": ", ": ", ":", " = ", "=", " ", "\t", " : ", "\n"]
ENDS = ["\n", "\n", "\n", "\r\n", "\r", ", ", ",\n", ";", " # note\n", " // note\r", "\n\n  ", "\n# a: 1\n"]
NOISE = [*"{}[]\"',;:=#/\\$() \n\r\t.-1k", "\xa0", "\x0b", "\x1c", "\u2028", "\ufeff", "//", "include "]


def random_value(rng: random.Random, depth: int) -> str:
    kind = rng.random()
    if depth and kind < 0.2:
        return "{" + rng.choice(["", " ", "\n"]) + random_entries(rng, depth - 1) + "}"
    if depth and kind < 0.4:
        items = [random_value(rng, depth - 1) for _ in range(rng.randint(0, 3))]
        return (
            "[" + rng.choice([",", ", ", "\n", " # c\n"]).join(items) + rng.choice(["", "", " ", ","]) + "]"
        )
    return rng.choice(DOUBTFUL if kind > 0.95 else SCALARS)


def random_entries(rng: random.Random, depth: int) -> str:
    text = ""
    for _ in range(rng.randint(0, 3)):
        if rng.random() < 0.07:
            text += rng.choice(["include part.conf", "INCLUDE 'sub/more.conf'", 'include "/part.conf"'])
        else:
            text += rng.choice(KEYS) + rng.choice(SEPARATORS) + random_value(rng, depth)
        text += rng.choice(ENDS)
    return text.rstrip() if rng.random() < 0.3 else text


def random_document(rng: random.Random) -> str:
    """Return a plausible configuration; half of them have typing mistakes."""
    text = rng.choice(["", "a: 1\nb: [x]\n"]) + random_entries(rng, 2)
    text = rng.choice(["%s"] * 6 + ["{%s}", "{\n%s\n}\n", "{{%s}}"]) % text
    for _ in range(rng.choice([0, 0, 0, 1, 1, 3])):
        at = rng.randint(0, len(text))
        text = text[:at] + rng.choice(["", *NOISE]) + text[at + rng.randint(0, 1) :]
    return text


def go_json(value: object) -> str:
    """Return JSON as Go writes it, which is what the digest covers."""
    if isinstance(value, dict):
        return "{" + ",".join(f"{go_json(key)}:{go_json(value[key])}" for key in sorted(value)) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(go_json, value)) + "]"
    if isinstance(value, float):
        return f"{Decimal(repr(value)):f}".removesuffix(".0")
    if isinstance(value, datetime):
        value = value.isoformat().replace("+00:00", "Z")
    text = json.dumps(value, ensure_ascii=False)
    text = re.sub("[<>&\u2028\u2029]", lambda match: f"\\u{ord(match[0]):04x}", text)
    return re.sub("[\udc80-\udcff]", "\ufffd", text)


def server_digest(path: Path) -> str | None:
    """Return the digest of the file's contents as nats-server parses them, or None if it cannot.

    Under a key that is used as a variable the server accepts any contents.
    """
    wrapper = path.with_name("wrapper.conf")
    wrapper.write_text(f"X {{ include '{path.name}' }}\nserver_name: $X\nserver_name: n")
    check = subprocess.run([binary.find(), "-t", "-c", wrapper], capture_output=True)
    return check.stderr.decode().partition("sha256:")[2][:64] if check.returncode == 0 else None


def digest(parsed: object) -> str:
    return hashlib.sha256(f"{go_json({'X': parsed, 'server_name': 'n'})}\n".encode()).hexdigest()


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    (tmp_path / "sub").mkdir()
    (tmp_path / "part.conf").write_text("a: included\nc: $a")
    (tmp_path / "sub" / "more.conf").write_text("include ../part.conf\nb: [$c]\n")
    return tmp_path / "test.conf"


@pytest.mark.slow
@pytest.mark.parametrize("count", [600, pytest.param(20_000, marks=pytest.mark.soak)])
def test_random_documents_are_read_as_the_server_reads_them(file: Path, count: int) -> None:
    rng, accepted = random.Random(count), 0
    for _ in range(count):
        text = random_document(rng)
        file.write_bytes(text.encode())
        expected = server_digest(file)
        try:
            parsed = parser.Reader().read_text(f"\n{text}", file.parent)
        except LabError as error:
            # The server accepts these, and loses or misplaces the value.
            misread = (
                ("without a value" in error.what and re.search(r"[\s:=\"']\}", text))
                or "unknown unit" in error.what
                or ("never closed" in error.what and re.search(r"([\"']|\\.|\\x..)\Z", text))
            )
            agrees = expected is None or misread
        else:
            agrees = digest(parsed) == expected
            accepted += 1
        assert agrees, text
    assert count / 3 < accepted < count * 0.9


@pytest.mark.slow
def test_the_server_reads_what_dumps_writes(file: Path) -> None:
    settings = {
        "numbers": [1, -2, 3],
        "floats": [0.00001, 1e20, 2.0],
        "include": "x",
        'A "b"': {"bytes": "\udcff", "text": "$a \"\\ '\n# é", "flags": [True, "true", "1k", [4]]},
    }
    file.write_text(syntax.dumps(settings), encoding="utf-8")
    assert server_digest(file) == digest(settings)
    assert syntax.parse(file.read_text(encoding="utf-8")) == settings


def test_a_key_used_as_a_variable_stays_if_the_server_knows_it() -> None:
    text = """
        LIMIT: 5, Max_Conn: $LIMIT, max_subs: $Max_Conn
        server_metadata { a: x, b: $a }
        accounts { TEMPLATE: {jetstream: on}, SHOP: $TEMPLATE }
        authorization { SECRET: s, user: u, password: $SECRET, token: $user }
    """
    assert syntax.load(text).settings == {
        "max_connections": 5,
        "max_subscriptions": 5,
        "server_metadata": {"a": "x", "b": "x"},
        "accounts": {"SHOP": {"jetstream": True}},
        "authorization": {"user": "u", "password": "s", "token": "u"},
    }


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-8", "latin-1", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
def test_common_encodings_and_newlines_are_read(file: Path, encoding: str, newline: str) -> None:
    file.write_text("port: 1\n# Größe\nmax_payload: 2MB\n", encoding=encoding, newline=newline)
    loaded = syntax.load(file)
    assert loaded.settings == {"port": 1, "max_payload": 2 * 1024**2}
    assert bool(loaded.warnings) == (server_digest(file) != digest(loaded.settings))


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-32"])
def test_file_in_another_encoding_is_refused(file: Path, encoding: str) -> None:
    file.write_text("port: 1\n", encoding=encoding)
    with pytest.raises(LabError, match=f"{file.name}.*line 1 .*UTF-8"):
        syntax.load(file)


def test_conflicting_values_for_two_aliases_warn() -> None:
    assert not syntax.load("max_conn: 1, max_connections: 1").warnings
    (warning,) = syntax.load("accounts { A { limits { max_conn: 1, MAX_CONNECTIONS: 2 } } }").warnings
    assert "max_conn and MAX_CONNECTIONS" in warning


@pytest.mark.slow
@pytest.mark.parametrize(
    ("slip", "meant"),
    [
        ("a{\n  b{c: 1}\n}", "a { b {c: 1} }"),
        ("a{b: 1}", "a {b: 1}"),
        ('a["x"], b"y"', "a [x], b y"),
        ("a: [1, 2], b: [3KB]", "a: [1, 2 ], b: [3KB ]"),
        ("a: [x,, /y]", 'a: [x, "/y"]'),
        (
            "a: ./x.pem, b: 1.5s, c: 12-ab, d: (e), f: C:\\g",
            "a './x.pem', b '1.5s', c '12-ab', d '(e)', f 'C:\\g'",
        ),
        ("a: 1\n, b: 2.5;;", "a: 1, b: 2.5"),
        ("a:\n  [x]", "a: [x]"),
        ("a:\xa01MB\xa0\nb: on", "a: 1MB, b: on"),
        ("a: 2026-01-02T03:04:05Z", "a: '2026-01-02T03:04:05Z'"),
        ("include part.conf, b: $c", "include part.conf; b: $c"),
        ("{ a{ b: $EMPTY, c: $SIZE, d: (\n t\n)\n} # why\r}", "a { b: '', c: 2KB, d: '\n t\n' }"),
    ],
)
def test_common_mistake_is_corrected_with_a_warning(file: Path, slip: str, meant: str) -> None:
    file.write_text(meant, encoding="utf-8")
    expected = syntax.load(file)
    assert (server_digest(file), expected.warnings) == (digest(parser.Reader().read_file(file)), [])
    wanted = server_digest(file)
    file.write_bytes(slip.encode())
    loaded = syntax.load(file)
    assert loaded.settings == expected.settings
    assert len(loaded.warnings) == 1
    assert server_digest(file) != wanted or "2026" in slip  # in a digest, a date is text


@pytest.mark.parametrize("text", ["a", "a: 1 b: 2", "a{b: [1}", 'a{b: 1}\nc: "x', "a: “x y”"])
def test_ambiguous_text_is_rejected_with_a_line_number(text: str) -> None:
    with pytest.raises(LabError, match=r"Line \d"):
        syntax.load(text)


def test_a_valid_key_with_a_bracket_is_read_as_the_server_reads_it() -> None:
    assert syntax.load("mappings { a[0]: b }") == syntax.Configuration({"mappings": {"a[0]": "b"}}, [])


def chain(first: str, step: str, length: int) -> str:
    return "\n".join([f"v0: {first}", *(f"v{n + 1}: " + step.replace("@", f"$v{n}") for n in range(length))])


@pytest.mark.parametrize(
    ("text", "limit"),
    [
        (chain("[x, x]", "[@, @]", 26), "values copied"),
        (chain("x" * 100_000, "[@, @]", 10), "characters copied"),
        (chain("1", "[@]", 40), "nested"),
        ("a: " + "{a: " * 5000, "nested"),
        ("a: [" + "1," * parser.MAX_VALUES, "100,000 values"),
        ("#" * (parser.MAX_TEXT + 1), "4 MiB"),
        ("a: $E9", "values copied"),
        ("a: $LOOP", "circular reference"),
        ("include test.conf", "circular reference"),
        ("include f20", "2,000 includes"),
        ("z: [1]\n" + chain("[x, x]", "[@, @]", 26), "values copied"),
        ("a{" * 5000, "nested"),
    ],
    ids=range(12),
)
def test_expansion_and_nesting_are_limited(file: Path, monkeypatch, text: str, limit: str) -> None:
    for n in range(21):
        monkeypatch.setenv(f"E{n}", "[" + f"$E{n - 1}, " * 9 + "]" if n else "1")
        file.with_name(f"f{n}").write_text(f"include f{n - 1}\n" * 2 if n else "")
    file.write_text(text)
    with pytest.raises(LabError, match=limit):
        syntax.load(file)
