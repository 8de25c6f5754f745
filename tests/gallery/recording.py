"""Run a system on real servers, and keep its tape for drawing."""

import asyncio
from collections.abc import Callable
from typing import NamedTuple

import natslab
from natslab.runtime.lab import Lab


class System(NamedTuple):
    name: str
    run: Callable  # an async function of the lab and, for a seeded system, its names
    views: tuple  # names of views, or tuples of a name and filters
    start: Callable  # of the lab; for a seeded system it receives the names


def system(*views, start=lambda *names: Lab.up()):
    """Make an async function a System, whose result is worth seeing in these views."""
    return lambda run: System(run.__name__, run, views, start)


def record(system, path, *names):
    """Run a system in a new lab and save the tape to `path`. Return the views, each with its filters.

    A system whose filters depend on its names returns further views.
    """

    async def play(lab):
        views = [*system.views, *(await system.run(lab, *names) or ())]
        views = [(view,) if isinstance(view, str) else tuple(view) for view in views]
        for view in views:
            await asyncio.to_thread(lab.view(*view).describe)  # some views poll only once they are read
        await asyncio.to_thread(lab.save, path, force=True)
        return views

    lab = system.start(*names)
    try:
        return asyncio.run(play(lab))
    finally:
        lab.down()


def open_player(path, view):
    """Return the player of a view, with its filters, for a saved tape."""
    return natslab.open(path).view(*view).player


async def subscribe(lab, name, subject, queue="", **options):
    """Connect a client that receives a subject's messages and does nothing with them."""

    async def ignore(message):
        pass

    client = await lab.connect(name, **options)
    await client.subscribe(subject, queue=queue, cb=ignore)
    await client.flush()
    return client


async def store(client, subject, count):
    """Publish messages to a stream, one after the other; `{}` in the subject is a message's index."""
    for i in range(count):
        await client.jetstream().publish(subject.format(i), b"%d" % i)


async def fetch(client, stream, consumer, count, ack=True):
    """Fetch this many messages from a pull consumer, and return them. They are acked if `ack`."""
    subscription = await client.jetstream().pull_subscribe_bind(consumer, stream)
    messages = []
    while len(messages) < count:
        messages += await subscription.fetch(min(count - len(messages), 200), timeout=10)
    for message in messages if ack else ():
        await message.ack()
    await client.flush()
    return messages
