async def observe(read_backlog) -> list[int]:
    """Call `read_backlog` with three unfinished emails, then with two in progress, and then with none."""
    with suppress(nats.js.errors.NotFoundError):
        await js.delete_stream("SHOP")
    await js.add_stream(name="SHOP", subjects=["shop.*"])
    await js.add_consumer("SHOP", durable_name="mailer", filter_subject="shop.email", ack_policy="explicit")
    await asyncio.gather(*(js.publish(f"shop.{kind}", b"") for kind in ["email", "click", "click"] * 15))
    emails = await js.pull_subscribe_bind("mailer", "SHOP")
    slow, *others = [(await emails.fetch(1))[0] for _ in range(13)]
    for msg in others:
        await msg.ack_sync(timeout=5)
    backlogs = [await read_backlog("SHOP", "mailer")]
    quick, last = [(await emails.fetch(1))[0] for _ in range(2)]
    await quick.ack_sync(timeout=5)
    await last.nak()
    (last,) = await emails.fetch(1)  # a redelivered email still counts only once
    backlogs.append(await read_backlog("SHOP", "mailer"))
    for msg in slow, last:
        await msg.ack_sync(timeout=5)
    return [*backlogs, await read_backlog("SHOP", "mailer")]
