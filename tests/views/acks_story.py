"""Hand-written events for the acks view: orders and timings that a real server produces only now and then."""

from collections import Counter

from natslab.tape.event import Ack, Deliver, Drop, Server, Snap, Store
from natslab.views import acks
from tests.views.pictures import check

NS = 1_000_000_000


class Story:
    """A stream ORDERS with `messages` messages, and a consumer billing unless `consumer` is empty.

    Events are a millisecond apart. Other keyword arguments are the consumer's configuration.
    """

    def __init__(self, messages=9, *, of=(), consumer="billing", stream=None, **config):
        self.state = acks.start(of)
        self.t = 0.0
        self.configs = {}
        self.deliveries = Counter()  # by consumer
        self.attempts = Counter()  # by consumer and message
        self.emit(Server(name="n1", state="up"))
        self.stream(messages, **stream or {})
        if consumer:
            self.add(consumer, **config)

    @property
    def billing(self):
        return self.state.consumer("ORDERS", "billing")

    @property
    def cells(self):
        return {seq: cell.state for seq, cell in self.billing.cells.items()}

    @property
    def totals(self):
        return self.state.totals("ORDERS", "billing")

    def statuses(self, *seqs):
        return [self.state.status(self.billing, seq) for seq in seqs]

    def emit(self, event, ago=0.0):
        """Fold an event that happened `ago` seconds before now."""
        self.t += 0.001
        event.t = self.t - ago
        acks.fold(self.state, event)

    def wait(self, seconds):
        self.t += seconds
        self.state.now = self.t

    def rest(self, seconds):
        """Let time pass after counters that agree with the events so far."""
        billing, totals = self.billing, self.totals
        counts = {"num_redelivered": totals.redelivered, "num_pending": totals.stored}
        self.report(billing.floor, billing.delivered, totals.ack_pending, dseq=billing.dseq, **counts)
        self.wait(seconds)

    def stream(self, last, first=1, name="ORDERS", deleted=0, **config):
        messages = last - first + 1 - deleted
        counts = {"first_seq": first, "last_seq": last, "messages": messages, "num_deleted": deleted}
        self.emit(Snap(what="stream", place="n1", data={"name": name, "config": config, "state": counts}))

    def store(self, *subjects, first=1, **fields):
        for seq, subject in enumerate(subjects, first):
            self.emit(Store(stream="ORDERS", seq=seq, subject=subject, **fields))

    def drop(self, why, seq, last=0):
        self.emit(Drop(stream="ORDERS", why=why, seq=seq, last=last))

    def add(self, name, stream="ORDERS", **config):
        self.configs[name] = {"ack_policy": "explicit", "ack_wait": 10 * NS, **config}
        self.report(name=name, stream=stream)

    def report(self, floor=0, delivered=0, pending=0, *, name="billing", stream="ORDERS", **fields):
        """Emit the server's counters. `dseq` and `dfloor` are the consumer sequences, if they differ."""
        ago, place = fields.pop("ago", 0.0), fields.pop("place", "n1")
        data = {
            "stream": stream,
            "name": name,
            "config": self.configs[name],
            "delivered": {"consumer_seq": fields.pop("dseq", delivered), "stream_seq": delivered},
            "ack_floor": {"consumer_seq": fields.pop("dfloor", floor), "stream_seq": floor},
            "num_ack_pending": pending,
            "num_pending": self.state.streams[stream].last - delivered,
            **fields,
        }
        self.emit(Snap(what="consumer", place=place, data=data), ago)

    def file(self, floor, delivered, pending=(), redelivered=None, *, name="billing", dseq=None, **fields):
        """Emit the consumer's state file. `redelivered` maps a message to its number of redeliveries."""
        data = {
            "stream": "ORDERS",
            "consumer": name,
            "floor": [floor, floor],
            "delivered": [delivered if dseq is None else dseq, delivered],
            "pending": [[seq, seq, 0] for seq in pending],
            "redelivered": list((redelivered or {}).items()),
            **fields,
        }
        self.emit(Snap(what="pending", place="n1", data=data))

    def deliver(self, *seqs, name="billing", client="w1", ago=0.0, **fields):
        for seq in seqs:
            self.deliveries[name] += 1
            self.attempts[name, seq] += 1
            numbers = {"cseq": self.deliveries[name], "attempt": self.attempts[name, seq], **fields}
            reply = f"$JS.ACK.ORDERS.{name}.{numbers['attempt']}.{seq}.{numbers['cseq']}.{17 * 10**17}.0"
            self.emit(
                Deliver(stream="ORDERS", consumer=name, seq=seq, client=client, reply=reply, **numbers), ago
            )

    def answer(self, verb, *seqs, name="billing", **fields):
        for seq in seqs:
            defaults = {"attempt": self.attempts[name, seq] or 1, "client": "w1"}
            self.emit(Ack(stream="ORDERS", consumer=name, seq=seq, verb=verb, **defaults | fields))

    def advisory(self, kind, action, ago=0.0):
        data = {"type": f"io.nats.jetstream.advisory.v1.{kind}_action", "action": action}
        self.emit(Snap(what="advisory", data={**data, "stream": "ORDERS", "consumer": "billing"}), ago)

    def draw(self, *selected, name="billing"):
        """Check the picture, then again with each of these messages selected; return the last scene."""
        scene = check(acks, self.state)
        for seq in selected:
            self.state.selection = f"msg/ORDERS/{seq}@{name}"
            scene = check(acks, self.state)
        self.state.selection = ""
        return scene
