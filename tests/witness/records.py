"""What the witness knows: the servers' reports, and the logs of the clients. It imports nothing from natslab.

Where a race leaves several outcomes open, the records allow each of them.
"""

import json
import math
import urllib.request
from collections import Counter, defaultdict
from dataclasses import dataclass, field

#: The witness asks only its own lab's servers, so it needs no proxy.
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))
PER_SUBJECT = "max_msgs_per_subject"
STREAM_COUNTERS = ("messages", "first_seq", "last_seq", "bytes")
CONSUMER_COUNTERS = ("num_ack_pending", "num_pending", "num_redelivered")


def matches(pattern, subject):
    tokens, parts = pattern.split("."), subject.split(".")
    if tokens[-1] == ">":
        tokens, parts = tokens[:-1], parts[: len(tokens) - 1] if len(parts) >= len(tokens) else [None]
    return len(tokens) == len(parts) and all(a in ("*", b) for a, b in zip(tokens, parts, strict=True))


def get_json(address, path):
    with OPENER.open(f"http://{address}/{path}", timeout=30) as response:
        return json.load(response)


@dataclass
class Report:
    """The servers' monitoring reports. Reading them over HTTP leaves no trace in the user's account."""

    streams: dict = field(default_factory=dict)  # name -> its leader's report
    consumers: dict = field(default_factory=dict)  # (stream, name) -> its leader's report
    replicas: dict = field(default_factory=lambda: defaultdict(dict))  # stream -> server -> its report
    raft: dict = field(default_factory=lambda: defaultdict(dict))  # stream -> server -> its RAFT node

    @classmethod
    def read(cls, addresses, isolated=()):
        report = cls()
        for server, address in addresses.items():
            jsz = get_json(address, "jsz?consumers=true&config=true&raft=true")
            for account in jsz.get("account_details", ()):
                nodes = get_json(address, f"raftz?acc={account['name']}") if "meta_cluster" in jsz else {}
                for stream in account.get("stream_detail", ()):
                    name = stream["name"]
                    report.replicas[name][server] = stream
                    if node := nodes.get(account["name"], {}).get(stream.get("stream_raft_group")):
                        report.raft[name][server] = node
                    if server in isolated:
                        continue
                    for info in (stream, *stream.get("consumer_detail", ())):
                        if "meta_cluster" in jsz and info.get("cluster", {}).get("leader") != server:
                            continue
                        if info is stream:
                            report.streams[name] = info
                        else:
                            report.consumers[name, info["name"]] = info
        return report

    def summarize(self):
        """Return the counters that stay the same while the system is at rest."""
        return (
            {
                (name, server): [info["state"][key] for key in STREAM_COUNTERS]
                for name, replicas in self.replicas.items()
                for server, info in replicas.items()
            },
            {
                key: [info[name] for name in CONSUMER_COUNTERS]
                + [info["delivered"]["consumer_seq"], info["ack_floor"]["stream_seq"]]
                for key, info in self.consumers.items()
            },
            {
                (name, server): [node.get(key) for key in ("state", "term", "committed", "pindex", "size")]
                for name, nodes in self.raft.items()
                for server, node in nodes.items()
            },
        )


@dataclass
class ConsumerRecord:
    """One consumer, from its creation to its deletion."""

    name: str
    config: dict
    deliveries: list = field(default_factory=list)  # (sequence, client)
    answers: dict = field(default_factory=lambda: defaultdict(list))  # sequence -> (verb, time, client)
    was_reset: bool = False

    def find(self, verb):
        """Return the sequences that may have been answered with `verb`, by the ack policy too."""
        policy, delivered = self.config["ack_policy"], {seq for seq, _ in self.deliveries}
        if policy == "none" and verb == "ack":
            return delivered
        answered = {seq for seq, answers in self.answers.items() if any(a[0] == verb for a in answers)}
        if policy == "all" and verb in ("ack", "term"):
            last = max(answered | (self.find("term") if verb == "ack" else set()), default=0)
            answered |= {seq for seq in delivered if seq < last}
        return answered


@dataclass
class StreamRecord:
    """One stream, from its creation to its deletion."""

    config: dict
    domain: str = ""
    limits: set = field(default_factory=set)  # the names of all limits that it has ever had
    was_edited: bool = False
    lowest_max_msgs: float = math.inf
    consumers: dict = field(default_factory=dict)  # name -> the latest consumer of that name
    former_consumers: list = field(default_factory=list)
    subjects: dict = field(default_factory=dict)  # sequence -> subject, where known
    skipped: set = field(default_factory=set)  # sequences that a purge has jumped over
    deleted: set = field(default_factory=set)
    purged: int = 0
    is_purge_exact: bool = True
    possible: dict = field(default_factory=lambda: defaultdict(set))  # cause -> sequences that it may explain
    fronts: list = field(default_factory=list)  # (time, first sequence) of earlier reports
    is_lagging: bool = False  # whether unconfirmed messages may still be on their way into it
    duplicates: int = 0
    refused: int = 0
    unconfirmed: int = 0  # messages whose publisher did not learn the outcome
    held: dict = field(default_factory=dict)  # sequence -> subject or None; read at rest
    per_subject: dict = field(default_factory=dict)  # subject -> messages; read at rest
    operations: dict = field(default_factory=dict)  # of a bucket: subject -> its latest operation

    @property
    def all_consumers(self):
        return [*self.former_consumers, *self.consumers.values()]

    def configure(self, config):
        self.config = self.config | config
        self.limits |= {key for key in ("max_msgs", "max_bytes", "max_age", PER_SUBJECT) if key in config}
        self.lowest_max_msgs = min(self.lowest_max_msgs, config.get("max_msgs", math.inf))

    def find_removal_time(self, seq):
        """Return a time by which the message had been removed."""
        return next((time for time, first in self.fronts if first > seq), math.inf)

    def list_stored(self, state):
        """Return every sequence that has held a message. No scenario removes messages from a mirror."""
        if "mirror" in self.config:
            return set(self.held)
        return set(range(self.config.get("first_seq") or 1, state["last_seq"] + 1)) - self.skipped

    def explain_removals(self, state):
        """Return, for each cause, the removed sequences for which it is true or possible."""
        removed = self.list_stored(state) - self.held.keys()
        open_ = removed - self.deleted
        causes = {cause: seqs & open_ for cause, seqs in self.possible.items()}
        causes["deleted"] = removed & self.deleted
        for limit in self.limits:
            causes[limit] = open_
        if "max_msgs" in self.limits:
            causes["max_msgs"] = {seq for seq in open_ if seq <= state["last_seq"] - self.lowest_max_msgs}
        if self.config["retention"] != "limits":
            for cause, verb in (("acked", "ack"), ("terminated", "term")):
                causes[cause] = {
                    seq
                    for consumer in self.all_consumers
                    for seq in consumer.find(verb) & open_
                    if min((a[1] for a in consumer.answers.get(seq, ())), default=0)
                    < self.find_removal_time(seq)
                }
        if self.config["retention"] == "interest":
            delivered = {seq for consumer in self.all_consumers for seq, _ in consumer.deliveries}
            causes["no interest"] = open_ - delivered | causes.get("consumer change", set())
            causes["max_deliver"] = {
                seq
                for consumer in self.all_consumers
                if consumer.config.get("max_deliver", 0) > 0
                for seq, _ in consumer.deliveries
            } & open_
        return causes


@dataclass
class Records:
    streams: dict = field(default_factory=dict)  # name -> the latest stream of that name
    former_streams: list = field(default_factory=list)  # (name, stream)
    clients: set = field(default_factory=set)
    published: Counter = field(default_factory=Counter)  # (client, subject) -> messages
    received: Counter = field(default_factory=Counter)  # (client, subject) -> core messages
    unheard: Counter = field(default_factory=Counter)  # subject -> messages for no subscriber or stream
    subscriptions: dict = field(default_factory=dict)  # client -> (subject, queue group), also former ones
    listening: set = field(default_factory=set)  # the clients whose subscription is open
    requests: Counter = field(default_factory=Counter)  # outcome -> requests
    last_publish: tuple = ()  # its subject, and the clients that were listening for it
    has_fetched_since: bool = False
    servers: dict = field(default_factory=dict)  # name -> "up", "down" or "isolated"
    former_peers: set = field(default_factory=set)  # servers that have lost their replica
    visits: int = 0  # connections that the witness itself has made
    is_exact: bool = True  # false once a fault or timeout may have lost a message or an answer
    report: Report = field(default_factory=Report)

    @property
    def is_observed(self):
        """Whether natslab can see every client."""
        return not any(name.endswith("_plain") for name in self.clients)
