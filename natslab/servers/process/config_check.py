"""nats-server's own errors and warnings about a configuration, from `-t` and from its log."""

from __future__ import annotations

import re
import subprocess
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from natslab._util import redaction
from natslab._util.files import write_atomic
from natslab.auth import claims, keys
from natslab.servers.config import syntax
from natslab.servers.config.syntax import Settings

#: `-t` prints warnings and errors alike, and fails for both. A server starts in spite of these.
_WARNING = re.compile(r"invalid use of field|will reset to|proxy configuration will|has no values")
#: A log has warnings about much else, such as the elections after a restart.
_LOGGED_WARNING = re.compile(
    "Maximum payloads over|default_js_domain|Default Domain|Block profiling|TLS certificate chain|OCSP"
    "|Authorization callout|Preloaded account|allowed origin|Error decrypting|(?i:feature flag)"
)
#: nats-server quotes a URL or a seed that it cannot parse, and such a value is too malformed to be redacted.
_QUOTED_SECRET = re.compile(r'(?<= url) \[".*"\]|(?<= seed): ".*"')
#: Keys besides `tls` that make `-t` read keys and certificates, or create folders.
_TOUCH_FILES = ("resolver", "resolver_tls", "operator", "ocsp_cache")


@dataclass
class CheckResult:
    """The errors and warnings of `nats-server -t`, each beginning with `line N: ` where it names one."""

    errors: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


def check_file(program: Path, path: Path) -> CheckResult:
    """Run `nats-server -t` on a file and return its errors and warnings. Blocks for about 10 ms.

    Secrets in them are redacted, and the file's path becomes "line N".
    """
    process = subprocess.run(
        [program, "-t", "-c", path], capture_output=True, encoding="utf-8", errors="replace"
    )
    result = CheckResult()
    if process.returncode:
        output = re.sub(re.escape(str(path)) + r":(\d+)(?::\d+)?", r"line \1", process.stderr)
        for line in filter(None, output.removeprefix("nats-server: ").splitlines()):
            (result.warnings if is_warning(line) else result.errors).append(
                redaction.redact(_QUOTED_SECRET.sub("", line))
            )
    return result


def check_settings(program: Path, settings: Settings) -> CheckResult:
    """Return the `nats-server -t` result for canonical settings, without touching the files they name.

    The settings may be meant for another machine. They are written to a temporary file, so errors name the
    key instead of a line.
    """
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "nats-server.conf")
        text = syntax.dumps(_replace_files(settings) or {"debug": False})  # an empty file gets a warning
        write_atomic(path, text)
        result = check_file(program, path)
    lines = text.split("\n")
    return CheckResult([_with_key(error, lines) for error in result.errors], result.warnings)


def is_warning(line: str) -> bool:
    """Return whether a line that nats-server prints about a configuration is only a warning."""
    return bool(_WARNING.search(line))


def logged_warnings(lines: Iterable[str]) -> list[str]:
    """Return those lines of a log that are about the configuration."""
    return [line.strip() for line in lines if _LOGGED_WARNING.search(line)]


def without_line(message: str) -> str:
    """Return a message without its leading "line N: " and its final period.

    Line numbers mean nothing to a user who did not write the file.
    """
    return re.sub(r"^line \d+: ", "", message).rstrip(".")


def as_notes(warnings: Iterable[str]) -> list[str]:
    """Return the server's distinct warnings as sentences, sorted because it prints them in random order."""
    hint = (
        " A bare number means seconds, and an unquoted 2m means two million. For two minutes, write "
        '"2m" in quotation marks.'
    )
    return [
        f"nats-server warns: {warning}.{hint if 'converted to a duration' in warning else ''}"
        for warning in sorted(set(map(without_line, warnings)))
    ]


def _with_key(error: str, lines: list[str]) -> str:
    """Return an error without its line number, and with " (at KEY)" for that one of `lines` appended.

    The key is left out if the error names it already. The value is never quoted: it may be a password.
    """
    number = re.match(r"line (\d+): ", error)
    key = number and re.match(r"\s*(\w+):", lines[int(number[1]) - 1])
    return without_line(error) + (f" (at {key[1]})" if key and key[1] not in error else "")


def _replace_files(settings: Settings) -> Settings:
    """Return a copy of the settings that names no files, but still has TLS and an operator where they do.

    From nats-server 2.15.3, `-t` also checks how settings depend on each other: a WebSocket listener needs
    TLS, and a `jwt_cookie` needs an operator. So these get placeholders instead of being left out.
    """
    replaced: Settings = _without_files(settings)
    if "operator" not in settings:
        return replaced
    seed = keys.generate_seed("operator")
    operator = claims.sign(claims.new_operator("placeholder", keys.public_key(seed)), seed)
    system_account = keys.public_key(keys.generate_seed("account"))  # the real operator's JWT may name one
    return {"system_account": system_account, **replaced, "operator": operator, "resolver": "MEMORY"}


def _without_files(value: Any) -> Any:
    """Return a copy of the settings with empty `tls` blocks, and without the keys in _TOUCH_FILES."""
    if isinstance(value, list):
        return list(map(_without_files, value))
    if not isinstance(value, dict):
        return value
    kept = {
        name: item if name in ("accounts", "mappings") else _without_files(item)  # their keys are names
        for name, item in value.items()
        if name != "tls" and name not in _TOUCH_FILES
    }
    return kept | {"tls": {}} if isinstance(value.get("tls"), dict) else kept
