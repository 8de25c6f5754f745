"""Read a nats-server command line, and apply it to a configuration as the server does."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from urllib.parse import unquote, urlsplit

from natslab._util.text import did_you_mean
from natslab.errors import LabError
from natslab.operations.deployment.importing.definition import as_map
from natslab.operations.deployment.importing.reading import WOULD_NOT_START, parse_go_integer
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
    jetstream="js jetstream", debug="D debug", trace="V trace", logtime="T logtime",
    logtime_utc="logtime_utc", syslog="s syslog", cluster__no_advertise="no_advertise", tls="tls",
    tls__verify="tlsverify",
)  # fmt: skip
#: These override the single switches, and each other in this order, wherever they are in the command.
_COMBINED = {
    "DV": ("debug", "trace"),
    "DVV": ("debug", "trace", "trace_verbose"),
    "VV": ("trace", "trace_verbose"),
}
_BOOLEANS = dict.fromkeys(("1", "t", "T", "true", "True", "TRUE"), True)
_BOOLEANS |= dict.fromkeys(("0", "f", "F", "false", "False", "FALSE"), False)
_KNOWN = (*_TEXT, *_NUMBERS, *_SWITCHES, *_COMBINED)
_SECRET_FLAG = re.compile(r"-+(?:pass|auth)")

Flags = dict[str, str | int | bool]


def parse_flags(arguments: Sequence[str]) -> Flags:
    """Return the settings that nats-server's `arguments` give, with the configuration file under CONFIG.

    Raises LabError for an unknown flag, a missing value or an invalid value. No error quotes a value, since
    it may be a password.
    """
    flags: Flags = {}
    remaining = enumerate(arguments, 1)
    for position, argument in remaining:
        name, equals, value = argument.removeprefix("-").removeprefix("-").partition("=")
        if argument == "--" and position == len(arguments):
            break
        if not argument.startswith("-") or not name:
            raise LabError(
                f"nats-server expects a flag as its argument {position}, but there is a value.",
                "Check the command. A switch such as --jetstream takes no separate value.",
            )
        if name in _SWITCHES or name in _COMBINED:
            if equals and value not in _BOOLEANS:
                raise LabError(
                    f"nats-server refuses the value of the switch --{name}.",
                    f"Write --{name}=true or --{name}=false.",
                )
            flags[_SWITCHES.get(name, name)] = _BOOLEANS[value] if equals else True
        elif name in _TEXT or name in _NUMBERS:
            text = value if equals else next(remaining, (0, None))[1]
            given = parse_go_integer(text or "") if name in _NUMBERS else text
            if given is None:
                kind = "number" if name in _NUMBERS else "value"
                raise LabError(f"The flag --{name} needs a {kind}.", "Add it to the command.")
            flags[_TEXT.get(name) or _NUMBERS[name]] = given
        else:
            raise _unknown_flag_error(name, arguments[:position])
    for name, settings in _COMBINED.items():
        if name in flags:
            flags |= dict.fromkeys(settings, flags.pop(name))
    return flags


def _unknown_flag_error(name: str, arguments: Sequence[str]) -> LabError:
    """Return the error for the last of `arguments`, without its `name` if that may be part of a password."""
    if (first := name.partition(" ")[0]) in _KNOWN:
        return LabError(
            f"The flag --{first} and its value are one argument, which nats-server refuses.",
            "Write them as two items of the list, or join them with =.",
        )
    is_safe = re.fullmatch(r"[A-Za-z_-]{1,40}", name) and not any(map(_SECRET_FLAG.match, arguments[-3:]))
    flag = f"--{name}" if is_safe else f"that is its argument {len(arguments)}"
    return LabError(
        f"nats-server cannot be started with the flag {flag}.",
        did_you_mean(name[:40], _KNOWN)
        or "Remove it. Most settings can be given only in a configuration file.",
    )


def apply_flags(settings: Settings, flags: Flags) -> list[str]:
    """Override canonical `settings` in place with `flags`, and return warnings. Raises LabError."""
    blocks: dict[str, Flags] = {"": {}, "tls": {}, "authorization": {}, "cluster": {}}
    for path, value in flags.items():
        block, _, name = path.rpartition("__")
        blocks[block][name] = value
    warnings = [
        *_apply_tls(settings, blocks["tls"], flags.get("tls")),
        *_apply_login(settings, blocks["authorization"]),
        *_apply_cluster(settings, blocks["cluster"]),
    ]
    if flags.get("store_dir") and "store_dir" in settings:
        warnings.append(f"{WOULD_NOT_START} store_dir is both a flag and a setting.")
    for name, value in blocks[""].items():
        if name == "jetstream" and value and isinstance(settings.get(name), dict):
            settings[name].pop("enabled", None)
        elif name not in (CONFIG, "tls"):
            settings[name] = value
    return warnings


def _apply_tls(settings: Settings, flags: Flags, switch: object) -> Iterator[str]:
    """Apply the TLS flags, which replace the whole block, and yield warnings. `switch` is --tls, or None."""
    if switch is False:
        settings.pop("tls", None)
    elif switch or flags:
        old = as_map(settings.get("tls"))
        kept: Settings = {
            key: old[key] for key in ("timeout", "handshake_first", "pinned_certs") if key in old
        }
        if flags.get("verify") and old.get("verify_and_map"):
            kept["verify_and_map"] = True
        settings["tls"] = kept | flags
        if not (flags.get("cert_file") and flags.get("key_file")):
            yield f"{WOULD_NOT_START} any TLS flag needs both --tlscert and --tlskey."


def _apply_login(settings: Settings, flags: Flags) -> Iterator[str]:
    """Apply --user, --pass and --auth, and yield warnings. A token or a list of users beats --user."""
    if not flags:
        return
    login = as_map(settings.get("authorization"))
    if login.get("users"):
        if flags.keys() - {"token"}:
            yield "nats-server ignores --user and --pass, because its configuration has a list of users."
        if flags.get("token"):
            yield "The token of --auth does not work in the lab. Log in as one of the users."
        return
    login = settings["authorization"] = {key: value for key, value in (login | flags).items() if value != ""}
    if "token" in login and "user" in login:
        del login["user"]
        yield "nats-server ignores its user and password, because it also has a token."
    elif "password" in login and "user" not in login:
        yield "nats-server ignores its password, because it has no --user."
    if "user" not in login:
        login.pop("password", None)


def _apply_cluster(settings: Settings, flags: Flags) -> Iterator[str]:
    """Apply the flags of the cluster block, and yield warnings. Raises LabError."""
    if not flags:
        return
    cluster = settings["cluster"] = as_map(settings.get("cluster")) | flags
    if "routes" in flags:
        urls = dict.fromkeys(map(str.strip, str(flags["routes"]).split(",")))
        cluster["routes"] = list(filter(None, urls))
    if "listen" in flags:
        for replaced in ("listen", "host", "port", "authorization"):
            cluster.pop(replaced, None)
        if flags["listen"]:
            yield from _set_cluster_address(cluster, str(flags["listen"]))
    if flags.get("routes") and not cluster.keys() & {"listen", "host", "port"}:
        del cluster["routes"]
        yield f"{WOULD_NOT_START} --routes needs --cluster, or a cluster block with a port."


def _set_cluster_address(cluster: Settings, url: str) -> Iterator[str]:
    """Set a cluster block's address and credentials from --cluster, and yield warnings. Raises LabError."""
    try:
        parts = urlsplit(url)
        # An @ after the host means that a / or # in the password has ended it early.
        address = "" if "@" in parts.path + parts.query + parts.fragment else parts.netloc.rpartition("@")[2]
    except ValueError:
        address = ""
    if not re.fullmatch(r".*:(?:-1|[0-9]{1,5})", address):
        raise LabError(
            "The value of --cluster is not a URL with a port.", "Use the form --cluster nats://0.0.0.0:6222"
        )
    cluster["listen"] = address
    if parts.username:
        cluster["authorization"] = {
            "user": unquote(parts.username),
            "password": unquote(parts.password or ""),
        }
        if parts.password is None:
            yield f"{WOULD_NOT_START} the URL of --cluster has a user but no password."
