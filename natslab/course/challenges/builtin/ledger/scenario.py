"""The workload and the guarantees of the challenge "Financial ledger"."""

import asyncio
import json
from collections import Counter
from itertools import pairwise
from pathlib import Path
from random import Random
from typing import Any

from nats.aio.client import Client

from natslab.course.challenges.workloads import parse_object, quote, random_ids, read_stream, request, store

STAGE, SEED, SERVERS = "transfers", 0, 1  # the grader replaces these

DUPLICATE_WINDOW = 0.1  # seconds

Entry = dict[str, Any]
accounts: list[str] = []
unused_ids: list[str] = []
booked: dict[str, Entry] = {}  # the opening balances and the accepted transfers, by ID


def balance_of(account: str) -> int:
    """Return what an account's balance must be."""
    signs = ((entry["to"] == account) - (entry["from"] == account) for entry in booked.values())
    return sum(sign * entry["amount"] for sign, entry in zip(signs, booked.values(), strict=True))


def make_entry(source: str, target: str, amount: int) -> Entry:
    """Return an entry with a new ID."""
    return {"id": unused_ids.pop(), "from": source, "to": target, "amount": amount}


async def ask(nc: Client, subject: str, fields: dict[str, Any]) -> bytes:
    """Return the payload of the program's reply."""
    return (await request(nc, subject, fields, 15 if SERVERS == 1 else 30)).data


async def send_transfer(nc: Client, entry: Entry) -> bool:
    """Request a transfer, and return whether it was accepted."""
    reply = await ask(nc, "ledger.transfer", entry)
    status = parse_object(reply).get("status")
    assert status in ("accepted", "rejected"), (
        f"Replies: {entry['id']} got {quote(reply)}, without a valid status."
    )
    if status == "accepted":
        booked[entry["id"]] = entry
    return bool(status == "accepted")


async def transfer(nc: Client, entry: Entry) -> None:
    """Request a transfer while no other is in progress, and check the decision."""
    balance, is_retry = balance_of(entry["from"]), entry["id"] in booked
    accepted = await send_transfer(nc, entry)
    facts = f"{entry['id']} takes {entry['amount']} from {entry['from']}, which has {balance}"
    if is_retry:
        assert accepted, (
            f"Booked once: {entry['id']} was accepted at first, but rejected when it was repeated."
        )
    elif entry["amount"] <= balance:
        assert accepted, f"Fair rejection: {facts}, but it was rejected."
    else:
        assert not accepted, f"No overdraft: {facts}, but it was accepted."


async def check_balance(nc: Client, account: str) -> None:
    """Request an account's balance, and check it after the journal, whose errors would explain it."""
    reply, expected = await ask(nc, "ledger.balance", {"account": account}), balance_of(account)
    if parse_object(reply).get("balance") != expected:
        await check_journal(nc)
        raise AssertionError(f"Current balances: {account} has {expected}, but the reply was {quote(reply)}.")


async def race(nc: Client, source: str, target: str) -> None:
    """Request several transfers at once, of which the account can cover only one."""
    amount = balance_of(source) * 2 // 3
    entries = [make_entry(source, target, amount) for _ in range(6)]
    decisions = await asyncio.gather(*(send_transfer(nc, entry) for entry in entries))
    accepted = [entry["id"] for entry, decision in zip(entries, decisions, strict=True) if decision]
    assert accepted, (
        f"Fair rejection: {source} can cover {entries[0]['id']}, but every transfer was rejected."
    )
    assert len(accepted) == 1, (
        f"No overdraft: {' and '.join(accepted)} were accepted, but {source} covers only one."
    )


async def pass_money_on(nc: Client, first: str) -> None:
    """Move an account's money through new accounts. Each transfer depends on the one before it."""
    chain = [first, *random_ids(Random(SEED), "savings", 16)]
    for number, (source, target) in enumerate(pairwise(chain)):
        await transfer(nc, make_entry(source, target, balance_of(source)))
        if number < 4:  # later, no balance request may make a copy catch up before its next decision
            for _ in range(4):
                await check_balance(nc, target)


async def setup(nc: Client, folder: Path) -> None:
    """Create the journal, with the opening balances. The last account has none."""
    await nc.jetstream().add_stream(
        name="JOURNAL", subjects=["journal.entries"], num_replicas=SERVERS, duplicate_window=DUPLICATE_WINDOW,
        deny_delete=True, deny_purge=True,
    )  # fmt: skip
    random = Random(SEED)
    accounts.extend(random_ids(random, "account", 6 if STAGE == "races" else 3))
    unused_ids.extend(random_ids(random, "transfer", 60))
    # "retries" delays only the first few deliveries from the journal, and one of them must be a transfer.
    for account in accounts[: 1 if STAGE == "retries" else -1]:
        entry = make_entry("bank", account, random.randint(500, 999))
        await store(nc, "journal.entries", entry, entry["id"])
        booked[entry["id"]] = entry


async def workload(nc: Client, folder: Path) -> None:
    """Send the stage's requests, and check each reply."""
    first, second, *_, last = accounts
    if STAGE == "races":
        for source in accounts[:-1]:
            await race(nc, source, last)
        await pass_money_on(nc, last)
        return
    if STAGE == "transfers":
        await check_balance(nc, last)
        await transfer(nc, make_entry(second, last, balance_of(second) + 1))
    part = make_entry(first, second, balance_of(first) // 3)
    await transfer(nc, part)
    everything = make_entry(second, last, balance_of(second))
    await transfer(nc, everything)
    if STAGE == "retries":
        await asyncio.sleep(5 * DUPLICATE_WINDOW)
        for entry in (part, everything, make_entry(first, second, part["amount"])):
            await transfer(nc, entry)
    for account in accounts if STAGE in ("transfers", "retries") else [first]:
        await check_balance(nc, account)


async def check_journal(nc: Client) -> None:
    """Check that the journal has each accepted transfer once, and that replaying it overdraws nobody."""
    balances: Counter[str] = Counter()
    seen: set[str] = set()
    for message in await read_stream(nc, "JOURNAL"):
        entry = booked.get(str(message.fields.get("id")))
        assert entry, f"Booked once: {message} is not an accepted transfer."
        assert entry.items() <= message.fields.items(), (
            f"Booked once: {message} should be {json.dumps(entry)}."
        )
        assert entry["id"] not in seen, (
            f"Booked once: {entry['id']} was booked again at sequence {message.sequence}."
        )
        seen.add(entry["id"])
        balances.update({entry["from"]: -entry["amount"], entry["to"]: entry["amount"]})
        is_covered = entry["from"] == "bank" or balances[entry["from"]] >= 0
        assert is_covered, f"No overdraft: {message} leaves its account at {balances[entry['from']]}."
    for transfer_id in booked:
        assert transfer_id in seen, f"Booked once: {transfer_id} was accepted, but is not in the journal."


async def invariant(nc: Client, folder: Path) -> None:
    """Check the journal."""
    await check_journal(nc)
