async def find_leader(after: int = 0) -> tuple[int, int]:
    """Wait for a leader whose token is higher than `after`, and return its token and process ID."""
    async with asyncio.timeout(30):
        while True:
            with suppress(TimeoutError):  # there is no leader at the moment
                token, pid = map(int, (await nc.request("leader.who", timeout=0.2)).data.split())
                if token > after:
                    return token, pid


async def freeze_leader(job: str, checks_lease: bool) -> int:
    """Freeze the leader until it is replaced. Return how many copies reply to a job after that."""
    bug = None if checks_lease else ("if lease.held", "if lease.token")
    copies = lab.program("scheduler", command("leader.py", bug), copies=2)
    token, pid = await find_leader()
    (former,) = (copy for copy in copies.copies if copy.pid == pid)
    former.freeze()
    await find_leader(after=token)
    replies, senders = await nc.subscribe(f"done.{job}"), set()
    async with asyncio.timeout(30):
        while not senders:  # on a busy machine, the successor's lease may have lapsed
            await nc.publish(f"leader.{job}", reply=replies.subject)
            with suppress(TimeoutError):
                senders.add((await replies.next_msg(timeout=2)).data.split()[1])
    former.thaw()
    await asyncio.to_thread(former.stop)  # it handles its waiting requests before it exits
    await nc.flush()
    while replies.pending_msgs:
        senders.add((await replies.next_msg()).data.split()[1])
    await replies.unsubscribe()
    copies.remove()
    return len(senders)


async def measure_takeover() -> tuple[float, list[tuple[int, int]]]:
    """Kill the leader. Return the seconds from its last renewal to the takeover, and both leaders."""
    copies = lab.program("scheduler", command("leader.py"), copies=2)
    writes, entries = await locks.watch("leader"), {}
    old_token, old_pid = await find_leader()
    next(copy for copy in copies.copies if copy.pid == old_pid).kill()
    new_token, new_pid = await find_leader(after=old_token)
    while new_token not in entries:
        if entry := await writes.updates(10):
            entries[entry.revision] = entry
    await writes.stop()
    copies.remove()
    last_renewal = entries[max(revision for revision in entries if revision < new_token)]
    gap = entries[new_token].created - last_renewal.created
    return gap.total_seconds(), [(old_token, old_pid), (new_token, new_pid)]
