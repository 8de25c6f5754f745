"""Start and stop copies of a command on this machine."""

import asyncio
import json
import logging
import shutil
from asyncio.subprocess import Process
from contextlib import suppress

GRACE = 30  # seconds between SIGTERM and SIGKILL; longer than a fetch plus the longest job


def report(**fields: float | None) -> None:
    """Print one line of JSON."""
    print(json.dumps(fields), flush=True)


async def stop(process: Process) -> None:
    """Send SIGTERM, and kill the process if it has not exited after the grace period."""
    with suppress(ProcessLookupError):  # it has exited already
        process.terminate()
        try:
            await asyncio.wait_for(process.wait(), GRACE)
        except TimeoutError:
            process.kill()
    report(stopped=process.pid, exit_code=await process.wait())


async def resize(processes: list[Process], count: int, command: list[str]) -> None:
    """Start or stop processes until `processes` has `count` of them, and replace those that have died."""
    for process in [process for process in processes if process.returncode is not None]:
        logging.warning("process %d exited with code %d", process.pid, process.returncode)
        report(stopped=process.pid, exit_code=process.returncode)
        processes.remove(process)
    while len(processes) < count:
        program = shutil.which(command[0]) or command[0]  # Windows would not search the PATH first
        processes.append(await asyncio.create_subprocess_exec(program, *command[1:]))
        report(started=processes[-1].pid)
    await asyncio.gather(*map(stop, processes[count:]))
    del processes[count:]
