"""Create streams and consumers for the definitions of one RabbitMQ virtual host."""

import re
from collections import defaultdict
from urllib.parse import quote

from nats.js import JetStreamContext

DEFAULT_EXCHANGE = "amq.default"  # clients call it ""; a definitions file does not list its bindings
CONVERTED = ("x-delivery-limit", "x-consumer-timeout")


def safe_name(name: str) -> str:
    """Return a name that is valid for a stream or consumer, and as a subject token."""
    return re.sub(r"[^\w-]", "_", name)


def subject_for(exchange: str, key: str, wildcard: str = "") -> str:
    """Return the subject for a routing key. Tokens cannot be empty or contain spaces, so they are encoded."""
    tokens = [word if word == wildcard == "*" else quote(word, safe="") or "%" for word in key.split(".")]
    return ".".join([safe_name(exchange or DEFAULT_EXCHANGE), *tokens])


def filters_for(exchange: str, kind: str, key: str) -> list[str]:
    """Return the filter subjects that match the same messages as a binding, or [] if there are none."""
    if kind == "fanout" or (kind, key) == ("topic", "#"):
        return [f"{safe_name(exchange)}.>"]
    if kind == "direct":
        return [subject_for(exchange, key)]
    if kind != "topic" or "#" in key.split(".")[:-1]:
        return []
    subject = subject_for(exchange, key.removesuffix(".#"), wildcard="*")
    return [subject, f"{subject}.>"] if key.endswith(".#") else [subject]  # "#" also matches zero words


def covers(wide: str, narrow: str) -> bool:
    """Return whether one filter matches everything that another one matches."""
    return bool(re.fullmatch(re.escape(wide).replace(">", ".+").replace(r"\*", "[^.>]+"), narrow))


async def convert(js: JetStreamContext, definitions: dict, consumer_timeout: float = 1800) -> list[str]:
    """Create a stream for each exchange and a consumer for each queue; return what was left out."""
    exchanges = {exchange["name"]: exchange for exchange in definitions["exchanges"]}
    exchanges[DEFAULT_EXCHANGE] = {"type": "direct", "arguments": {}}
    queues = {queue["name"]: queue for queue in definitions["queues"]}
    if len(definitions.get("vhosts", [])) > 1:
        raise ValueError("export one virtual host at a time, and convert each in its own account")
    if any(len(set(map(safe_name, names))) < len(names) for names in (exchanges, queues)):
        raise ValueError("two exchanges or queues would get the same name in NATS")
    left_out, filters = [], defaultdict(set)
    for binding in definitions["bindings"]:
        source, key, target = binding["source"], binding["routing_key"], binding["destination"]
        kind = exchanges[source]["type"] if source in exchanges else "built-in"
        if binding["destination_type"] == "queue" and (subjects := filters_for(source, kind, key)):
            filters[source, target].update(subjects)
        else:
            left_out.append(f"binding {key!r} from the {kind} exchange {source} to {target}")
    bound = {b["destination"] for b in definitions["bindings"] if b["destination_type"] == "queue"}
    for name in (name for name in queues if name not in bound):
        filters[DEFAULT_EXCHANGE, name].add(subject_for(DEFAULT_EXCHANGE, name))
    for name in dict.fromkeys(source for source, _ in filters):
        retention = "workqueue" if name == DEFAULT_EXCHANGE else "interest"
        await js.add_stream(name=safe_name(name), subjects=[f"{safe_name(name)}.>"], retention=retention)
    for (source, target), subjects in filters.items():
        arguments = queues[target]["arguments"]
        limit = arguments.get("x-delivery-limit", -1)
        await js.add_consumer(
            safe_name(source),
            durable_name=safe_name(target),
            filter_subjects=sorted(s for s in subjects if not any(covers(t, s) for t in subjects - {s})),
            max_deliver=limit + 1 if limit >= 0 else -1,
            ack_wait=arguments.get("x-consumer-timeout", consumer_timeout * 1000) / 1000,
        )
    left_out += [f"queue {name}" for name in queues if not any(name == target for _, target in filters)]
    for name, item in [*exchanges.items(), *queues.items()]:
        left_out += [f"{key} of {name}" for key in item["arguments"] if key not in CONVERTED]
    for section in "policies", "users", "parameters":
        left_out += [f"{item['name']} in {section}" for item in definitions.get(section, [])]
    if bound:
        left_out.append("the default exchange, for queues that also have bindings")
    return left_out
