"""`nats account info`: the account of the current connection."""

from __future__ import annotations

from typing import Any

import nats.errors

from natslab._util.escaping import one_line
from natslab._util.files import load_json
from natslab._util.text import format_size
from natslab.clients import nats_py
from natslab.commands.common.context import Context
from natslab.commands.common.protocol_lines import request_lines
from natslab.commands.common.registry import NATS
from natslab.commands.jetstream.info import Facts
from natslab.operations.survey.user_info import USER_INFO, request_user_info

ACCOUNT = NATS.group("account", "a", help="Inspect, back up and restore the current account.")


@ACCOUNT.verb(
    "info",
    "nfo",
    example="%nats account info",
    records="",
    why="Sends two requests: $SYS.REQ.USER.INFO for the current user and account, and $JS.API.INFO for "
    "the account's JetStream usage.",
    wire=lambda _: [*request_lines("$SYS.REQ.USER.INFO"), *request_lines("$JS.API.INFO")],
)
async def info(context: Context) -> Facts:
    """Show the current account, the user's permissions and the account's JetStream usage."""
    async with context.client() as client:
        server_info = nats_py.server_info(client)
        reply = await request_user_info(
            lambda: _request_json(context, client, USER_INFO), server_info.get("server_id", "")
        )
        user = context.account_names.translate_reply(reply).get("data") or {}
        prefix = (context.js_api_prefix or "").rstrip(".")
        domain = context.js_domain or context.domain
        api = prefix or (f"$JS.{domain}.API" if domain else "$JS.API")
        js = await _request_json(context, client, f"{api}.INFO")
    fields: dict[str, Any] = {
        "user": user.get("user", ""),
        "account": user.get("account", ""),
        "permissions": user.get("permissions") or {},
        "server": server_info.get("server_name", ""),
        "max_payload": server_info.get("max_payload", 0),
        "client_id": server_info.get("client_id", 0),
    }
    sections: dict[str, list[tuple[str, str]]] = {
        "Connection": [
            ("User", str(fields["user"])),
            ("Account", str(fields["account"])),
            ("Expires", "never" if not user.get("expires") else f"in {user['expires'] / 1e9:.0f} s"),
            ("Headers supported", "yes" if server_info.get("headers") else "no"),
            ("Maximum payload", format_size(fields["max_payload"])),
            ("Connected server", str(fields["server"])),
        ]
    }
    pairs = []
    for operation in ("publish", "subscribe"):
        for rule in ("allow", "deny"):
            subjects = (fields["permissions"].get(operation) or {}).get(rule) or []
            if subjects:
                pairs.append((f"{operation.capitalize()} {rule}", ", ".join(map(one_line, sorted(subjects)))))
    if pairs:
        sections["Permissions"] = pairs
    if js and "error" not in js:
        limits = js.get("limits") or {}
        sections["JetStream"] = [
            (
                "Memory",
                f"{format_size(js.get('memory', 0))} of {_format_size_limit(limits.get('max_memory', -1))}",
            ),
            (
                "Storage",
                f"{format_size(js.get('storage', 0))} of {_format_size_limit(limits.get('max_storage', -1))}",
            ),
            ("Streams", f"{js.get('streams', 0)} of {_format_count_limit(limits.get('max_streams', -1))}"),
            (
                "Consumers",
                f"{js.get('consumers', 0)} of {_format_count_limit(limits.get('max_consumers', -1))}",
            ),
        ]
        fields["jetstream"] = js
    else:
        reason = (
            (js.get("error") or {}).get("description", "it is not there")
            if js
            else "the JetStream API has no responders"
        )
        sections["JetStream"] = [("Available", f"no: {reason}")]
    return Facts(sections, fields)


async def _request_json(context: Context, client: Any, subject: str) -> dict[str, Any]:
    """Send an empty request to `subject` and return the reply's JSON object, recording both for --trace.

    Returns {} if there are no responders or the reply is not a JSON object.
    """
    if context.tracing:
        context.trace.append(f">>> {subject}: (nothing)")
    try:
        reply = await client.request(subject, b"", timeout=context.timeout)
    except nats.errors.NoRespondersError:
        return {}
    if context.tracing:
        context.trace.append(f"<<< {reply.data.decode('utf-8', 'replace')[:2000]}")
    try:
        content = load_json(reply.data)
    except ValueError:
        return {}
    return content if isinstance(content, dict) else {}


def _format_size_limit(number: int) -> str:
    """Return a limit in bytes as a size with its unit, or "unlimited" if it is negative."""
    return "unlimited" if number < 0 else format_size(number)


def _format_count_limit(number: int) -> str:
    """Return a limit as a number such as "1,000", or "unlimited" if it is negative."""
    return "unlimited" if number < 0 else f"{number:,}"
