"""The true value of each number and claim that `claims.txt` names, computed from the witness's records.

A number's method returns its value, or a `Range` if several values would be true. A claim's method returns
whether it is true. Either returns None, or raises `Undecided`, if the witness cannot judge.
"""

from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple

from tests.witness.records import PER_SUBJECT, Records, matches

#: The views' words for the causes of a removal, and the causes in the records that justify them.
CAUSES = {
    "max_msgs": ["max_msgs"],
    "max_bytes": ["max_bytes"],
    "subject": [PER_SUBJECT],
    "max_age": ["max_age"],
    "ttl": ["ttl"],
    "expired": ["ttl", "max_age"],
    "rollup": ["rollup"],
    "acked": ["acked"],
    "terminated": ["terminated"],
    "finished": ["acked", "terminated"],
    "unwanted": ["no interest"],
    "change": ["consumer change"],
    "deleted": ["deleted"],
    "purged": ["purged"],
    "max_deliver": ["max_deliver"],
}


class Range(NamedTuple):
    low: float
    high: float

    def __str__(self):
        return str(self.low) if self.low == self.high else f"{self.low} to {self.high}"


class Undecided(Exception):
    """The text does not name what the fact is about, or the servers report nothing about that."""


def require(value):
    if not value:
        raise Undecided
    return value


@dataclass
class Facts:
    """The facts about what one text refers to."""

    records: Records
    cache: dict  # shared by all texts of one reading
    stream: str = ""
    consumer: str = ""
    client: str = ""
    server: str = ""
    group: str = ""
    subject: str = ""
    seqs: set = field(default_factory=set)
    admits_ignorance: bool = False  # the text says that something is unknown, so its counts may be too low

    def remember(self, key, compute):
        if key not in self.cache:
            self.cache[key] = compute()
        return self.cache[key]

    def bound(self, low, high):
        """Return the range of a count of events, of which natslab need not have seen all."""
        is_complete = self.records.is_exact and self.records.is_observed and not self.admits_ignorance
        return Range(low if is_complete else 0, high)

    # --- streams

    @property
    def info(self):
        return require(self.records.report.streams.get(self.stream))

    @property
    def record(self):
        return require(self.info and self.records.streams.get(self.stream))

    @property
    def lives(self):
        """Every stream that has had this name."""
        former = [record for name, record in self.records.former_streams if name == self.stream]
        return require([*former, *filter(None, [self.records.streams.get(self.stream)])])

    @property
    def stored_seqs(self):
        return self.remember(("stored", self.stream), lambda: self.record.list_stored(self.info["state"]))

    @property
    def causes(self):
        return self.remember(
            ("causes", self.stream), lambda: self.record.explain_removals(self.info["state"])
        )

    def find_removed(self, cause):
        return set().union(*(self.causes.get(name, ()) for name in CAUSES[cause]))

    def held(self):
        return self.info["state"]["messages"]

    def held_in_all(self):
        require(self.records.report.streams.keys() == self.records.streams.keys())
        return sum(info["state"]["messages"] for info in self.records.report.streams.values())

    def held_on_subject(self):
        return self.record.per_subject.get(require(self.subject), 0)

    def subjects(self):
        return len(self.record.per_subject)

    def stored(self):
        return len(self.stored_seqs)

    def stored_in_any_life(self):
        return self.stored() if len(self.lives) == 1 else None

    def removed(self):
        return self.stored() - self.held()

    def removed_by(self, cause):
        possible = self.find_removed(cause)
        others = set().union(*(seqs for name, seqs in self.causes.items() if name not in CAUSES[cause]))
        low, high = len(possible - others), len(possible)
        if cause == "purged" and "rollup" not in self.causes:
            low, high = self.record.purged if self.record.is_purge_exact else low, self.record.purged
        is_split = self.record.was_edited and cause in ("max_msgs", "subject")  # into the old and new limit
        return Range(0 if self.admits_ignorance or is_split else low, high)

    def first(self):
        return self.info["state"]["first_seq"]

    def last(self):
        return self.info["state"]["last_seq"]

    def next(self):
        return self.last() + 1

    def bytes(self):
        return self.info["state"]["bytes"]

    def setting(self, name):
        return self.info["config"][name]

    def consumers(self):
        return len(self.stream_consumers)

    def duplicates(self):
        return Range(0, sum(record.duplicates + record.unconfirmed for record in self.lives))

    def refused(self):
        return Range(0, sum(record.refused + record.unconfirmed for record in self.lives))

    def is_empty(self):
        return not self.held()

    def is_full(self):
        config, state = self.info["config"], self.info["state"]
        return 0 < config["max_msgs"] <= state["messages"] or 0 < config["max_bytes"] < state["bytes"] + 400

    def has_removed_nothing(self):
        return not self.removed()

    def has_no_consumers(self):
        return not self.consumers()

    def stream_is_gone(self):
        return not self.records.report.replicas.get(require(self.stream))

    def are_held(self):
        require(self.records.servers.get(self.server, "up") == "up")  # a lost replica keeps what it had
        return require(self.seqs) <= self.record.held.keys()

    def are_absent(self):
        return not require(self.seqs) & self.record.held.keys()

    def were_stored(self):
        return len(self.lives) > 1 or require(self.seqs) <= self.stored_seqs

    def were_removed(self):
        return self.were_stored() and self.are_absent()

    def were_removed_by(self, cause):
        return require(self.seqs) <= self.find_removed(cause)

    def were_once_removed(self, cause=None):
        """Judge a sentence about the past, which may be about an earlier stream of this name."""
        require(len(self.lives) == 1)
        return self.were_removed_by(cause) if cause else self.were_removed()

    def can_remove_by(self, cause):
        return bool(self.find_removed(cause))

    # --- consumers

    @property
    def consumer_info(self):
        return require(self.records.report.consumers.get((self.stream, self.consumer)))

    @property
    def consumer_record(self):
        return require(self.consumer_info and self.record.consumers.get(self.consumer))

    @property
    def stream_consumers(self):
        require(self.info)
        return [info for (stream, _), info in self.records.report.consumers.items() if stream == self.stream]

    @property
    def history(self):
        """The consumers that a sentence about the past may mean."""
        streams = [*self.records.streams.values(), *(record for _, record in self.records.former_streams)]
        consumers = [
            each for record in (self.lives if self.stream else streams) for each in record.all_consumers
        ]
        return [each for each in consumers if self.consumer in ("", each.name)]

    def ack_pending(self):
        return self.consumer_info["num_ack_pending"]

    def pending(self):
        return self.consumer_info["num_pending"]

    def redelivered(self):
        return self.consumer_info["num_redelivered"]

    def floor(self):
        return self.consumer_info["ack_floor"]["stream_seq"]

    def position(self):
        return self.consumer_info["delivered"]["stream_seq"]

    def consumer_setting(self, name):
        return self.consumer_info["config"].get(name)

    def unacked_in_stream(self):
        return sum(info["num_ack_pending"] for info in self.stream_consumers)

    def pullable(self):
        pending = sum(info["num_pending"] for info in self.stream_consumers)
        return Range(0, pending + self.unacked_in_stream())

    def answered(self, verb):
        """Count the messages that the consumer has settled with an ack or a term."""
        consumer, causes = self.consumer_record, self.causes
        doubtful = set().union(*(seqs for name, seqs in causes.items() if name not in CAUSES["finished"]))
        certain = [
            seq
            for seq, answers in consumer.answers.items()
            if {answer[0] for answer in answers} == {verb} and seq not in doubtful
        ]
        is_plain = not consumer.was_reset and not consumer.config.get("max_deliver")
        is_plain &= consumer.config["ack_policy"] == "explicit"
        return self.bound(len(certain) * is_plain, len(consumer.find(verb)))

    def answered_in_stream(self, verb):
        return Range(0, sum(len(consumer.find(verb)) for consumer in self.history))

    def exhausted(self):
        return Range(0, len(self.find_exhausted()))

    def find_exhausted(self):
        return {
            seq
            for consumer in self.history
            for seq, count in Counter(seq for seq, _ in consumer.deliveries).items()
            if 0 < consumer.config.get("max_deliver", 0) <= count or not self.records.is_exact
        }

    def deliveries(self):
        """Count a consumer's deliveries, with or without the repeated ones."""
        if len(self.history) > 1:  # any of the consumers with this name, but not their sum
            return Range(0, max(len(consumer.deliveries) for consumer in self.history))
        current = self.consumer_record.deliveries
        seqs = [seq for seq, client in current if self.client in ("", client)]
        return self.bound(0 if self.consumer_record.was_reset else len(set(seqs)), len(seqs))

    def deliveries_ever(self):
        deliveries = [client for consumer in self.history for _, client in consumer.deliveries]
        return Range(0, sum(self.client in ("", client) for client in deliveries))

    def attempts(self):
        require(self.consumer and len(self.seqs) == 1 and self.records.is_exact)
        key = ("attempts", self.stream, self.consumer)
        counts = self.remember(key, lambda: Counter(seq for c in self.history for seq, _ in c.deliveries))
        return Range(1, counts[min(self.seqs)])

    def workers(self):
        return Range(0, len({client for consumer in self.history for _, client in consumer.deliveries}))

    def were_answered(self, verb):
        key = ("answered", self.stream, self.consumer, verb)
        seqs = self.remember(key, lambda: set().union(*(consumer.find(verb) for consumer in self.history)))
        return require(self.seqs) <= seqs

    def were_delivered(self):
        deliveries = (delivery for consumer in self.history for delivery in consumer.deliveries)
        seqs = {seq for seq, client in deliveries if self.client in ("", client)}
        return require(self.seqs) <= seqs or (None if not self.records.is_exact else False)

    def were_exhausted(self):
        return require(self.seqs) <= self.find_exhausted()

    def await_ack(self):
        is_in_window = all(self.floor() < seq <= self.position() for seq in require(self.seqs))
        return is_in_window and len(self.seqs) <= self.ack_pending()

    def await_delivery(self):
        pattern = self.consumer_info["config"].get("filter_subject", ">")
        subjects = [self.record.held.get(seq) for seq in require(self.seqs)]
        is_wanted = all(subject is None or matches(pattern, subject) for subject in subjects)
        return self.are_held() and is_wanted and min(self.seqs) > self.position() and self.pending() > 0

    def has_delivered_nothing(self):
        return not self.consumer_info["delivered"]["consumer_seq"]

    def has_no_backlog(self):
        consumers = [self.consumer_info] if self.consumer else self.stream_consumers
        return not any(info["num_pending"] for info in consumers)

    def has_all_acked(self):
        consumer = self.consumer_record
        return consumer.was_reset or {seq for seq, _ in consumer.deliveries} <= consumer.find("ack")

    def starts_late(self):
        return self.consumer_info["config"]["deliver_policy"] != "all" or self.consumer_record.was_reset

    def consumer_is_gone(self):
        require(self.info and self.consumer)
        return (self.stream, self.consumer) not in self.records.report.consumers

    # --- clients and core NATS

    def count_published(self, client, pattern):
        return sum(
            count
            for (name, subject), count in self.records.published.items()
            if client in ("", name) and matches(pattern or ">", subject)
        )

    def count_received(self, client, pattern=">"):
        received = self.records.received.items()
        return sum(n for (name, subject), n in received if name == client and matches(pattern, subject))

    def sent(self):
        """Count all that a client has published."""
        require(self.client.startswith(("pub", "req")))
        count = self.count_published(self.client, ">")
        is_refused = any(record.refused or record.duplicates for record in self.records.streams.values())
        return self.bound(0 if is_refused or self.records.former_streams else count, count)

    def sent_on_subject(self):
        require(self.subject and (not self.client or self.client.startswith("pub")))
        count = self.count_published(self.client, self.subject)
        return Range(0, count) if self.subject.startswith(("orders", "jobs")) else self.bound(count, count)

    def sent_in_part(self):
        require(not self.client or self.client.startswith(("pub", "req")))
        return Range(0, self.count_published(self.client, self.subject) + self.count_replies())

    def count_replies(self):
        return 0 if self.client or self.subject else self.records.requests["succeeded"]

    def received(self):
        """Count all that a client has received."""
        if require(self.client) in self.records.subscriptions:
            return self.bound(self.count_received(self.client), self.count_received(self.client))
        require(self.client.startswith(("w", "push", "reader")))
        return Facts(self.records, self.cache, client=self.client).deliveries_ever()

    def received_in_part(self):
        return Range(0, self.received().high)

    def received_on_subject(self):
        names = self.records.subscriptions
        return Range(0, sum(self.count_received(name, require(self.subject)) for name in names))

    @property
    def members(self):
        require(self.group)
        return [name for name, (_, queue) in self.records.subscriptions.items() if queue == self.group]

    def group_size(self):
        return self.bound(len(self.records.listening.intersection(self.members)), len(self.members))

    def group_received(self):
        if self.consumer and not self.group:
            return Facts(self.records, self.cache, self.stream, self.consumer).deliveries()
        count = sum(map(self.count_received, require(self.members)))
        return self.bound(count, count)

    def share(self):
        """Count what any member of a queue group has received on the subject."""
        counts = [self.count_received(member, self.subject) for member in self.members]
        return self.bound(min(counts), max(counts))

    def receipts(self):
        return Range(
            0, self.records.received.total() + Facts(self.records, self.cache).deliveries_ever().high
        )

    def unheard(self):
        count = self.records.unheard[require(self.subject)]
        return self.bound(count, count)

    def subscriptions(self):
        require(not self.records.streams and not self.records.former_streams)
        return self.bound(len(self.records.listening), len(self.records.subscriptions))

    def publishers(self):
        require(self.records.is_observed)
        return Range(
            0,
            len({client for client, _ in self.records.published})
            + len(self.records.subscriptions)
            + self.records.visits,
        )

    def requests(self, outcome=None):
        require(not self.records.streams and not self.records.former_streams)
        count = self.records.requests[outcome.replace("_", " ")] if outcome else self.records.requests.total()
        return self.bound(count, count)

    def reached_nobody(self):
        unheard = self.records.unheard
        is_stored = any(self.subject.startswith(prefix) for prefix in ("orders", "jobs", "$KV"))
        return None if is_stored else bool(unheard[self.subject] if self.subject else unheard.total())

    def nothing_was_published(self):
        return not self.records.published

    def has_no_group(self):
        return not any(self.records.subscriptions[name][1] for name in self.records.listening)

    def got_latest(self):
        return bool(self.received().high)

    def missed_latest(self):
        if self.consumer:
            return not self.has_read_latest()
        require(self.client in self.records.subscriptions and self.records.is_observed)
        require(not self.records.has_fetched_since)  # the view may then be about the fetched messages
        _, listeners = require(self.records.last_publish)
        return self.client not in listeners or bool(self.records.subscriptions[self.client][1])

    def has_read_latest(self):
        """Return whether the client got the latest publish from its stream, or from a whole copy."""
        origin = self.record if "subjects" in self.record.config else self.origin_record
        latest = max(require(origin.subjects))
        require(latest in origin.held and origin.subjects[latest] == self.records.last_publish[0])
        require(
            not (
                origin.refused
                or origin.duplicates
                or origin.is_lagging
                or "filter" in str(self.record.config)
            )
        )
        return (self.last(), self.client) in self.consumer_record.deliveries

    # --- buckets

    def keys(self):
        """Count a bucket's keys, with or without those that are deleted or have expired."""
        operations, subjects = self.record.operations.values(), self.record.per_subject
        written = {subject for _, subject in self.records.published if subject.startswith("$KV.")}
        return Range(
            sum(is_value for _, is_value in operations) if operations else len(subjects) - 3, len(written)
        )

    def revision(self):
        return require(self.record.operations.get(self.subject))[0]

    def has_no_keys(self):
        return not any(is_value for _, is_value in self.record.operations.values())

    def has_no_value(self):
        require(self.subject and len(self.record.per_subject) < 20)
        return not self.record.operations.get(self.subject, (0, False))[1]

    # --- mirrors and sources

    @property
    def origin_record(self):
        config = self.info["config"]
        origin = require(config.get("mirror") or next(iter(config.get("sources", ())), None))
        return require(self.records.streams.get(origin["name"]))

    def lag(self):
        require(self.origin_record)
        return max(link.get("lag", 0) for link in self.info.get("sources") or [self.info["mirror"]])

    def is_caught_up(self):
        return not self.lag()

    def spared(self):
        """Count the messages that a copy holds and its origin does not."""
        held = self.origin_record.held
        if "mirror" in self.info["config"]:
            return len(self.record.held.keys() - held.keys())
        return Range(self.held() - len(held), self.held())

    # --- RAFT

    @property
    def nodes(self):
        return require(self.records.report.raft.get(self.stream))

    @property
    def leader_node(self):
        return require(self.nodes.get(self.info["cluster"]["leader"]))

    @property
    def peers(self):
        cluster = require(self.info.get("cluster"))
        return {cluster["leader"], *(peer["name"] for peer in cluster.get("replicas", ()))}

    def replicas(self):
        return require(self.records.streams.get(self.stream)).config.get("num_replicas", 1)

    def quorum(self):
        return self.replicas() // 2 + 1

    def reachable(self):
        replicas = self.records.report.replicas[self.stream]
        return sum(self.records.servers[name] == "up" for name in replicas)

    def spare(self):
        return self.reachable() - self.quorum()

    def term(self):
        return require(self.nodes.get(self.server) if self.server else self.leader_node)["term"]

    def leader_term(self):
        return self.leader_node["term"]

    def last_index(self):
        return require(self.nodes.get(self.server) if self.server else self.leader_node)["pindex"]

    def committed(self):
        # A follower learns of a commit with the next heartbeat.
        node = require(self.nodes.get(self.server) if self.server else self.leader_node)
        return Range(node["committed"], max(each["committed"] for each in self.nodes.values()))

    def held_by_server(self):
        return require(self.records.report.replicas[self.stream].get(self.server))["state"]["messages"]

    def servers(self):
        return len(self.records.servers)

    def servers_up(self):
        return sum(state != "down" for state in self.records.servers.values())

    def is_leader(self):
        return self.info["cluster"]["leader"] == require(self.server)

    def is_follower(self):
        return require(self.server) in self.peers and not self.is_leader()

    def is_down(self):
        return self.records.servers[require(self.server)] == "down"

    def is_up(self):
        return not self.is_down()

    def has_left(self):
        return require(self.server) in self.records.former_peers

    def has_no_leader(self):
        return require(self.stream) not in self.records.report.streams or self.spare() < 0

    def has_no_quorum(self):
        return self.spare() < 0

    def has_no_spare(self):
        return self.spare() <= 0

    def has_one_replica(self):
        return self.replicas() == 1

    def is_behind(self):
        return self.last_index() < self.leader_node["pindex"]
