"""Hand-written and seeded systems for the flow view, and a check that its marks do not overlap."""

import random
from itertools import combinations

from msgspec.structs import replace

from natslab.drawing.layout import overlaps_any
from natslab.drawing.scene import Circle, Group, Rect
from natslab.tape.event import Ack, Conn, Deliver, End, Pub, Recv, Store, Sub
from natslab.tape.observations.faults import SEVERED
from natslab.views import flow
from tests.views.pictures import assert_inside, assert_legible, find_covered_texts, keyed, keys, text_boxes
from tests.views.replay import Replay

EMBEDDED = flow.Options(noun="order", height=448, client_slot=(250, 24), add_slot=True)


class System(Replay):
    """Feeds the flow view the events of whole operations."""

    VIEW = flow

    def __init__(self, *of):
        self.events = []
        super().__init__(self.VIEW, *of)
        self.stored, self.delivered = {}, {}

    def add(self, *events, after=0.001):
        self.events += events
        return super().add(*events, after=after)

    def connect(self, name, pattern="", queue="", works=False):
        self.add(Conn(client=name, no=1, place="n1"))
        if pattern:
            self.add(Sub(client=name, sid=1, subject=pattern, queue=queue))
        return self.work(name, "ready") if works else self

    def kill(self, name):
        return self.add(Conn(client=name, no=1, state="closed", why=SEVERED))

    def work(self, name, state, **fields):
        return self.snap("work", {"client": name, "state": state, **fields})

    def publish(self, subject, *receivers, by="shop", reply="", after=0.2):
        """Publish a core message, and return its id."""
        id = f"c/1/{self.n}"
        self.add(Pub(id=id, client=by, subject=subject, reply=reply, traced=True), after=after)
        self.add(End(of="trace", id=id, outcome="delivered" if receivers else "nobody"))
        self.add(*(Recv(id=id, client=name, sid=1, subject=subject, reply=reply) for name in receivers))
        return id

    def create(self, stream="S", **config):
        self.stored[stream] = 0
        self.snap("stream", {"name": stream, "config": {"subjects": [f"{stream}.>"], **config}})
        return self.add_consumer("c", stream)

    def add_consumer(self, name, stream="S", **config):
        self.delivered[stream, name] = 0
        return self.snap("consumer", {"stream": stream, "name": name, "config": {"ack_wait": 5e9, **config}})

    def store(self, stream="S", by="shop", number=0, confirmed=True):
        id, fields = f"c/1/{self.n}", {"subject": f"{stream}.new", "payload": str(number).encode()}
        if number:
            self.work(by, "sending", id=id, number=number)
        self.stored[stream] += 1
        self.add(Pub(id=id, client=by, reply="_INBOX.x", **fields), after=0.2)
        self.add(Store(stream=stream, seq=self.stored[stream], **fields))
        return (
            self.add(Store(stream=stream, seq=self.stored[stream], id=id, client=by)) if confirmed else self
        )

    def deliver(self, name, seq, stream="S", attempt=1, consumer="c"):
        cseq = self.delivered[stream, consumer] = self.delivered[stream, consumer] + 1
        self.add(Deliver(stream=stream, consumer=consumer, seq=seq, cseq=cseq, attempt=attempt, client=name))
        return self.work(name, "started", stream=stream, seq=seq, seconds=2)

    def ack(self, name, seq, stream="S"):
        """Ack a message, and let the time pass for which the ack travels."""
        return self.add(Ack(stream=stream, consumer="c", seq=seq, verb="ack", client=name)).server(
            "n1", "up", after=0.5
        )

    def draw(self, options=None, **settings):
        return flow.draw(replace(self.state, **settings), options or flow.Options())

    def dots(self, prefix, options=None):
        """Return (number, colour) of the resting dots whose keys begin with `prefix`, from left to right."""
        marks = keyed(self.draw(options))
        dots = sorted((m.x, key) for key, m in marks.items() if key.startswith(prefix) and m.message)
        return [
            (int(marks[f"{k}/face/n"].runs[0][0]), marks[f"{k}/face/o"].classes.split()[1]) for _, k in dots
        ]


def grow_system(seed, steps=240):
    """Yield a random system after each of its operations."""
    rng, system = random.Random(seed), System()
    stems = ["w", "packer-", "a-rather-long-name-of-a-service-", "倉庫", "WWWWWWWW"]
    names = [f"{rng.choice(stems)}{i}" for i in range(rng.choice([1, 3, 8, 30]))]
    system.state.numbered = rng.choice([0, 950])
    for name in names:
        system.connect(name, rng.choice(["", "w.*", ">"]), rng.choice(["", "q"]), rng.random() < 0.5)
    for i in range(rng.choice([0, 1, 12])):
        sources = [{"name": each} for each in system.stored if rng.random() < 0.1]
        system.create(f"{rng.choice(['', 'KV_'])}{rng.choice(stems).upper()}{i}", sources=sources)
    for _ in range(steps):
        name, other, roll = rng.choice(names), rng.choice(names), rng.random()
        stream = rng.choice([*system.stored] or [""])
        consumer = rng.choice([each for owner, each in system.delivered if owner == stream] or [""])
        if roll < 0.06:
            (system.kill if roll < 0.03 else system.connect)(name)
        elif roll < 0.1:
            system.work(name, "retrying", number=rng.randrange(1, 2000))
        elif roll < 0.5 or not stream:
            subject = f"{rng.choice([*stems, *names])}.{rng.randrange(4)}"
            id = system.publish(subject, *[other] * (roll > 0.2), by=name, after=rng.choice([0.001, 0.3]))
            if roll > 0.4:
                system.work(other, "started", id=id, seconds=1)
        elif roll < 0.8:
            system.store(stream, name)
        elif roll < 0.84:
            system.add_consumer(other, stream, filter_subject=f"{stream}.{rng.choice(['new', name])}")
        elif (seq := system.delivered[stream, consumer] + 1) <= system.stored[stream]:
            system.deliver(name, seq, stream, consumer=consumer)
            if roll > 0.9 and consumer == "c":
                system.ack(name, seq, stream)
        yield system


def _list_shapes(marks, dx=0, dy=0):
    for mark in marks:
        if isinstance(mark, Group):
            yield from _list_shapes(mark.marks, dx + mark.x, dy + mark.y)
        elif isinstance(mark, Circle):
            yield (
                mark.key,
                (dx + mark.x - mark.r, dy + mark.y - mark.r, dx + mark.x + mark.r, dy + mark.y + mark.r),
            )
        elif isinstance(mark, Rect):
            yield mark.key, (dx + mark.x, dy + mark.y, dx + mark.x + mark.w, dy + mark.y + mark.h)


def locate(scene):
    """Return the left, top, right and bottom of each rectangle and circle, by key."""
    return dict(_list_shapes(scene.marks))


def assert_apart(scene):
    """Assert that no boxes overlap, nor any dots, slots and texts, and that none of these crosses a box."""
    assert_legible(scene)
    assert_inside(scene)
    assert max(keys(scene).values()) == 1
    shapes = locate(scene)
    assert not (covered := find_covered_texts(scene)), covered
    frames = {key: box for key, box in shapes.items() if key.endswith("/box")}
    solids = {key: box for key, box in shapes.items() if key.endswith("/face/o") or key.startswith("slot/")}
    texts = {box.key: box[2:] for box in text_boxes(scene) if not box.key.endswith("/face/n")}
    for group in (frames, solids):
        for a, b in combinations(group, 2):
            assert not overlaps_any(group[a], [group[b]]), (a, b)
    for key, box in texts.items():
        assert not overlaps_any(box, solids.values()), key
    for key, box in (texts | solids | frames).items():
        assert box[3] <= scene.height, key
        for x0, y0, x1, y1 in (frame for frame in frames.values() if overlaps_any(box, [frame])):
            assert x0 <= box[0] and y0 <= box[1] and box[2] <= x1 and box[3] <= y1, key
