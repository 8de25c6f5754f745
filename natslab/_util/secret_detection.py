"""Decide what is a secret: in a variable, a command line, a server's configuration or a log.

A miss prints a credential, and a false alarm spoils evidence, so both the name and the value count.
"""

from __future__ import annotations

import contextlib
import functools
import json
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import Literal
from urllib.parse import unquote

#: An nkey's seed, a JWT (a bearer token, or a callout request with a password), or a private key.
NATS_CREDENTIAL = re.compile(
    r"S[OAUNCX][A-Z2-7]{56}\b"
    r"|eyJ[\w-]{10,200}\.eyJ[\w.-]+"
    r"|-----BEGIN [A-Z ]*PRIVATE KEY-----[\w\s+/=\\]*(?:-----END [A-Z ]*PRIVATE KEY-----)?"
)
VARIABLE_FLAGS = ("--env", "--secret")
#: Any other word after these flags may be a secret that was typed without its name.
VARIABLE_NAME = re.compile(r"[A-Z][A-Z_]{0,59}\d{0,2}")

# These match a name's words, in lower case and joined by "_".
_SECRET_NAME = re.compile(
    r"(?:pass_?(?:word|wd|phrase|code)s?|secrets?|token|pwd?|authorization|masterauth|cli_auth|auth_code|erlang_cookie"
    r"|(?:^|_|db|pg|ssh|store|key|require|admin|root|user)pass|(?:^|_)(?:otp|psk|jwt|salt|pepper|bearer)"
    r"|(?:api|app|access|secret|priv|private|(?:en|de)crypt(?:ion)?|signing|master|licen[sc]e|auth|hmac|jwt"
    r"|admin|shared)_?keys?)(?:_(?:\d+|base|b64|base64|hex|hash|value|string|old|new|prod|dev|test))?$"
)
_DOUBTFUL_NAME = re.compile(r"(?:keys?|(?:^|_)(?:auth|seed|cookie|cred(?:ential)?s|sig(?:nature)?|pat))$")
_SECRET_WORD = re.compile(r"passw|secret|token|credential|(?:^|_)(?:pass|key)_")
_PLAIN_NAME = re.compile(
    r"^(?:no|ask|use|with|max|min|num)_|^oldpwd$"
    r"|(?:^|_)(?:public|pub|publishable|site|routing|partition|shard|sort|primary|cache|kv|idempotency|dedup"
    r"|object|lock|leader|page|fencing|random)_?(?:key|token|seed)s?$"
)
_DESCRIPTION = re.compile(
    r"(?:^|_)(?:ids?|uuid|name|user(?:name)?|file|path|dir|ur[il]|endpoint|host|header|type|alg(?:orithm)?"
    r"|ttl|sha\d*|commit|revision|digest|checksum|hash|version|tag|prefix|suffix|issuer|audience|stdin"
    r"|stream|subjects?|topic|queue|group|consumer|durable|bucket|inbox|account|tenant|namespace)$"
)
_CONFIG_KEYS = ("password", "pass", "token", "key", "prev_key", "encryption_password", "srk_password")

_SWITCH = re.compile(r"(?i)|[01*-]|true|false|yes|no|on|off|none|null|nil|(?:en|dis)abled|required")
_LOCATION = re.compile(
    r"(?:~|\.\.?|/[a-z]+|/Users)/[\w./@ -]*|[\w./%-]+\.(?:pem|key|crt|json|creds|nk|jwt|txt|ya?ml)"
    r"|(?:https?|file|env)://\S+"
)
_WORD = re.compile(r"[a-z]{0,14}|[A-Z]{1,14}|(?:[A-Z][a-z]{2,13})+|\d{1,10}[a-z]{0,2}|\w{1,5}")
_REFERENCE = re.compile(r"\$[A-Za-z_]+\d?|\$[A-Z_\d]+|\$\{\w+(?:\}|:?\?.*)|(?:\$\(|`|\$?\{\{).*|\$|<\$\w+>")

#: In each, the last group that matches is the secret, or else the whole match.
_FORMATS = (
    NATS_CREDENTIAL,
    re.compile(
        r"\b(?:[sr]k_(?:live|test)_|whsec_|gh[pousr]_|github_pat_|glpat-|xox[abeprs]-|AIza|GOCSPX-)[\w-]{10,}"
        r"|\b(?:sk-|hf_|npm_|pypi-|SG\.|hvs\.)[\w.-]{0,40}[A-Za-z\d]{20}[\w.-]*"
        r"|\bA[KS]IA[A-Z\d]{16}\b|\$2[aby]\$\d\d\$[\w./]+"
    ),
    re.compile(r"(?:hooks\.slack\.com/\w+|/api/webhooks)/([\w/-]{20,})|/bot(\d+:[\w-]{20,})"),
    re.compile(r"(?i:\b(?:bearer|basic)) (?![A-Z]?[a-z]+(?![\w=-]))([\w.~+/=-]{8,})"),
    re.compile(r"(?i:\b(?:identified (?:with \w+ )?by|password)) '([^']+)'"),  # SQL
    # A login without a scheme, as Go's MySQL driver and NATS clients take it.
    re.compile(
        r"""(?<![^\s='"])(?!mailto|sips?:|npm:|jsr:)[\w./-]++:(?!//)([^\s'"]{1,200})@(?!sha256)[\w(]"""
    ),
)
_URL_LOGIN = re.compile(r"(?P<scheme>\w{0,9})://(?P<user>[^\s/:]*)(?::(?P<password>(?:(?!://)\S){1,999}))?@")
_TOKEN_SCHEMES = ("nats", "tls", "ws", "wss", "http", "https")  # their URLs may have a token as the user
_LABEL = re.compile(r"""(?<![\w.-])(?P<name>[\w.-]++)(?:\\?["'])?(?P<separator> *[:=]+(?!//) *| )""")
_QUOTED = r"""\\"((?:(?!\\").)*)|"((?:[^"\\]|\\.)*)|'([^']*)"""
_SCHEME = r"(?i:(?:bearer|basic|token|bot|api-?key) +)?"
_VALUE = re.compile(rf"""{_QUOTED}|{_SCHEME}([^\s;&"']{{1,4096}})""")
_LOGGED_VALUE = re.compile(rf"{_QUOTED}|{_SCHEME}([^\s,}}]{{1,4096}})")
_DIGITS = re.compile(r"[\w.-]+")
_CODE = re.compile(r"[a-z_.]+[(\[]|process\.env|[{\[]")
_HEADER = re.compile(rf"(?:-H|--header=)?([A-Za-z][\w-]*):(?!//) *{_SCHEME}(.+)")

#: The flags that take a password only in these programs.
_PASSWORD_FLAGS = {
    r"(?:mysql|mariadb)[\w-]*|7z[ar]?": ("-p",),
    r"mongo(?:sh|dump|restore|import|export)?|sshpass|login|cqlsh|cypher-shell|rabbitmqadmin": ("-p",),
    r"(?:redis|valkey|keydb)-(?:cli|benchmark)": ("-a",),
    r"sqlcmd|bcp|mosquitto_\w+|mqttx?|(?:un)?zip": ("-P",),
    r"ldap[a-z]+": ("-w",),
    r"g?natsd|nats-server": ("--auth", "-auth"),
}
#: The arguments that precede a password which has no flag.
_PASSWORD_POSITIONS = re.compile(
    r"(?:^|[ /])(?:(?:add_user|change_password|authenticate_user) \S+|(?:redis|valkey)-cli .*(?i:\bauth)"
    r"|(?:htpasswd|mosquitto_passwd) (?:-\w+ )*-\w*b\w* (?:-\w+ )*[^-\s]\S* \S+"
    r"|(?:set|put|config|SET)(?: \S+)? (?:\S*[._])?(?:password|passwd|requirepass|token|secret))\Z"
)
_ONLY_ATTACHED = ("mysql", "mariadb", "7z")  # after `-p ` comes a database, and the program prompts
_LOGIN_FLAG = re.compile(r"-[sSfLkiv]*[uU]|-[aA]|--(?:proxy-)?user|--(?:basic-)?auth")  # take user:password
_MAX_NESTING = 3  # of commands in a command's arguments


class SecretValue(str):
    """The value of a variable that the user has declared a secret."""


def split_variable(flag: str, assignment: str) -> tuple[str, str]:
    """Return the name and the value in the NAME=VALUE of one of VARIABLE_FLAGS."""
    name, _, value = assignment.partition("=")
    return name, SecretValue(value) if flag == "--secret" else value


@functools.lru_cache(maxsize=1024)
def classify_name(name: str) -> Literal["secret", "doubtful", "unknown", "plain"]:
    """Return what the name of a variable, flag, header or field reveals about its value."""
    words = "_".join(re.findall(r"[A-Z]?[a-z]+(?:64)?|[A-Z]+(?![a-z])(?:64)?|\d+", name[-100:])).lower()
    if _PLAIN_NAME.search(words):
        return "plain"
    if _SECRET_NAME.search(words):
        return "doubtful" if re.search("subject|topic", words) else "secret"
    if _DESCRIPTION.search(words.rstrip("_0123456789")) and not words.endswith("secret_id"):
        return "plain"
    return "doubtful" if _DOUBTFUL_NAME.search(words) or _SECRET_WORD.search(words) else "unknown"


def is_secret(name: str, value: str) -> bool:
    """Return whether the whole value of a variable, flag, header or field is a secret."""
    if isinstance(value, SecretValue):
        return True
    kind = classify_name(name)
    if kind == "plain" or _SWITCH.fullmatch(value) or _LOCATION.fullmatch(value):
        return False
    if kind == "doubtful":
        return value[0] != "{" and not all(map(_WORD.fullmatch, re.split(r"[-_.:/*>, ]", value)))
    return kind == "secret" or _looks_random(value)


def _looks_random(value: str) -> bool:
    """Return whether a value looks like a generated key in hexadecimal or Base64."""
    if not re.fullmatch(r"[\w+/-]{20,}={0,2}", value):
        return False
    changes = len(re.findall(r"[a-z](?=[A-Z\d])|\d(?=[A-Za-z])|[A-Z](?=\d)", value))
    is_mixed = bool(re.search("[a-z][A-Z]", value) and re.search(r"[\d=]", value))
    return changes > len(value) / 5 and (
        is_mixed or (len(value) >= 32 and value.isalnum() and value.islower())
    )


def looks_like_password(value: str) -> bool:
    """Return whether a value without a name is a generated key or a strong password, such as `x7Gq92kd`."""
    if re.fullmatch(r"[\da-f]{40}|[\da-f]{64}|[OAUNCX][A-Z2-7]{55}", value):  # a digest or a public nkey
        return False
    if "/" not in value and _looks_random(value):
        return True
    if not re.fullmatch(r"(?=.*[a-z])(?=.*[A-Z])(?=.*\d)[A-Za-z\d][A-Za-z\d!#%&@^?+]{7,63}", value):
        return False
    # A name such as OrdersV2 or Worker2Eu has whole words between its numbers.
    return bool(re.search(r"[!#%&@^?]|\d[a-z]", value)) and not re.fullmatch(
        r"(?:[A-Z][a-z]+)+\d+[a-z]{1,2}", value
    )


def find_in_variable(name: str, value: str) -> list[str]:
    """Return the secrets in a variable: its whole value, or parts such as the password of a URL."""
    return [value] * is_secret(name, value) + [secret for _, secret in find_in_arguments([value])]


def find_spans(text: str, *, is_log: bool = False) -> Iterator[tuple[int, int]]:
    """Yield the start and end of each secret that has a known format or a label. They may overlap.

    A log has no reliable syntax and nothing is computed from its excerpts, so there a label is enough.
    """
    for match in _URL_LOGIN.finditer(text) if "://" in text else ():
        if match["password"] and not re.match(r"\d{2,5}/", match["password"]):  # a port, and @ in the path
            yield match.span("password")
        elif match["user"] and not match["password"] and match["scheme"] in _TOKEN_SCHEMES:
            yield match.span("user")
    for pattern in _FORMATS:
        yield from (match.span(match.lastindex or 0) for match in pattern.finditer(text))
    for label in _LABEL.finditer(text):
        name, separator = label.groups()
        kind = classify_name(name)
        if kind == "plain" or (kind == "unknown" and not (separator == "=" and name.isupper())):
            continue
        if value := (_LOGGED_VALUE if is_log else _VALUE).match(text, label.end()):
            group = value.lastindex or 0
            is_quoted, found = group < 4, is_secret(name, value[group])
            if is_log:
                found |= kind == "secret" or bool(_DOUBTFUL_NAME.search(name.lower()))
                found &= separator != " " or is_quoted or name.startswith("-")
            else:
                is_number = kind == "secret" and ":" in separator and re.match(r"\d{4}", value[0]) is not None
                is_bare = is_number or (separator == "=" and not _CODE.match(value[0]))
                found &= separator != " " if is_quoted else is_bare
                if found and is_number:  # in JSON, a comma or a brace follows
                    value, group = _DIGITS.match(text, label.end()) or value, 0
            if found and value[group]:
                yield value.span(group)


def find_passwords(text: str) -> Iterator[str]:
    """Yield the secrets in text such as a URL, JSON or "user=a password=b", as written and decoded."""
    for start, end in find_spans(text):
        forms = [secret := text[start:end], unquote(secret)]
        with contextlib.suppress(ValueError):
            forms.append(json.loads(f'"{secret}"'))
        yield from dict.fromkeys(forms)


def find_in_line(line: str, depth: int = 0) -> Iterator[str]:
    """Yield each secret in a shell command, except for references to variables."""
    lexer = shlex.shlex(line.replace("\\\n", " "), posix=True, punctuation_chars=";&|")
    lexer.whitespace_split, lexer.commenters = True, ""
    try:
        words = list(lexer)
    except ValueError:
        words = [word.strip("'\"") for word in line.split()]
    for _, secret in find_in_arguments(words, depth):
        if not _REFERENCE.fullmatch(secret):
            yield re.sub(r"^\$\{\w+:?-(.+)\}$", r"\1", secret)


def find_in_arguments(
    argv: Sequence[str], depth: int = 0, *, by_form: bool = True
) -> Iterator[tuple[int, str]]:
    """Yield each secret in a command's arguments, after the index of its argument.

    With `by_form`, that includes any positional argument that `looks_like_password`.
    """
    flags: dict[str, str] = {}  # those that take a password here, each with its program if known
    for index, word in enumerate(argv):
        previous = argv[index - 1] if index else ""
        if not word.strip(";&|"):
            flags = {}
            continue
        found = [*_find_in_option(previous, word, flags)]
        is_positional = index and not word.startswith("-") and not re.fullmatch(r"--?[\w.-]+", previous)
        if is_positional and not _LOCATION.fullmatch(word):
            before = " ".join(argument[-200:] for argument in argv[max(0, index - 8) : index])
            found += [word] * bool(
                (by_form and looks_like_password(word)) or _PASSWORD_POSITIONS.search(before)
            )
        found += (
            secret for secret in find_passwords(word) if not _REFERENCE.fullmatch(secret) or " " not in word
        )
        if depth < _MAX_NESTING and len(word.split(maxsplit=1)) > 1:  # as after `sh -c`
            found += find_in_line(re.sub(r"^--[\w-]+=", "", word), depth + 1)
        yield from ((index, secret) for secret in dict.fromkeys(found) if secret)
        if word in ("-u", "--user", "--username") and "python" not in previous:
            flags.setdefault("-p", "")
        if word.startswith("-") and re.search(r"(?:passw|token).*stdin|with-token", word):
            piped = (n for n in range(1, index) if argv[n + 1] == "|" and argv[n - 1] in ("echo", "-n", "%s"))
            yield from ((n, argv[n]) for n in piped)
        program = word.rpartition("/")[2].partition(".")[0]
        for pattern, known in _PASSWORD_FLAGS.items():
            if re.fullmatch(pattern, program) and previous != "--name":
                flags |= dict.fromkeys(known, program)


def _find_in_option(previous: str, word: str, flags: Mapping[str, str]) -> Iterator[str]:
    """Yield the secret in an argument that is a header, an assignment or the value of a flag."""
    if (header := _HEADER.fullmatch(word)) and classify_name(header[1]) != "unknown":
        is_header = ": " in word or previous in ("-H", "--header") or word[0].isupper()
        if is_header and is_secret(header[1], header[2]):
            yield header[2]
    options = []
    if re.fullmatch(r"--?[\w.-]+", previous) and not re.match(r"--|-\w$", word):
        options += [] if flags.get(previous, "").startswith(_ONLY_ATTACHED) else [(previous, word)]
    if assignment := re.fullmatch(r"(?:--[\w-]+=(?=\w+=[^=]))?([\w.-]+)=(.+)", word, re.DOTALL):
        options.append((assignment[1], assignment[2]))
    if re.match(r"-[a-zA-Z][^=]", word):
        options.append((word[:2], word[2:]))
    for name, value in options:
        if _LOGIN_FLAG.fullmatch(name) and name not in flags and ":" in value:
            user, _, password = value.partition(":")
            # Not a date's format, a URL, a port or a group's id.
            if re.fullmatch(r"(?!\+)[^\s=]*", user) and not re.fullmatch(r"//.*|\d{1,5}", password):
                yield password or user
        elif flags.get(name) or (name == previous in flags and not re.fullmatch(r"\d{1,5}", value)):
            if not re.fullmatch(r"[\d.]+:[\d:]+", value) and not _LOCATION.fullmatch(value):  # Docker's ports
                yield value
        elif name == "-p":  # more often a port, a path or a project
            yield from re.findall(r"^(?=.*[a-z])(?=.*[A-Z])(?=.*\d)[^/:=.\s]{8,}$", value)
        elif is_secret(name, value):
            yield value


def find_in_settings(settings: object, key: str = "") -> Iterator[str]:
    """Yield the passwords, tokens and encryption keys in a parsed server configuration."""
    if isinstance(settings, Mapping):
        for name, value in settings.items():
            yield from find_in_settings(value, name)
    elif isinstance(settings, list):
        for value in settings:
            yield from find_in_settings(value, key)
    elif isinstance(settings, str) and key.lower() in _CONFIG_KEYS:
        yield settings
    elif isinstance(settings, str) and not settings.startswith("eyJ"):  # an account's JWT is public
        yield from find_passwords(settings)
