"""Export the streams, consumers and buckets of a lab's accounts as NACK resources."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from natslab._util.escaping import one_line
from natslab._util.text import join_names
from natslab.commands.buckets.config import to_bucket_config
from natslab.commands.deploy.nack_fields import API_VERSION, KINDS, write_spec
from natslab.commands.deploy.nack_resources import read_resource
from natslab.commands.deploy.server_rules import normalize
from natslab.commands.jetstream.config_schema import STREAM
from natslab.commands.jetstream.info import diff_configs
from natslab.errors import CommandError
from natslab.operations.deployment.exporting.deployable import CLIENT_PORT
from natslab.operations.deployment.exporting.export import Export, commands, dns_label, format_yaml, readme
from natslab.operations.deployment.exporting.helm_values import releases

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

Document = dict[str, Any]

#: Values that need not be written, because both NACK and the server default to them.
_IMPLIED = {
    "maxBytes": -1, "maxConsumers": -1, "maxMsgs": -1, "maxMsgSize": -1, "maxMsgsPerSubject": -1,
    "maxValueSize": -1, "maxDeliver": -1, "compression": "none", "maxWaiting": 512, "replayPolicy": "instant",
}  # fmt: skip
_AUTH_KEYS = {
    "jwt": ("creds", {"file": "user.creds"}),
    "nkeys": ("nkey", {"seed": "seed"}),
    None: ("user", {"user": "user", "password": "password"}),
}


class _Resources:
    """Builds Kubernetes resources with unique names, and collects `notes` on what they cannot express."""

    def __init__(self) -> None:
        self.notes: list[str] = []
        self._names: set[tuple[str, str]] = set()

    def make(self, kind: str, name: str, spec: Mapping[str, Any]) -> Document:
        """Return a resource whose Kubernetes name is derived from `name`."""
        label = dns_label(name, 55)
        labels = itertools.chain([label], (f"{label}-{number}" for number in itertools.count(2)))
        label = next(label for label in labels if (kind, label) not in self._names)
        self._names.add((kind, label))
        return {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": label}, "spec": dict(spec)}

    def for_stream(self, config: Mapping[str, Any], control: Mapping[str, Any]) -> Document:
        """Return a KeyValue or ObjectStore resource if one describes the stream exactly, else a Stream."""
        name, control = config["name"], {**control, "preventDelete": True}
        for kind, prefix, letter in (("KeyValue", "KV_", "k"), ("ObjectStore", "OBJ_", "o")):
            if name.startswith(prefix):
                bucket = name.removeprefix(prefix)
                spec = _spec(kind, {**to_bucket_config(letter, config), "bucket": bucket})
                if not _lost_fields(kind, spec, config):
                    return self.make(kind, bucket, {**spec, **control})
        # State maxAge, or the controller's client library may fill in a limit of its own.
        spec = _spec("Stream", {**config, "sealed": False})
        spec.setdefault("maxAge", "0s")
        self._note_lost(f"the stream {name}", _lost_fields("Stream", spec, config))
        return self.make("Stream", name, {**spec, **control})

    def for_consumers(self, stream: Mapping[str, Any], control: Mapping[str, Any]) -> Iterator[Document]:
        """Yield a resource for each durable consumer in a stream's jsz details."""
        for name, config in sorted(stream["consumers"].items()):
            if not config.get("durable_name"):
                continue
            label = f"the consumer {stream['config']['name']} > {name}"
            if config["ack_policy"] == "flow_control":
                self.notes.append(f"NACK has no ack policy flow_control, so {one_line(label)} is omitted.")
                continue
            settings = {**config, "stream_name": stream["config"]["name"], "pause_until": None}
            # Without acks there is no ack wait, but stating one keeps NACK's 1ns from becoming a trap later.
            spec = _spec("Consumer", {"ack_wait": 30 * 10**9, **settings})
            if "sampleFreq" in spec:
                spec["sampleFreq"] = spec["sampleFreq"].removesuffix("%")  # the older controller needs that
            yield self.make("Consumer", f"{spec['streamName']}-{name}", {**spec, **control})

    def _note_lost(self, label: str, fields: list[str]) -> None:
        """Add a note if a resource does not reproduce these configuration fields."""
        if fields:
            self.notes.append(f"NACK cannot reproduce {join_names(fields)} of {one_line(label)}.")


def _spec(kind: str, config: Mapping[str, Any]) -> dict[str, Any]:
    """Return the `spec` for a configuration, without the values that are implied."""
    spec = write_spec(normalize(config), KINDS[kind])
    return {name: value for name, value in spec.items() if _IMPLIED.get(name) != value}


def _lost_fields(kind: str, spec: Mapping[str, Any], config: Mapping[str, Any]) -> list[str]:
    """Return the fields in which a stream created from `spec` would differ from `config`."""
    try:
        created = read_resource({"kind": kind, "spec": dict(spec)}).config
    except CommandError:  # a stream that only looks like a bucket
        return ["name"]
    return sorted(diff_configs(config, normalize(created), STREAM))


async def _collect(fleet: Fleet) -> dict[tuple[str, str], dict[str, dict[str, Any]]]:
    """Return (first release of a JetStream system, account) -> stream name -> its config and consumers.

    Every server is queried, because each knows only its own streams. Raises ServerError if one is down.
    """
    release_of = {name: release for release, names in releases(fleet).items() for name in names}
    accounts: dict[tuple[str, str], dict[str, dict[str, Any]]] = {}
    for server in fleet.servers:
        release = release_of[fleet.topology.system_of(server)[0]]  # gateways join clusters into one system
        for info in await fleet.query_streams(server, consumer=True, config=True):
            if info.name.startswith("$"):  # the server's own, such as those for MQTT
                continue
            stream = accounts.setdefault((release, info.account), {}).setdefault(info.name, {"consumers": {}})
            if "config" not in stream or info.is_led_by(server):
                stream["config"] = normalize(info.raw["config"])
            for consumer in info.consumer_detail:
                if consumer.name not in stream["consumers"] or consumer.is_led_by(server):
                    stream["consumers"][consumer.name] = normalize(consumer.raw["config"])
    return accounts


async def export_nack(fleet: Fleet) -> Export:
    """Return a file of resources for each account and JetStream domain. Raises CommandError if empty."""
    accounts = await _collect(fleet)
    if not accounts:
        raise CommandError(
            "The lab has no streams or buckets to export.",
            "To create a stream, run: %js stream add ORDERS --subjects 'orders.>'",
        )
    members, builder, files, secrets = releases(fleet), _Resources(), {}, []
    several = len({release for release, _ in accounts}) > 1
    login, login_keys = _AUTH_KEYS.get(fleet.topology.auth, _AUTH_KEYS[None])
    for (release, account), streams in sorted(accounts.items()):
        settings = fleet.server(members[release][0]).settings
        resource = builder.make("Account", f"{release}-{account}" if several else account, {})
        name = resource["metadata"]["name"]
        secret = {"secret": {"name": f"nats-{name}"}}
        resource["spec"] = {"name": name, "servers": [f"nats://{release}:{CLIENT_PORT}"]}
        resource["spec"][login] = secret | login_keys
        keys = list(login_keys.values())
        if tls := settings.get("tls"):
            mutual = (
                {"cert": "tls.crt", "key": "tls.key"} if tls.keys() & {"verify", "verify_and_map"} else {}
            )
            resource["spec"]["tls"] = {**secret, "ca": "ca.crt", **mutual}
            resource["spec"] |= {"tlsFirst": True} if tls.get("handshake_first") else {}
            keys += ["ca.crt", *mutual.values()]
        secrets.append(
            f"- `nats-{name}` for the account {one_line(account)}, with the keys {join_names(keys)}"
        )
        domain = settings.get("jetstream", {}).get("domain")
        control = {"account": name, **({"jsDomain": domain} if domain else {})}
        documents = [resource]
        for _, stream in sorted(streams.items()):
            documents += [
                builder.for_stream(stream["config"], control),
                *builder.for_consumers(stream, control),
            ]
        files[f"{name}.yaml"] = format_yaml(*documents)
    sections = [
        "natslab generated these files from a lab. It has not run NACK or Kubernetes on them. "
        "There is one file for each account and JetStream domain.",
        "Install NACK with its control loop enabled (`--control-loop`), which buckets, "
        "consumerLimits and the repair of drift need. Check the "
        "address in each Account resource, which matches `%natslab generate helm`. Then create these "
        "Secrets with the credentials of a user of each account:",
        "\n".join(secrets),
        "Apply the files:",
        commands(*(f"kubectl apply --filename {file}" for file in files)),
        "To apply a file without Kubernetes, run:",
        commands(
            f"natslab nats apply {next(iter(files))} --server URL --dry-run    # then without --dry-run"
        ),
    ]
    advice = [
        *builder.notes,
        "Messages, the positions of consumers, pauses and ephemeral consumers are not exported.",
        "Streams and buckets have `preventDelete: true`, so deleting a resource keeps its data.",
    ]
    return Export(
        {**files, "README.md": readme("JetStream resources for NACK", sections, advice)}, notes=builder.notes
    )
