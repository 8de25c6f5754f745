"""A program's output is read even if the event loop is never woken for it."""

import asyncio
from types import SimpleNamespace

from natslab._system import pipes
from tests.kit.systems import posix_only
from tests.kit.waiting import TIMEOUT


@posix_only
def test_on_macos_a_write_that_is_larger_than_the_pipe_ends(tmp_path, monkeypatch):
    monkeypatch.setattr(pipes, "sys", SimpleNamespace(platform="darwin"))

    async def write_and_read():
        asyncio.get_running_loop().add_reader = lambda *_: None  # kqueue stays silent there
        pipe, received = pipes.OutputPipe(tmp_path / "output"), bytearray()
        pipe.watch(lambda: received.extend(pipe.read()))
        try:
            await asyncio.wait_for(asyncio.to_thread(pipe.path.write_bytes, b"x" * 200_000), TIMEOUT)
            return received + pipe.read()
        finally:
            pipe.close()

    assert len(asyncio.run(write_and_read())) == 200_000
