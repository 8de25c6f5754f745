"""The keys that nats-server knows in each block of its configuration, with their alternative spellings."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True)
class Block:
    """The schema of a map in a configuration. Without `spellings`, its keys are case-sensitive names."""

    spellings: dict[str, str] = field(default_factory=dict)  # lower case -> the spelling that natslab uses
    children: dict[str, Block] = field(default_factory=dict)
    entries: Block | None = None  # the kind of every value, where the keys are names
    allows_variables: bool = False

    def spelling(self, key: str) -> str:
        """Return the standard spelling of `key`; an unknown key stays as it is."""
        if key.lower() in _CASE_SENSITIVE and not key.islower():
            return key
        return self.spellings.get(key.lower(), key)

    def child(self, key: str) -> Block:
        """Return the schema of the map, or of the maps in the list, under `key`.

        For an unknown key it is an empty Block.
        """
        return self.entries or self.children.get(self.spelling(key), _NAMES)

    def ignores_variable(self, key: str) -> bool:
        """Return whether the server ignores `key` in this block once it has been used as `$key`."""
        return self.allows_variables and key.lower() not in self.spellings


def _block(keys: str, *, allows_variables: bool = True, **children: Block) -> Block:
    """Build a Block from words like `user|username`, where the first spelling is the standard one."""
    groups = [word.split("|") for word in keys.split()]
    spellings = {name: name for name in children} | {name: group[0] for group in groups for name in group}
    return Block(spellings, children, allows_variables=allows_variables)


#: Unless these are in lower case, the server accepts and ignores them.
_CASE_SENSITIVE = ("system_account", "system")
_NAMES = Block()
_ADDRESS = "listen port host|net"
_LOGIN = "user|username password|pass"
_WRITES = "write_deadline write_timeout"

_TLS = _block(
    """cert_file key_file ca_file insecure verify verify_and_map verify_cert_and_check_known_urls timeout
    allow_insecure_cipher_suites cipher_suites curve_preferences connection_rate_limit pinned_certs cert_store
    cert_match_by cert_match ca_certs_match handshake_first|first|immediate cert_match_skip_invalid ocsp_peer
    certs|certificates min_version""",
    allows_variables=False,
)
_RULE = _block("allow deny")
_PERMISSIONS = _block(
    "publish|pub|import subscribe|sub|export allow_responses|publish_allow_responses",
    publish=_RULE,
    subscribe=_RULE,
    allow_responses=_block("max|max_msgs|max_messages|max_responses expires|expiration|ttl"),
)
_USER = _block(
    f"""{_LOGIN} nkey permissions|permission|authorization proxy_required
    allowed_connection_types|connection_types|clients""",
    permissions=_PERMISSIONS,
)
_AUTHORIZATION = _block(
    f"""{_LOGIN} token timeout default_permissions|default_permission|permissions auth_callout|auth_hook
    proxy_required""",
    users=_USER,
    default_permissions=_PERMISSIONS,
    auth_callout=_block("issuer account|acc auth_users|users xkey|key allowed_accounts"),
)
_SIMPLE_AUTHORIZATION = _block(f"{_LOGIN} token timeout")
_COMPRESSION = _block("mode rtt_thresholds|thresholds|rtts|rtt")
_MAPPINGS = Block(entries=_block("destination|dest weight cluster", allows_variables=False))
_ORIGIN = _block("account subject")
_MESSAGE_TRACE = _block("dest sampling")
_ACCOUNT = _block(
    "nkey mappings|maps msg_trace|trace_dest",
    users=_USER,
    default_permissions=_PERMISSIONS,
    mappings=_MAPPINGS,
    msg_trace=_MESSAGE_TRACE,
    imports=_block("prefix to share allow_trace", stream=_ORIGIN, service=_ORIGIN),
    exports=_block(
        """stream service response_type|response accounts latency account_token_position allow_trace
        response_threshold|threshold|response_max_time|response_time"""
    ),
    limits=_block(
        "max_connections|max_conn max_subscriptions|max_subs max_payload|max_pay max_leafnodes|max_leafs"
    ),
    jetstream=_block(
        """max_mem|max_memory|mem|memory max_file|max_store|max_disk|store|disk max_streams|streams
        max_consumers|consumers max_bytes_required|max_stream_bytes|max_bytes max_ack_pending cluster_traffic
        mem_max_stream_bytes|memory_max_stream_bytes disk_max_stream_bytes|store_max_stream_bytes"""
    ),
)
_JETSTREAM = _block(
    """strict store_dir|store|storedir sync_interval|sync max_mem|max_memory_store|max_mem_store
    max_file|max_file_store domain enabled|enable key|ek|encryption_key prev_key|prev_ek|prev_encryption_key
    cipher extension_hint unique_tag max_outstanding_catchup max_buffered_size max_buffered_msgs
    request_queue_limit info_queue_limit meta_compact meta_compact_size meta_compact_sync
    max_concurrent_io""",
    tpm=_block("keys_file encryption_password srk_password pcr cipher"),
    limits=_block(
        "max_ack_pending max_ha_assets max_request_batch duplicate_window",
        batch=_block("max_inflight_per_stream max_inflight_total max_msgs timeout"),
    ),
)
_CLUSTER = _block(
    f"""name {_ADDRESS} routes advertise|cluster_advertise no_advertise connect_retries connect_backoff
    pool_size accounts ping_interval ping_max {_WRITES}""",
    authorization=_AUTHORIZATION,
    tls=_TLS,
    permissions=_PERMISSIONS,
    compression=_COMPRESSION,
)
_GATEWAY = _block(
    f"""name {_ADDRESS} advertise connect_retries connect_backoff reject_unknown|reject_unknown_cluster
    {_WRITES}""",
    authorization=_AUTHORIZATION,
    tls=_TLS,
    gateways=_block("name url urls", tls=_TLS),
)
_LEAFNODES = _block(
    f"""{_ADDRESS} reconnect|reconnect_delay|reconnect_interval dial_timeout advertise|leafnode_advertise
    no_advertise min_version|minimum_version isolate_leafnode_interest|isolate {_WRITES}""",
    authorization=_block(
        f"{_LOGIN} nkey timeout account proxy_required", users=_block(f"{_LOGIN} account proxy_required")
    ),
    tls=_TLS,
    compression=_COMPRESSION,
    remotes=_block(
        """no_randomize|dont_randomize urls|url account|local credentials|creds seed|nkey hub
        deny_imports|deny_import deny_exports|deny_export ws_no_masking|websocket_no_masking
        ws_compression|ws_compress|websocket_compress|websocket_compression request_isolation
        jetstream_cluster_migrate|js_cluster_migrate isolate_leafnode_interest|isolate first_info_timeout
        dial_timeout disabled ignore_discovered_servers""",
        tls=_TLS,
        compression=_COMPRESSION,
        proxy=_block("url username password timeout"),
    ),
)
_WEBSOCKET = _block(
    f"""{_ADDRESS} advertise no_tls same_origin handshake_timeout compression|compress
    allowed_origins|allowed_origin|allow_origins|allow_origin|origins|origin authorization|authentication
    jwt_cookie user_cookie pass_cookie token_cookie no_auth_user headers ping_interval""",
    authorization=_SIMPLE_AUTHORIZATION,
    tls=_TLS,
)
_MQTT = _block(
    f"""{_ADDRESS} authorization|authentication no_auth_user ack_wait|ackwait js_api_timeout|api_timeout
    max_ack_pending|max_pending|max_inflight js_domain stream_replicas consumer_replicas
    consumer_memory_storage consumer_inactive_threshold|consumer_auto_cleanup reject_qos2_publish
    downgrade_qos2_subscribe""",
    authorization=_SIMPLE_AUTHORIZATION,
    tls=_TLS,
)

#: The top level of a configuration.
TOP = _block(
    f"""{_ADDRESS} client_advertise server_name debug trace trace_verbose trace_headers logtime logtime_utc
    mappings|maps no_sublist_cache|disable_sublist_cache default_sentinel http|http_port|monitor_port
    https|https_port http_base_path leafnodes|leaf websocket|ws store_dir|storedir log_file|logfile
    log_size_limit|logfile_size_limit log_max_num|logfile_max_num syslog remote_syslog pid_file|pidfile
    ports_file_dir prof_port prof_block_rate max_control_line max_payload max_pending proxy_protocol
    max_connections|max_conn max_traced_msg_len max_subscriptions|max_subs ping_interval ping_max
    max_subscription_tokens|max_sub_tokens ocsp ocsp_cache allow_non_tls {_WRITES} lame_duck_duration
    lame_duck_grace_period operator|operators|root|roots|root_operator|root_operators
    resolver|account_resolver|accounts_resolver resolver_preload resolver_pinned_accounts no_auth_user
    system_account|system no_system_account|no_system|no_sys_acc no_header_support trusted_keys|trusted
    connect_error_reports reconnect_error_reports server_tags server_metadata feature_flags default_js_domain
    no_fast_producer_stall max_closed_clients""",
    accounts=Block(entries=_ACCOUNT, allows_variables=True),
    authorization=_AUTHORIZATION,
    mappings=_MAPPINGS,
    jetstream=_JETSTREAM,
    cluster=_CLUSTER,
    gateway=_GATEWAY,
    leafnodes=_LEAFNODES,
    websocket=_WEBSOCKET,
    mqtt=_MQTT,
    tls=_TLS,
    resolver_tls=_TLS,
    proxies=_block("", trusted=_block("key|public_key")),
)


def canonicalize(value: Any, block: Block = TOP) -> Any:
    """Return a copy of the settings with every known key in its standard spelling.

    Two spellings of one block are merged, as in the server. Of two spellings of one value, the last wins.
    """
    if isinstance(value, list):
        return [canonicalize(item, block) for item in value]
    if not isinstance(value, dict):
        return value
    result: dict[str, Any] = {}
    for key, item in value.items():
        name, item = block.spelling(key), canonicalize(item, block.child(key))
        both_maps = isinstance(item, dict) and isinstance(result.get(name), dict)
        result[name] = result[name] | item if both_maps else item
    return result


def find_ambiguities(value: Any, block: Block = TOP) -> Iterator[str]:
    """Yield a warning for each key whose spelling makes the server ignore it, or choose a value at random."""
    if isinstance(value, list):
        for item in value:
            yield from find_ambiguities(item, block)
    elif isinstance(value, dict):
        seen: dict[str, str] = {}
        for key, item in value.items():
            first = seen.setdefault(block.spelling(key), key)
            if value[first] is not item and value[first] != item and not isinstance(item, dict):
                yield (
                    f"{first} and {key} are the same setting but have different values, so nats-server "
                    "picks one at random."
                )
            if block is TOP and key.lower() in _CASE_SENSITIVE and not key.islower():
                yield f"nats-server ignores {key} because it must be written in lower case."
            yield from find_ambiguities(item, block.child(key))


def all_spellings(block: Block = TOP) -> set[str]:
    """Return every key that is known in `block` or below it."""
    below = [*block.children.values(), *([block.entries] if block.entries else [])]
    return set(block.spellings).union(*map(all_spellings, below))
