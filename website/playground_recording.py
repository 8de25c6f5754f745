"""Record the front page's story in the playground: a packer is killed, and its order goes to the other."""

from __future__ import annotations

import bisect
import hashlib
import itertools
import math
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, TypeVar

import msgspec
from msgspec.structs import replace

from natslab._util.files import write_atomic
from natslab.course.playground.orders import GROUP, STREAM, OrderBook
from natslab.course.playground.playground import Playground
from natslab.course.playground.view import create_flow_player
from natslab.drawing.scene import MIN_WIDTH, TOP
from natslab.errors import CommandError
from natslab.playback.scene_diff import SceneEncoder
from natslab.runtime.lab import Lab
from natslab.tape.tape import Tape
from natslab.tape.work import Job
from natslab.views import flow
from website.recordings import code_digest

LEVEL = 3
ATTEMPTS = 3  # on a busy machine, the packer may finish its order before it is killed
TIMEOUT = 30.0  # seconds, for each thing that the story waits for
FRAME_PERIOD = 0.1  # seconds
READING_TIME = 4.5  # seconds for a step that the server does not time

_SETTINGS = "natslab shop set --ack after --rate 0.5"  # slow enough for one packer, and for a newcomer
_PACKED_BEFORE = 4  # orders before the crash, so that the opening has both packers at work
_KILL_AFTER = 1.0  # seconds of packing, by which the order's dot has arrived
_OPTIONS = flow.Options(noun="order", height=1)  # as low as its parts allow
_WIDE = 720  # the narrowest picture in which the orders flow from left to right
_CROP = {"top": TOP - 8}  # without the room for a headline

T = TypeVar("T")


class _Deviation(Exception):
    """A run did not go as the story's captions say."""


class Step(msgspec.Struct):
    """A part of the story from `t` seconds on: its short name, and the two lines of its caption."""

    t: float
    name: str
    headline: str
    note: str


class Story(msgspec.Struct):
    """A recorded run. Its frames are those of a live view, each with its seconds as "t".

    Each step begins with a complete scene. `start` is the tape time at 0 seconds.
    """

    digest: str
    start: float
    duration: float
    steps: list[Step]
    wide: list[dict[str, Any]]
    narrow: list[dict[str, Any]]


def load_story(path: Path, reuse: bool = False) -> Story | None:
    """Return the story in the file `path`; None if it is missing, damaged or, unless `reuse`, out of date."""
    try:
        story = msgspec.json.decode(path.read_bytes(), type=Story)
    except (FileNotFoundError, msgspec.DecodeError):
        return None
    return story if reuse or story.digest == _compute_digest() else None


def save_story(story: Story, path: Path) -> None:
    """Write a story to the file `path`."""
    write_atomic(path, msgspec.json.encode(story))


def record_story() -> Story:
    """Run the playground, and return the story. Raises CommandError if no run fits."""
    for _ in range(ATTEMPTS):
        playground = Playground(LEVEL)
        try:
            steps = _Run(playground.lab).play()
            return _draw_story(playground.lab.tape, steps)
        except _Deviation as e:
            problem = str(e)
        finally:
            playground.stop()
    raise CommandError(
        f"The playground could not be recorded for the front page: {problem}.",
        "Try again when the machine is less busy. To check the installation, run: natslab doctor",
    )


def _compute_digest() -> str:
    """Return a digest of the code that produces the story."""
    return hashlib.sha256(Path(__file__).read_bytes() + code_digest().encode()).hexdigest()


class _Run:
    """Drives a playground, and follows its tape as the playground's own goals and counts do."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._book = OrderBook(STREAM, GROUP)
        self._position = 0

    def play(self) -> list[Step]:
        """Act the story out, and return its steps in tape time. Raises _Deviation if it goes otherwise."""
        book = self._book
        self._lab.run(_SETTINGS)
        self._wait_for("orders were not packed", lambda: book.totals["done"] >= _PACKED_BEFORE)
        victim, job = self._wait_for("no packer took an order", self._find_new_job)
        self._wait_until(job.started + _KILL_AFTER)
        self._lab.run(f"natslab kill {victim}")
        killed = self._wait_for(
            f"{victim} did not die", lambda: not book.receivers[victim].is_alive and book.now
        )
        order = next(order for order in book.orders.values() if job.seq in order.keys)
        rescuer, again = self._wait_for("its order was not packed", lambda: order.packings)[0]
        packed = max(again.t, again.started + READING_TIME)
        self._wait_until(packed + READING_TIME)
        self._wait_for("its order was not acked", lambda: order.acked)
        consumer = book.ledger.find(STREAM, GROUP)
        if consumer is None or again.attempt != 2 or book.totals["lost"] or book.totals["packed twice"]:
            raise _Deviation("the packer was not killed in the middle of its order")
        name = f"order\N{NO-BREAK SPACE}{order.number}"
        return [
            Step(
                killed - READING_TIME,
                "Orders flow",
                "Two packers share the orders in a stream.",
                "Each finished order is confirmed by an ack.",
            ),
            Step(
                killed,
                "A crash",
                f"{victim} is killed while it packs {name}.",
                f"No ack comes, and the {consumer.ack_wait:g} s ack wait runs out.",
            ),
            Step(
                again.started,
                "Second try",
                f"{name.capitalize()} was delivered again, to {rescuer}.",
                "The stream had kept it.",
            ),
            Step(
                packed,
                "None lost",
                f"{rescuer} has packed {name}. No order is lost.",
                "In the playground, you choose what breaks.",
            ),
        ]

    def _find_new_job(self) -> tuple[str, Job] | None:
        """Return a packer that has only just begun an order, with that job."""
        for name, receiver in self._book.receivers.items():
            for job in receiver.work.working:
                if self._lab.tape.now() < job.started + _KILL_AFTER:
                    return name, job
        return None

    def _wait_until(self, t: float) -> None:
        """Let the shop run until the tape time `t`."""
        time.sleep(max(0, t - self._lab.tape.now()))

    def _wait_for(self, problem: str, find: Callable[[], T | None]) -> T:
        """Follow the tape until `find` returns a true value, and return that; or raise _Deviation."""
        deadline, tape = time.monotonic() + TIMEOUT, self._lab.tape
        while time.monotonic() < deadline:
            for event in tape.between(self._position, tape.head):
                self._position = event.n
                self._book.apply(event)
            if result := find():
                return result
            time.sleep(0.02)
        raise _Deviation(problem)


def _draw_story(tape: Tape, steps: list[Step]) -> Story:
    """Return the story of a tape, whose `steps` are in tape time."""
    player = create_flow_player(tape, _OPTIONS)
    events = tape.order.between(0, tape.head)
    times = list(itertools.accumulate((event.t for event in events), max))  # reports can be out of order
    # A step begins one frame after its event, so that its first scene has the related events too.
    limits = [step.t + FRAME_PERIOD for step in steps] + [steps[-1].t + READING_TIME]

    def draw_frames(width: int) -> Iterator[dict[str, Any]]:
        for first, last in itertools.pairwise(limits):
            encoder = SceneEncoder(controls=False, bounded=False)
            for i in range(math.ceil((last - first) / FRAME_PERIOD)):
                now = first + i * FRAME_PERIOD
                scene = player.scene(events[bisect.bisect_right(times, now) - 1].n, now=now, width=width)
                scene.sentence, scene.note = [], []
                frame = encoder.frame(scene)
                if "scene" in frame:
                    frame["scene"] |= _CROP
                yield {"t": round(now - limits[0], 3), **frame}

    return Story(
        digest=_compute_digest(),
        start=limits[0],
        duration=limits[-1] - limits[0],
        steps=[replace(step, t=round(limits[i] - limits[0], 3)) for i, step in enumerate(steps)],
        wide=list(draw_frames(_WIDE)),
        narrow=list(draw_frames(MIN_WIDTH)),
    )
