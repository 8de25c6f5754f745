"""Replace the names in a backup with keyed hashes. Hashes and key files are those of the nats CLI."""

from __future__ import annotations

import base64
import hmac
import json
import re
import secrets
from collections.abc import Callable
from pathlib import Path
from typing import Any

from natslab._util.files import explaining_read_errors, read_json
from natslab.commands.backup.archive import Entry, to_bytes
from natslab.errors import CommandError

_KEY_FILE_VERSION = 1
_SECRET_SIZE = 32
_MIN_HASH_LENGTH = 16  # a longer name keeps its length
_BUCKET_STREAM = re.compile(r"(KV_|OBJ_)(.+)")
_KEPT_TOKENS = ("*", ">", "$KV", "$O")
_DROPPED_FIELDS = ("description", "metadata", "placement")
#: The server or a bucket's clients interpret these headers' values.
_KEPT_HEADERS = (
    "kv-operation", "nats-marker-reason", "nats-ttl", "nats-rollup", "nats-incr", "nats-schedule",
    "nats-schedule-ttl", "nats-schedule-time-zone", "nats-expected-last-subject-sequence",
)  # fmt: skip
_SUBJECT_HEADERS = (
    "nats-expected-last-subject-sequence-subject", "nats-schedule-target", "nats-schedule-source",
)  # fmt: skip

#: For each field of a JSON object, the function that rewrites its text, or the rules for its own fields.
_Rules = dict[str, "Callable[[str], str] | _Rules"]


class Obfuscator:
    """Hashes names under one secret, by default a new one. `originals` maps each hash back to its name."""

    def __init__(self, secret: bytes = b"") -> None:
        self._secret = secret or secrets.token_bytes(_SECRET_SIZE)
        self._hashes = {"": ""}
        self.originals: dict[str, str] = {}

    @classmethod
    def load(cls, path: Path) -> Obfuscator:
        """Return the obfuscator that wrote a key file. Raises CommandError if the file is not intact."""
        hint = "Specify the .keys.json file that `backup edit --obfuscate` wrote beside its target."
        try:
            with explaining_read_errors(path, hint):
                content = read_json(path)
            secret, originals = base64.b64decode(content["secret"], validate=True), content["map"]
            obfuscator = cls(secret)
            if (content["version"], len(secret)) == (_KEY_FILE_VERSION, _SECRET_SIZE) and all(
                obfuscator._hash(name) == hashed for hashed, name in originals.items()
            ):
                return obfuscator
        except (ValueError, LookupError, TypeError, AttributeError):
            pass
        raise CommandError(f"{path} is not a key file, or it is damaged.", hint)

    def format_key_file(self) -> str:
        """Return the JSON of the key file, with the secret and all names hashed so far."""
        secret = base64.b64encode(self._secret).decode()
        content = {"version": _KEY_FILE_VERSION, "secret": secret, "map": self.originals}
        return json.dumps(content, indent=2, sort_keys=True) + "\n"

    def reveal(self, value: str) -> str:
        """Return the original of a hashed name, subject or header value. Unknown tokens stay as they are."""

        def reveal_token(token: str) -> str:
            prefix, hashed = _split_bucket_prefix(token)
            return prefix + self.originals.get(hashed, hashed)

        return ".".join(map(reveal_token, value.split(".")))

    def hide_stream(self, config: dict[str, Any]) -> dict[str, Any]:
        """Return a stream's configuration with hashed names, and without its descriptive fields."""
        subject = self._hash_subject
        transform: _Rules = {"src": subject, "dest": self._hash_destination}
        origin: _Rules = {
            "name": self._hash_stream_name,
            "filter_subject": subject,
            "subject_transforms": transform,
            "external": {"api": subject, "deliver": subject},
            "consumer": {"name": self._hash, "deliver_subject": subject},
        }
        rules: _Rules = {"name": self._hash_stream_name, "subjects": subject, "mirror": origin}
        rules |= {"sources": origin, "subject_transform": transform, "republish": transform}
        return _rewrite_object(config, rules)

    def hide_consumer(self, name: str, consumer: dict[str, Any]) -> tuple[str, dict[str, Any]]:
        """Return a consumer's hashed name, and its archive entry with hashed names in the configuration."""
        rules: _Rules = {}
        rules |= dict.fromkeys(("name", "durable_name", "deliver_group", "priority_groups"), self._hash)
        rules |= dict.fromkeys(("filter_subject", "filter_subjects", "deliver_subject"), self._hash_subject)
        return self._hash(name), _rewrite_object(consumer, {"config": rules})

    def hide_message(self, message: Entry, *, keep_payload: bool) -> Entry:
        """Return the message with a hashed subject and header values, and a payload of "0" characters."""
        headers = sorted(message.parse_headers(), key=lambda header: header[0])
        lines = "".join(f"{name}: {self._hash_header(name, value)}\r\n" for name, value in headers)
        return message._replace(
            name=self._hash_subject(message.name),
            header_block=to_bytes(f"NATS/1.0\r\n{lines}\r\n") if lines else b"",
            payload=message.payload if keep_payload else b"0" * len(message.payload),
        )

    def _hash(self, name: str) -> str:
        if name not in self._hashes:
            data = to_bytes(name)
            length = max(_MIN_HASH_LENGTH, len(data))
            blocks = [hmac.digest(self._secret, data, "sha256")]
            while len(blocks) * 256 < length * 5:  # a character holds five bits
                counter = len(blocks).to_bytes(4, "big")
                blocks.append(hmac.digest(self._secret, blocks[-1] + data + counter, "sha256"))
            hashed = base64.b32hexencode(b"".join(blocks)).decode().lower()[:length]
            self._hashes[name], self.originals[hashed] = hashed, name
        return self._hashes[name]

    def _hash_subject(self, subject: str) -> str:
        return ".".join(token if token in _KEPT_TOKENS else self._hash(token) for token in subject.split("."))

    def _hash_destination(self, subject: str) -> str:
        """Hash a transform's destination, except for its functions, such as {{wildcard(1)}}."""
        return ".".join(
            token if token.startswith("{{") and token.endswith("}}") else self._hash_subject(token)
            for token in subject.split(".")
        )

    def _hash_stream_name(self, name: str) -> str:
        prefix, rest = _split_bucket_prefix(name)
        return prefix + self._hash(rest)

    def _hash_header(self, name: str, value: str) -> str:
        if name.lower() in _KEPT_HEADERS:
            return value
        return self._hash_subject(value) if name.lower() in _SUBJECT_HEADERS else self._hash(value)


def _split_bucket_prefix(name: str) -> tuple[str, str]:
    """Return ("KV_" or "OBJ_", the bucket) for a bucket's stream, and ("", name) for any other name."""
    match = _BUCKET_STREAM.fullmatch(name)
    return (match[1], match[2]) if match else ("", name)


def _rewrite_object(content: dict[str, Any], rules: _Rules) -> dict[str, Any]:
    """Return a copy of a JSON object with the rules applied, and without `_DROPPED_FIELDS`."""

    def rewrite(value: Any, rule: Callable[[str], str] | _Rules) -> Any:
        if isinstance(value, list):
            return [rewrite(item, rule) for item in value]
        if isinstance(rule, dict):
            return _rewrite_object(value, rule) if isinstance(value, dict) else value
        return rule(value) if isinstance(value, str) else value

    return {
        field: rewrite(value, rules[field]) if field in rules else value
        for field, value in content.items()
        if field not in _DROPPED_FIELDS
    }
