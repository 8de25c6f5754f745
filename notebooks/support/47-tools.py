streamed = []


async def wait_until_blocked() -> None:
    """Wait until RESULTS has rejected one of the processor's results."""
    async with asyncio.timeout(30):
        while "maximum messages exceeded" not in lab.programs["processor"].log():
            await asyncio.sleep(0.05)


async def read_results() -> None:
    """Be the dashboard: add results to `streamed` until every event is handled and RESULTS is empty."""
    dashboard = await js.pull_subscribe("results.*", durable="dashboard", stream="RESULTS")
    async with asyncio.timeout(40):
        while True:
            info = await js.consumer_info("SALES", "windows")
            if (await js.stream_info("RESULTS")).state.messages:
                for msg in await dashboard.fetch(4):
                    streamed.append((msg.subject.removeprefix("results."), *json.loads(msg.data).values()))
                    await msg.ack_sync(timeout=5)
            elif info.num_pending + info.num_ack_pending == 0:
                return await dashboard.unsubscribe()
            else:
                await asyncio.sleep(0.01)
