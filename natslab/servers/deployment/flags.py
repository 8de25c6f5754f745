"""Read a nats-server command line, and apply it to a configuration as the server does."""

from __future__ import annotations

from collections.abc import Sequence
from urllib.parse import unquote, urlsplit

from natslab._util.text import did_you_mean
from natslab.errors import LabError
from natslab.servers.config.syntax import Settings

CONFIG = "config"


def _table(**settings: str) -> dict[str, str]:
    """Return flag -> setting, given each setting's flags. `a__b` is the setting `b` of the block `a`."""
    return {flag: setting for setting, flags in settings.items() for flag in flags.split()}


_TEXT = _table(
    config="c config", server_name="n name server_name", host="a addr net", pid_file="P pid",
    client_advertise="client_advertise", ports_file_dir="ports_file_dir", log_file="l log",
    remote_syslog="r remote_syslog", store_dir="sd store_dir", authorization__user="user",
    authorization__password="pass", authorization__token="auth", cluster__routes="routes",
    cluster__listen="cluster cluster_listen", cluster__advertise="cluster_advertise",
    cluster__name="cluster_name", tls__cert_file="tlscert", tls__key_file="tlskey", tls__ca_file="tlscacert",
)  # fmt: skip
_NUMBERS = _table(
    port="p port", http="m http_port", https="ms https_port", prof_port="profile",
    log_size_limit="log_size_limit", max_traced_msg_len="max_traced_msg_len",
    cluster__connect_retries="connect_retries",
)  # fmt: skip
_SWITCHES = _table(
    jetstream="js jetstream", debug="D debug", trace="V trace", trace_verbose="VV", logtime="T logtime",
    logtime_utc="logtime_utc", syslog="s syslog", cluster__no_advertise="no_advertise", tls="tls",
    tls__verify="tlsverify",
)  # fmt: skip
_COMBINED = {"DV": ("debug", "trace"), "DVV": ("debug", "trace_verbose")}

Flags = dict[str, str | int | bool]


def parse_flags(arguments: Sequence[str]) -> Flags:
    """Return the settings that nats-server's `arguments` give, with the configuration file under CONFIG.

    Raises LabError for an unknown flag, a missing value or an invalid number. No error quotes a value, since
    it may be a password.
    """
    flags: Flags = {}
    remaining = iter(arguments)
    for position, argument in enumerate(remaining, 1):
        name, equals, value = argument.removeprefix("-").removeprefix("-").partition("=")
        if not argument.startswith("-"):
            raise LabError(
                f"nats-server expects a flag after its first {position - 1} flags, but there is a value.",
                "Check the command. A switch such as --jetstream takes no separate value.",
            )
        if name in _SWITCHES or name in _COMBINED:
            enabled = value.lower() not in ("0", "f", "false")
            flags |= dict.fromkeys(_COMBINED.get(name) or (_SWITCHES[name],), enabled)
        elif name in _TEXT or name in _NUMBERS:
            given = value if equals else next(remaining, None)
            if given is None or (name in _NUMBERS and not given.removeprefix("-").isdecimal()):
                kind = "number" if name in _NUMBERS else "value"
                raise LabError(f"The flag --{name} needs a {kind}.", "Add it to the command.")
            flags[_TEXT.get(name) or _NUMBERS[name]] = int(given[:18]) if name in _NUMBERS else given
        elif " " in name:
            raise LabError(
                f"The flag --{name.partition(' ')[0][:40]} and its value are one argument, which nats-server "
                "refuses.",
                "Write them as two items of the list, or join them with =.",
            )
        else:
            raise LabError(
                f"nats-server cannot be started with the flag --{name[:40]}.",
                did_you_mean(name, [*_TEXT, *_NUMBERS, *_SWITCHES])
                or "Remove it. Most settings can be given only in a configuration file.",
            )
    return flags


def apply_flags(settings: Settings, flags: Flags) -> None:
    """Override canonical `settings` in place with `flags`."""
    for path, value in flags.items():
        block, _, name = path.rpartition("__")
        if block and not isinstance(settings.get(block), dict):
            settings[block] = {}
        target = settings[block] if block else settings
        if path == "cluster__routes":
            target[name] = [url.strip() for url in str(value).split(",") if url.strip()]
        elif path == "cluster__listen":
            _set_cluster_address(target, str(value))
        elif path == "tls":
            if value:
                settings.setdefault("tls", {})
        elif path != CONFIG and not (value is True and isinstance(target.get(name), dict)):
            target[name] = value


def _set_cluster_address(cluster: Settings, url: str) -> None:
    """Set a cluster block's address and credentials from the URL of --cluster. Raises LabError."""
    try:
        parts = urlsplit(url)
        address = parts.netloc.rpartition("@")[2]
    except ValueError:
        address = ""
    if ":" not in address:
        raise LabError(
            "The value of --cluster is not a URL with a port.", "Use the form --cluster nats://0.0.0.0:6222"
        )
    for replaced in ("host", "port", "authorization"):
        cluster.pop(replaced, None)
    cluster["listen"] = address
    if parts.username:
        cluster["authorization"] = {
            "user": unquote(parts.username),
            "password": unquote(parts.password or ""),
        }
