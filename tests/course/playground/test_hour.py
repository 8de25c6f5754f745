"""Left running for an hour, the playground meets no goal by itself, and its memory and files level off."""

import contextlib
import gc
import os
import sys
import time
from collections import Counter

import pytest

from natslab.course.playground import page
from natslab.course.playground.game import TAPE_SIZE
from natslab.course.playground.levels import MAX_STORED
from tests.course.playground.playing import get_counts, playing, use, wait
from tests.kit.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(4000)]

MINUTES = 60
OVERLOAD = 8  # processes that wait for each core; then packers really fall behind, and publishes time out


def measure_files(playground):
    size = 0
    for path in playground.lab.folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            size += path.stat().st_size
    return size


def attend(playground, stack):
    """Show a playground on a page until the stack closes; return the numbers of its messages by kind."""
    messages = Counter()
    shown = page.Page(playground, lambda message: messages.update([message["op"]]))
    shown.receive({"op": "attend", "page": "a"})
    shown.receive({"op": "hello", "stage": "a", "simple": True})
    stack.callback(wait_until, lambda: shown._task.done())
    stack.callback(shown.close)
    return messages


def test_an_hour(tmp_path, monkeypatch):
    monkeypatch.setattr(page, "LEASE", 4000)
    monkeypatch.setattr(page, "find_progress_folder", lambda: tmp_path)
    with contextlib.ExitStack() as stack:
        games = [stack.enter_context(playing(level)) for level in (1, 2, 3, 4, 2, 3, 4)]
        *untouched, overrun, unmanned, stopped = games
        use(overrun, "rate=3", "time/packer-1=6 s")
        use(unmanned, "kill/packer-1", "kill/packer-2", "rate=3")
        use(stopped, "kill/n2", "kill/n3")
        pages = [attend(game, stack) for game in untouched]
        blocks, files, loads, met = [], [], [], {}
        for minute in range(MINUTES):
            for messages in pages:
                messages.clear()
            time.sleep(60)
            assert all(messages.total() - messages["panel"] > 60 for messages in pages)
            loads.append(os.getloadavg()[0] / os.cpu_count())
            for game in untouched:
                for goal in game.goals:
                    if goal.met:
                        met.setdefault((game, goal.text), (minute, goal.reason))
            gc.collect()
            blocks.append(sys.getallocatedblocks())
            files.append([measure_files(game) for game in games])  # which also attends them
            print(minute, blocks[-1], files[-1], loads[-1], flush=True)

        assert max(blocks[-5:]) < 1.03 * max(blocks[: MINUTES * 3 // 4])
        assert max(map(max, files)) < 3_000_000  # the log of a server without peers grows most
        for game in games:
            assert game.lab.tape.cut
            assert game.lab.save(tmp_path / "game.tape").stat().st_size < 1.1 * TAPE_SIZE
        for minute, reason in met.values():
            assert max(loads[max(0, minute - 1) : minute + 2]) > OVERLOAD, reason
        for game in untouched:
            assert sum(get_counts(game).values()) > 55 * MINUTES

        def count_unaccounted():
            [stream] = unmanned.lab.server("n1").streams()
            return stream["state"]["last_seq"] - sum(get_counts(unmanned).values())

        unmanned.pause()
        wait(unmanned, lambda: count_unaccounted() == MAX_STORED)
        use(stopped, "restart/n2")
        wait(stopped, lambda: get_counts(stopped)["packed"] > 20)
        assert get_counts(stopped)["lost"] == 0
