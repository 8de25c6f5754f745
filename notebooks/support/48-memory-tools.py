from collections.abc import Callable

COUNT = 50_000


def read_live_heap(server) -> float:
    """Restart a server, and return the bytes of its heap that survive a garbage collection."""
    server.restart()
    goals = {}
    while len(goals) < 8:
        server.report("profilez", name="allocs")  # creates garbage, which causes collections
        statistics = server.report("expvarz")["memstats"]
        goals[statistics["NumGC"]] = statistics["NextGC"]
    return min(list(goals.values())[3:]) / 2  # Go's next goal is twice the live heap


async def measure_memory(**cases: Callable[[int], tuple[str, dict | None]]) -> dict[str, int]:
    """Fill a stream for each case, a function from a number to a subject's last token and the headers."""
    growth = {}
    with natslab.Lab.start(watch=False, wires=False) as separate:
        before = read_live_heap(separate.server("n1"))
        for name, make_message in cases.items():
            async with await nats.connect(separate.url) as client:
                stream = client.jetstream(timeout=30)
                await stream.add_stream(name=name, subjects=[f"{name}.*"], duplicate_window=24 * 3600)
                for number in range(1, COUNT + 1):
                    token, headers = make_message(number)
                    publish = client.publish if number % 1000 else stream.publish  # waits now and then
                    await publish(f"{name}.{token}", b"", headers=headers)
                assert (await stream.stream_info(name)).state.messages == COUNT
            after = read_live_heap(separate.server("n1"))
            growth[name], before = round((after - before) / COUNT), after
    return growth
