async def start_gateway(name: str, history: bool = True) -> None:
    """Start or replace a gateway. Without `history`, it receives only the key's latest value."""
    if name in lab.programs:
        lab.programs[name].remove()
        await config.put(f"status.{name}", b'{"seen": 0}')  # discard its old report
    bug = None if history else ("include_history=True", "include_history=False")
    lab.program(name, [*command("gateway.py", bug), name])


async def rates_after(revision: int) -> dict[str, int | None]:
    """Wait until both gateways have received a revision, and return the rates that they use."""
    rates = {}
    watcher = await config.watch("status.*")
    while len(rates) < 2:
        if (entry := await watcher.updates(30)) and (status := json.loads(entry.value))["seen"] >= revision:
            rates[entry.key.removeprefix("status.")] = status["rate"]
    await watcher.stop()
    return dict(sorted(rates.items()))
