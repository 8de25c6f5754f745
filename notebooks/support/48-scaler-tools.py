def reports(field: str) -> list[dict]:
    """Return the autoscaler's complete reports that have this field."""
    lines = [line for line in lab.programs["scaler"].log().splitlines() if line[:1] + line[-1:] == "{}"]
    return [report for report in map(json.loads, lines) if field in report]


async def watch_scaler() -> None:
    """Wait until the backlog is gone and one worker is left. Stop the autoscaler, and print its readings."""
    async with asyncio.timeout(60):
        while [(reading["backlog"], reading["workers"]) for reading in reports("backlog")[-1:]] != [(0, 1)]:
            await asyncio.sleep(0.1)
    lab.programs["scaler"].stop(grace=35)
    readings = reports("backlog")
    for row in range(12):
        now, backlog, workers = readings[row * (len(readings) - 1) // 11].values()
        seconds = now - readings[0]["time"]
        bar = "█" * (backlog // 2)
        print(f"measured: {seconds:4.1f} s  workers {'●' * workers:4}  backlog {backlog:2} {bar}")
