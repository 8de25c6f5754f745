"""Read NACK resources from YAML, and turn each into the configuration that the controller would send."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from natslab._util.escaping import one_line
from natslab._util.files import MAX_YAML_SIZE, decode_text, explaining_read_errors, read_bytes
from natslab._util.text import available_hint, did_you_mean
from natslab.clients.keyvalue import check_bucket
from natslab.commands.buckets.config import kv_stream_config, object_stream_config
from natslab.commands.deploy.nack_fields import API_VERSION, CONNECTION, CONTROL, KINDS, read_spec
from natslab.commands.jetstream.names import check_name
from natslab.commands.stream.config_flags import origins_of
from natslab.errors import CommandError, NatslabError

_GROUP = API_VERSION.partition("/")[0]
_TOP_LEVEL_FIELDS = ("apiVersion", "kind", "metadata", "spec", "status")
_TEMPLATE_ACTION = re.compile(r"(^|: )\{\{", re.MULTILINE)
_MAX_PROBLEMS = 5  # in one error message


@dataclass
class Resource:
    """A Stream, Consumer, KeyValue or ObjectStore resource.

    Attributes
    ----------
    kind: the Kubernetes kind.
    name: the name of the stream or bucket, or "STREAM > CONSUMER".
    stream: the stream that it describes, or to which the consumer belongs.
    config: the stream or consumer configuration, as the server takes it.
    account, domain: the values of `account` and `jsDomain`, or "".
    connection: the names of the connection fields that it sets, such as "servers".
    warnings: the consequences of defaults and of fields that NACK ignores.
    omits_max_age: it is a Stream without `maxAge`, for which NACK's two controllers have different defaults.
    """

    kind: str
    name: str
    stream: str
    config: dict[str, Any]
    account: str = ""
    domain: str = ""
    prevent_update: bool = False
    connection: tuple[str, ...] = ()
    warnings: list[str] = field(default_factory=list)
    omits_max_age: bool = False

    @property
    def label(self) -> str:
        """The kind and name for messages, such as "Stream ORDERS"."""
        return f"{self.kind} {self.name}"


class Problems:
    """Collects the errors of several resources, so that one message can report them together."""

    def __init__(self) -> None:
        self.errors: list[tuple[str, str]] = []

    @contextlib.contextmanager
    def about(self, label: str) -> Iterator[None]:
        """Record a CommandError of the block as a problem of the resource `label`, and continue."""
        try:
            yield
        except CommandError as e:
            self.errors.append((f"{label}: {e.what}", e.hint))

    def raise_if_any(self) -> None:
        """Raise one CommandError that lists the problems and their remedies, if there are any."""
        if len(self.errors) == 1:
            what, hint = self.errors[0]
            raise CommandError(f"{what} Nothing was changed.", hint)
        if self.errors:
            shown = list(enumerate(self.errors[:_MAX_PROBLEMS], 1))
            raise CommandError(
                f"Nothing was changed, because {len(self.errors)} resources cannot be applied. "
                + " ".join(f"({number}) {what}" for number, (what, _) in shown),
                " ".join(f"({number}) {hint}" for number, (_, hint) in shown),
            )


def read_files(paths: Sequence[Path]) -> list[tuple[str, str]]:
    """Return (name, text) of each file, and of each folder's YAML and JSON files. Raises CommandError."""
    texts = []
    for path in paths:
        with explaining_read_errors(repr(str(path))):
            if path.is_dir():
                files = [p for p in sorted(path.iterdir()) if p.suffix in (".yaml", ".yml", ".json")]
                texts += read_files([file for file in files if file.is_file()])
            else:
                texts.append((one_line(path.name), decode_text(read_bytes(path, MAX_YAML_SIZE))))
    return texts


def parse_resources(texts: Sequence[tuple[str, str]]) -> tuple[list[Resource], list[tuple[str, str]]]:
    """Return the resources in the (name, text) pairs, and (kind, name) of every other Kubernetes object.

    Raises CommandError, which lists the invalid resources.
    """
    from natslab.commands.jetstream.config_text import parse_documents  # yaml is slow to import

    resources, ignored, problems = [], [], Problems()
    for source, text in texts:
        documents = []
        with problems.about(source):
            documents = _flatten(parse_documents(text, "NACK"))
        for number, document in enumerate(documents, 1):
            kind, name = _identify(document)
            with problems.about(f"{kind} {name}" if kind and name else f"Document {number} of {source}"):
                if _is_nack_resource(document):
                    resources.append(read_resource(document))
                else:
                    ignored.append((kind, name))
        if problems.errors and not resources and _TEMPLATE_ACTION.search(text):
            raise CommandError(
                f"Nothing was changed, because {source} is a template and not plain YAML.",
                "Render it first, for example with `helm template`, and apply the output.",
            )
    problems.raise_if_any()
    return resources, ignored


def _flatten(documents: list[Any]) -> list[Any]:
    """Return the documents, with each `kind: List` (or StreamList, and so on) replaced by its items."""
    flat = []
    for document in documents:
        is_list = _identify(document)[0].endswith("List") and isinstance(document.get("items"), list)
        flat += _flatten(document["items"]) if is_list else [document]
    return flat


def _identify(document: Any) -> tuple[str, str]:
    """Return the printable kind and `metadata.name` of a document; "" for one that is missing."""
    if not isinstance(document, dict):
        return "", ""
    metadata = document.get("metadata")
    name = metadata.get("name") if isinstance(metadata, dict) else ""
    return one_line(str(document.get("kind") or ""), 60), one_line(str(name or ""), 80)


def _is_nack_resource(document: Any) -> bool:
    """Return whether a document is one of the four kinds to apply. Raises CommandError if it is malformed."""
    kind = _identify(document)[0]
    if not kind or not isinstance(version := document.get("apiVersion"), str):
        raise CommandError(
            "This is not a Kubernetes resource, because it lacks apiVersion or kind.",
            "To create a stream from a plain configuration, run: %js stream add --config FILE",
        )
    if version.partition("/")[0] != _GROUP or kind == "Account":
        return False
    if kind not in KINDS:
        raise CommandError(f"NACK has no kind {kind}.", did_you_mean(kind, KINDS) or available_hint(KINDS))
    if version != API_VERSION:
        raise CommandError(f"NACK does not serve {one_line(version, 60)}.", f"Use apiVersion: {API_VERSION}")
    return True


def read_resource(document: dict[str, Any]) -> Resource:
    """Return the Resource that a document of one of the four kinds describes. Raises CommandError."""
    kind, spec = document["kind"], document.get("spec")
    for key in document:
        if key not in _TOP_LEVEL_FIELDS:
            raise CommandError(
                f"A resource has no top-level field {one_line(key, 60)!r}.",
                did_you_mean(key, _TOP_LEVEL_FIELDS) or "Indent the field under spec.",
            )
    config = read_spec(spec, {**KINDS[kind], **CONTROL, **CONNECTION})
    assert isinstance(spec, dict)
    config.pop("prevent_delete", None)  # apply never deletes
    control: dict[str, Any] = {"connection": tuple(config.pop("connection", ()))}
    control |= {key: config.pop(key) for key in ("account", "domain", "prevent_update") if key in config}
    required = {"Stream": ["name"], "Consumer": ["streamName", "durableName"]}.get(kind, ["bucket"])
    for key in required:
        if not spec.get(key):
            raise CommandError(f"spec.{key} is missing.", "Add it. NACK does not use metadata.name instead.")
    for source in origins_of(config):
        check_name(source.get("name", ""), "source")
    if kind == "Consumer":
        stream = check_name(config.pop("stream_name"), "stream")
        name = config["name"] = check_name(config["durable_name"], "consumer")
        warnings = _complete_consumer(config, spec)
        return Resource(kind, f"{stream} > {name}", stream, config, warnings=warnings, **control)
    warnings = []
    if kind == "Stream":
        name = check_name(config["name"], "stream")
        control["omits_max_age"] = not spec.get("maxAge")
        if not spec.get("storage"):
            warnings.append(
                "storage is not set, so NACK uses memory. The messages are lost when the servers stop, and "
                "the Helm chart disables memory storage by default. Set storage: file."
            )
    else:
        try:
            name = check_bucket(config.pop("bucket"))
        except NatslabError as e:
            raise CommandError(e.what, e.hint) from None
        if "republish" in config:  # `kv add` would default to the bucket's subjects, and so drop their prefix
            config["republish"].setdefault("src", ">")
        config = (kv_stream_config if kind == "KeyValue" else object_stream_config)(name, config)
    return Resource(kind, name, config["name"], config, warnings=warnings, **control)


def _complete_consumer(config: dict[str, Any], spec: dict[str, Any]) -> list[str]:
    """Remove from `config` the fields that NACK would not send, and return warnings on likely mistakes."""
    warnings = []
    if not spec.get("ackPolicy"):
        warnings.append(
            "ackPolicy is not set, so NACK uses none, and a message that fails is never redelivered. "
            "Set ackPolicy: explicit and an ackWait."
        )
    if config["ack_policy"] != "none" and config.get("ack_wait") == 1 and not config.get("backoff"):
        warnings.append(
            "ackWait is 1ns, which is NACK's default, so each message is redelivered before it can be "
            "acknowledged. Set a longer one, such as ackWait: 30s."
        )
    policy = config.get("priority_policy", "none")
    has_priority = policy != "none" and (policy != "pinned_client" or bool(spec.get("pinnedTtl")))
    for name, is_used, condition in (
        ("optStartSeq", config["deliver_policy"] == "by_start_sequence", "deliverPolicy: byStartSequence"),
        ("optStartTime", config["deliver_policy"] == "by_start_time", "deliverPolicy: byStartTime"),
        ("priorityPolicy", has_priority or policy == "none", "pinnedTtl"),
        ("priorityGroups", has_priority, "a priority policy"),
        ("pinnedTtl", policy == "pinned_client", "priorityPolicy: pinned_client"),
    ):
        if not is_used and config.pop(KINDS["Consumer"][name].target, None):
            warnings.append(f"{name} is ignored, because NACK uses it only together with {condition}.")
    if frequency := config.pop("sample_freq", "").removesuffix("%"):
        if not (frequency.isascii() and frequency.isdecimal() and len(frequency) < 4) or int(frequency) > 100:
            raise CommandError("spec.sampleFreq is not a percentage.", 'For example: sampleFreq: "50"')
        if int(frequency):
            config["sample_freq"] = f"{int(frequency)}%"
    return warnings
