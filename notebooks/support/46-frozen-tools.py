async def freeze_holder(fencing: bool) -> tuple[list[str], str]:
    """Freeze the worker that adds Ann until Ben is added. Return the final list, and that worker's log."""
    folder = Path(tempfile.mkdtemp(dir=temporary.name))
    bug = None if fencing else ("guest, lease.token", "guest, 0")
    workers = lab.program("worker", command("guests.py", bug), copies=2, cwd=folder)
    holders, frozen = await locks.watch("guests", ignore_deletes=True), []

    def guests() -> list[str]:
        with closing(sqlite3.connect(folder / "guests.db")) as db:
            return json.loads(db.execute("SELECT names FROM list").fetchone()[0])

    async def look_up(msg) -> None:
        if not frozen:
            entry = await holders.updates(10) or await holders.updates(10)
            frozen.extend(copy for copy in workers.copies if copy.pid == int(entry.value.split()[-1]))
            frozen[0].freeze()
            await js.publish("guests.add", b'{"guest": "ben"}')
        await msg.respond(json.dumps({"name": json.loads(msg.data).title()}).encode())

    directory = await nc.subscribe("directory", cb=look_up)
    await js.publish("guests.add", b'{"guest": "ann"}')
    await until(lambda: guests() == ["Ben"])
    frozen[0].thaw()
    await until(lambda: "Ann" in guests())
    while (await js.consumer_info("GUESTS", "workers")).num_ack_pending:
        await asyncio.sleep(0.02)
    log = frozen[0].log()
    workers.remove()
    await holders.stop()
    await directory.unsubscribe()
    return guests(), log
