"""Remove from a server's settings whatever would reach outside the lab, and report each change."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from natslab._util.text import join_names
from natslab.operations.deployment.importing.definition import Report, as_map, is_enabled, maps_in
from natslab.servers.config.syntax import Settings

_MOVED = "moved to a free port on 127.0.0.1"
_IN_FOLDER = "moved into the lab's folder"
_ADDRESS = ("listen", "port", "host")
_UNUSED = (
    "client_advertise pid_file ports_file_dir prof_port syslog remote_syslog log_size_limit log_max_num "
    "logtime logtime_utc ocsp ocsp_cache resolver resolver_tls resolver_preload resolver_pinned_accounts "
    "default_sentinel proxy_protocol proxies no_header_support no_system_account"
).split()
#: The TLS settings that do not depend on the user's certificates.
_KEPT_TLS = ("verify", "verify_and_map", "timeout", "min_version", "handshake_first")
#: The lab's proxy reads each link, so it must be a single, plain connection.
_TRANSPORT = "tls compression pool_size accounts proxy ws_compression ws_no_masking".split()
_PLAIN_LINK = "removed, so that views can read the link"


def describe_missing_certificates(settings: Settings, exists: Callable[[str], bool]) -> list[str]:
    """Return a sentence that names the TLS files for which `exists` is false; none if all exist."""
    blocks = [
        settings,
        *(as_map(settings.get(name)) for name in ("cluster", "gateway", "leafnodes", "websocket", "mqtt")),
    ]
    blocks += maps_in(as_map(settings.get("leafnodes")).get("remotes"))
    files = [
        str(tls[key])
        for block in blocks
        for tls in (as_map(block.get("tls")), *maps_in(as_map(block.get("tls")).get("certs")))
        for key in ("cert_file", "key_file", "ca_file")
        if key in tls
    ]
    missing = [file[:200] for file in dict.fromkeys(files) if "\0" in file or not exists(file)]
    if not missing:
        return []
    return [
        f"These TLS files were not found: {join_names(missing)}. The lab does not need them, but nats-server "
        "will not start without them when you deploy it."
    ]


class Isolation:
    """Changes the canonical `settings` of the server `name` in place, and adds each change to `report`."""

    def __init__(self, name: str, settings: Settings, report: Report) -> None:
        self._name, self._settings, self._report = name, settings, report

    def apply(self) -> None:
        """Remove all addresses, paths and certificates. The lab adds its own when it starts the server."""
        settings = self._settings
        self._drop_address("", settings)
        for name in ("http", "https"):
            if settings.pop(name, None):
                settings["http"] = True
                self._add(name, _MOVED if name == "http" else f"{_MOVED}, as plain HTTP")
        self._drop("", settings, _UNUSED, "removed")
        settings.pop("log_file", None)
        self._add("log_file", f"{_IN_FOLDER}, with times in UTC and a size limit")
        self._fit_jetstream()
        self._fit_tls("", settings)
        for name in ("websocket", "mqtt"):
            if name in settings:
                self._fit_client_listener(name)
        for name in ("cluster", "gateway", "leafnodes"):
            if name in settings:
                self._fit_links(name)

    def _add(self, setting: str, effect: str) -> None:
        self._report.add(self._name, setting, effect)

    def _drop(self, prefix: str, block: Settings, keys: Iterable[str], effect: str) -> None:
        """Remove these keys from a block, and report those that it had, as `prefix` + key."""
        for key in keys:
            if block.pop(key, None) is not None:
                self._add(prefix + key, effect)

    def _drop_address(self, prefix: str, block: Settings) -> bool:
        """Remove a listener's address, and return whether it listens. The client listener always does."""
        listens = any([block.pop(key, None) and key != "host" for key in _ADDRESS]) or not prefix  # noqa: C419
        if listens:
            self._add(f"{prefix}listen", _MOVED)
        self._drop(prefix, block, ["advertise"], "removed")
        return listens

    def _fit_jetstream(self) -> None:
        """Leave `jetstream` as a map without paths if it is enabled, and remove it otherwise."""
        given = self._settings.pop("jetstream", None)
        self._settings.pop("store_dir", None)
        if is_enabled(given):
            block = self._settings["jetstream"] = as_map(given)
            block.pop("store_dir", None)
            self._add("jetstream.store_dir", _IN_FOLDER)
            self._drop("jetstream.", block, ["tpm"], "removed")

    def _fit_tls(self, prefix: str, block: Settings) -> None:
        """Reduce a block's `tls` to the settings that work with the lab's certificates."""
        if "tls" in block:
            tls = as_map(block["tls"])
            block["tls"] = {key: tls.pop(key) for key in _KEPT_TLS if key in tls}
            self._add(f"{prefix}tls", "uses the lab's certificates and CA")
            self._drop(f"{prefix}tls.", tls, [key for key in tls if not key.endswith("_file")], "removed")

    def _fit_client_listener(self, name: str) -> None:
        """Fit the `websocket` or `mqtt` block, or remove it if it has no port and so no effect."""
        block = self._settings[name] = as_map(self._settings[name])
        if not self._drop_address(f"{name}.", block):
            del self._settings[name]
            return
        self._fit_tls(f"{name}.", block)
        effect = "removed: clients log in as users of the server"
        self._drop(f"{name}.", block, ["no_auth_user", "jwt_cookie"], effect)
        self._drop(
            f"{name}.authorization.",
            as_map(block.get("authorization")),
            ["user", "password", "token"],
            effect,
        )

    def _fit_links(self, name: str) -> None:
        """Remove addresses and transport settings from the `cluster`, `gateway` or `leafnodes` block."""
        block = self._settings[name] = as_map(self._settings[name])
        self._drop_address(f"{name}.", block)
        for prefix, part in _link_blocks(name, block):
            self._drop(prefix, part, _TRANSPORT, _PLAIN_LINK)
        if name != "leafnodes":
            self._drop(f"{name}.", block, ["authorization"], "replaced by the lab's credentials")
            self._drop(
                f"{name}.",
                block,
                ["routes", "gateways"],
                "lead to all other members, through the lab's links",
            )


def _link_blocks(name: str, block: Settings) -> Iterator[tuple[str, Settings]]:
    """Yield (dotted prefix, map) for a link block and each of its remotes."""
    yield f"{name}.", block
    for remote in maps_in(block.get("remotes")):
        yield f"{name}.remotes.", remote
