BLOCKS, RAFT_LOGS = "A/streams/ORDERS/msgs/*.blk", "*/_js_/S-*/**/*"


def disk_bytes(pattern: str) -> int:
    """Return the total size of the files that match a pattern in the store folders of all servers."""
    total = 0
    for server in lab.servers.values():
        for path in server.store.glob(f"jetstream/{pattern}"):
            with suppress(FileNotFoundError):  # the server may remove a file at any time
                total += path.stat().st_size if path.is_file() else 0
    return total


async def wait_for_files(blocks: int, max_raft_logs: float = float("inf")) -> None:
    """Wait until the message blocks have at least this many bytes, and the RAFT logs at most that many."""
    async with asyncio.timeout(30):
        while disk_bytes(BLOCKS) < blocks or disk_bytes(RAFT_LOGS) > max_raft_logs:
            await asyncio.sleep(0.05)
