"""A lab can stop at any moment, even while its sources are being woken."""

from __future__ import annotations

import threading

import pytest

import natslab
from natslab.loop import loop


@pytest.mark.slow
def test_down_does_not_hang_right_after_a_view_closes() -> None:
    def often() -> None:
        for _ in range(5):
            lab = natslab.Lab.up()
            loop().post(lab._monitor.watch, 1)
            loop().post(lab._monitor.watch, -1)
            lab.down()
        done.set()

    done = threading.Event()
    # A hang must fail this test and not the whole run.
    threading.Thread(target=often, daemon=True).start()
    assert done.wait(90), "natslab.Lab.down() hangs"
