"""The parts of one line of a log: who wrote it, when, at which level, and about which streams."""

from __future__ import annotations

import re
from datetime import datetime

from natslab._util.redaction import MASK, mask_spans, redact
from natslab._util.secret_detection import find_in_line, find_spans

_LEVEL = r"\[(INF|WRN|ERR|FTL|DBG|TRC)\] "
#: Begins at the date's first slash, because a search for a fixed character is much faster.
_DATED = re.compile(rf"/(\d\d/\d\d \d\d:\d\d:\d\d)(?:\.\d+)? {_LEVEL}")
#: With `logtime: false`, or with its beginning cut off.
_UNDATED = re.compile(rf"(?:^[\d:./ ]{{0,30}}|\[\d+\] ){_LEVEL}")
_JSON_END = re.compile(r'(?:\\r)?\\n"[,}]|(?<!\\)" ?[,}]')
_WRITER = re.compile(
    r"([\w.-]+) +\| "  # Compose
    r"|\[pod/([\w.-]+)/"  # kubectl logs --prefix
    r"|(?:[A-Z][a-z]{2} +\d\d? [\d:.]+|\d{4}-\d\d-\d\dT\S+) ([\w.-]+) [\w.@-]+(?:\[\d+\])?: "  # journald
    r"|(?:[a-z][\w.-]* )?([a-z][\w.-]*) [a-z][\w.-]* \[\d+\] "  # stern
)
_TIME = re.compile(r"(\d{4})[-/](\d\d)[-/](\d\d)[T ](\d\d:\d\d:\d\d)|^[A-Z][a-z]{2} +\d\d? \d\d:\d\d:\d\d")
#: Each with a text that it needs. They are apart, because a search for alternatives is slow.
_STREAMS = (
    (" > ", re.compile(r" > ([^\s'\">]{1,255})(?: > [^\s'\">]+)?['\"]")),  # 'ACCOUNT > STREAM > CONSUMER'
    ("tream ", re.compile(r"tream ['\"]([^\s'\">]{1,255})['\"]")),
    (".API.", re.compile(r"\.API\.(?:STREAM|CONSUMER)\.(?:(?:MSG|DURABLE|LEADER|PEER)\.)?[A-Z]+\.([\w-]+)")),
)
#: A password in a URL may contain anything that its user failed to escape.
_URL_LOGIN = re.compile(r"://\S*@|(://[^\s/:@\[]+:)(?!\d+(?:[\s/,:\"'\\)\]]|$))[^\s\"']+")
#: Where the server quotes the bytes that it could not parse, which may be part of a login or a payload.
_RAW_INPUT = re.compile(r"(proto=|Proto |(?:parse|unmarshal|parsing) [\w ]{0,20}: (?=['\"])).*")
_PROTOCOLS = {"ET /": " (HTTP)", "HTTP/": " (HTTP)", "x16\\x03": " (TLS)", "ROXY TCP": " (PROXY protocol)"}
#: The server takes a password that begins with $ for a variable, and quotes it.
_NO_VARIABLE = re.compile(r"(?<=variable reference for ')(?![A-Z][A-Z_]*\d?')[^ ]*(?=')")
_CUT_CREDENTIAL = re.compile(r"\beyJ[\w.-]{10,}|\bS[OAUNCX][A-Z2-7]{20,}")


def parse_server_line(line: str) -> tuple[str, str, str, str] | None:
    """Return the prefix, time, level and message of a line that nats-server logged; None for other lines."""
    if match := _DATED.search(line):
        prefix, (time, level) = line[: match.start()], match.groups()
        year = prefix[-4:]
        prefix, time = (
            prefix[:-4],
            f"{year}-{time.replace('/', '-')}" if len(year) == 4 and year.isdigit() else "",
        )
    elif "] " in line and (match := _UNDATED.search(line)):
        prefix, time, level = line[: match.start(1) - 1], "", match[1]
    else:
        return None
    message = line[match.end() :]
    if '"' in prefix:  # the line is a string in a JSON record
        message = _JSON_END.split(message, 1)[0].replace('\\"', '"')
    return prefix, time, level, message


def find_writer(line: str) -> str:
    """Return the container, pod or host that a line's prefix names; "" if it has none."""
    match = _WRITER.match(line)
    return match[match.lastindex or 0] if match else ""


def find_time(line: str) -> str:
    """Return the first time in a line as "2026-01-31 12:00:00", or as journald wrote it; "" if none."""
    match = _TIME.search(line)
    return "" if match is None else "{}-{}-{} {}".format(*match.groups()) if match[1] else match[0]


def seconds_between(start: str, end: str) -> float:
    """Return the seconds from one of a server's times to another; 0 if either is missing or invalid."""
    try:
        return (datetime.fromisoformat(end) - datetime.fromisoformat(start)).total_seconds()
    except ValueError:
        return 0.0


def find_streams(message: str) -> list[str]:
    """Return the names of the streams that a message mentions."""
    if "consumer remapping" in message:  # it names the consumer where other lines name the stream
        return []
    for text, pattern in _STREAMS:
        if text in message and (names := pattern.findall(message)):
            return names
    return []


def mask_secrets(text: str) -> str:
    """Return a piece of a log with anything masked that is, or is labelled as, a credential."""
    text = _URL_LOGIN.sub(lambda match: f"{match[1]}{MASK}" if match[1] else f"://{MASK}@", text)
    text = _RAW_INPUT.sub(_describe_raw_input, text)
    text = mask_spans(text, find_spans(text, is_log=True))
    if re.search(r" --?[A-Za-z]", text):  # it may quote a command
        text = mask_spans(
            text, (m.span() for s in set(find_in_line(text)) for m in re.finditer(re.escape(s), text))
        )
    return _CUT_CREDENTIAL.sub(MASK, redact(_NO_VARIABLE.sub(MASK, text)))


def _describe_raw_input(match: re.Match[str]) -> str:
    """Return the replacement for bytes that the server quotes: only their protocol, if it is evident."""
    kinds = (kind for sign, kind in _PROTOCOLS.items() if sign in match[0])
    return f"{match[1]}…{next(kinds, '')}"
