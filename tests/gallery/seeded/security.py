"""Accounts, permissions, a chain of trust, and alert rules."""

import asyncio
import contextlib

from natslab.errors import NatslabError
from natslab.runtime.lab import Lab
from tests.gallery.recording import system


@system("accounts", "permissions")
async def tenants(lab, names):
    account, user = names.stream(is_ascii=True)[:32], names.name(is_ascii=True)[:32]
    events, service, private = names.subject(8), names.subject(), names.subject()
    lab.run(f"natslab account add {account}")
    lab.run(f"natslab user add {user} --account {account}")
    lab.run(f"natslab account export {account} '{events}.>'")
    lab.run(f"natslab account export {account} {service} --service")
    lab.run(f"natslab account import A '{events}.>' --from {account} --prefix shop")
    lab.run(f"natslab account import A {service} --from {account}")
    lab.run("sub 'shop.>'")
    lab.run(f"pub {private} 1 --user {user}")
    lab.run(f"pub {events}.a 1 --count 3 --user {user}")
    for subject in (service, private):
        user = names.name(is_ascii=True)[:32]
        lab.run(f"natslab user add {user} --pub-allow {subject} --sub-allow '_INBOX.>'")
    with contextlib.suppress(NatslabError):
        lab.run(f"pub {service} 1 --user {user}")
    lab.run("natslab permissions try")


@system("trust", start=lambda names: Lab.up(auth="jwt"))
async def operator(lab, names):
    for is_pushed in (True, False):
        account = names.stream(is_ascii=True)
        lab.run(f"auth account add {account}")
        if is_pushed:
            lab.run(f"auth account push {account}")
        for user in (names.name(is_ascii=True) for _ in range(2)):
            creds = lab.fleet.folder / f"{user}.creds"
            lab.run(f"auth user add {user} {account}")
            lab.run(f"auth user credential '{creds}' {user} {account} --expire 1h")
            with contextlib.suppress(NatslabError):
                lab.run(f"pub prices 1 --creds '{creds}'")


@system("alerts")
async def outage(lab, names):
    metrics = lab.metrics(speed=240)
    lab.mark("fault", f"{names.name()} hangs")
    lab.run("natslab kill n1")
    await asyncio.to_thread(metrics.wait, "server-silent")
    lab.run("natslab restart n1")
