"""An interrupt is reported in two lines, without a traceback, unless it occurs in the user's own code."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import Any

import pytest
from IPython.core.interactiveshell import InteractiveShell

from natslab.magics import interrupts
from tests.kit.shell import ipython
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions


class Interrupted:
    def __repr__(self) -> str:
        raise KeyboardInterrupt


@pytest.fixture
def ip() -> Iterator[Any]:
    ip = ipython()
    take_back = interrupts.install(ip)
    yield ip
    take_back()
    assert ip.showtraceback.__func__ is InteractiveShell.showtraceback
    InteractiveShell.clear_instance()


def test_interrupt_has_a_traceback_only_in_user_code(
    ip: Any, capsys: pytest.CaptureFixture[str], snapshot
) -> None:
    ip.push({"result": Interrupted()})
    assert isinstance(ip.run_cell("result").error_in_exec, KeyboardInterrupt)
    assert capsys.readouterr().out.partition(": ")[2] == snapshot  # the text after the prompt
    ip.run_cell("while True:\n    raise KeyboardInterrupt")
    assert "Traceback" in capsys.readouterr().out


def test_second_ack_in_nats_py_gets_advice(ip: Any, capsys: pytest.CaptureFixture[str]) -> None:
    ran = ip.run_cell("import nats.errors\nraise nats.errors.MsgAlreadyAckdError")
    (advice,) = ran.error_in_exec.__notes__
    assert advice in capsys.readouterr().out


def test_interrupted_await_names_the_statement(ip: Any, capsys: pytest.CaptureFixture[str]) -> None:
    async def interrupted() -> None:
        source = "begun.set()\nawait asyncio.sleep(60)"
        begun = asyncio.Event()
        ip.push({"asyncio": asyncio, "begun": begun})
        cell = asyncio.create_task(ip.run_cell_async(source, transformed_cell=source))
        await asyncio.wait_for(begun.wait(), TIMEOUT)
        cell.cancel()
        await cell

    asyncio.run(interrupted())
    assert mentions(capsys.readouterr().out.splitlines()[0], "await asyncio.sleep(60)")
