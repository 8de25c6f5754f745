"""General explanations of NATS settings and events, for the captions of a replay."""

import re

_PARTITION = "partition(n, …) is a hash of those tokens, modulo n."
#: A pattern for a setting, and its meaning. The rarer settings come first.
_SETTINGS = (
    (r"subject_transform .*partition\(.*", _PARTITION),
    ("rate_limit_bps", "The rate limit slows down its deliveries."),
    ("flow_control on", "Flow control pauses it until the client replies."),
    ("deliver_group", "Each message goes to one member of that group."),
    ("allow_msg_counter", "Each message adds to the counter of its subject."),
    ("compression s2", "Its files are compressed, but limits count the full size."),
    (r"(mirror|sources) .* via \$JS\.[^.]+\.API", "That prefix names a JetStream domain."),
    ("(mirror|sources) .* via", "Such a prefix can be imported from another account."),
    ("mirror|sources", "It copies messages in the background, but not deletions."),
    ("backoff", "The backoff replaces the ack wait."),
    ("max_ack_pending 1", "One message at a time keeps the order."),
    ("deliver_policy new", "It skips the messages that are already stored."),
    ("retention workqueue", "An ack removes a message."),
    ("retention interest", "A message stays while a consumer has yet to ack it."),
    ("num_replicas [2-5]", "Each write waits for a majority of the replicas."),
    ("placement", "The placement decides which servers store it."),
    ("filter_subjects?", "It delivers only the matching messages."),
)

#: The kind of an observation -> patterns for its text, each with a meaning
_MEANINGS = {
    "created": (
        *((rf"(^|, )({setting})[ ,\n]", meaning) for setting, meaning in _SETTINGS),
        ("^(?!push delivery).*\nConsumer ", "Each worker fetches when it is ready."),
    ),
    "mapped": (
        (r"partition\(", _PARTITION),
        (
            r"map (\S+) to .*(?<= )\1 \(",
            "Unless the source is listed, it gets the share that the weights leave over.",
        ),
    ),
    "deleted": ((r"^\d.*\nConsumer ", "A waiting client counts as activity."),),
    "written": (("^\n.* conditionally set ", "Such a write names the revision that it expects."),),
    "disconnected": (("", "A client retries only as long as its options allow."),),
    "reconnected": (("", "A client tries the servers that it was given or has learned from the cluster."),),
    "sigterm": (("", "A program can catch it, to finish its work."),),
    "lame duck": (("", "It warns its clients, and then disconnects them."),),
    "meta leader": (("", "That group needs a majority to create streams."),),
    "logged in": (
        ("with an nkey", "It signed a nonce that is new for each connection."),
        ("with a user JWT", "The server keeps no list of users: it checks the JWT that the client presents."),
    ),
}


def find_meaning(kind: str, evidence: str, sentence: str) -> str:
    """Return a sentence of background for an observation's texts; "" if there is none."""
    text = f"{evidence}\n{sentence}"
    return next((meaning for pattern, meaning in _MEANINGS.get(kind, ()) if re.search(pattern, text)), "")
