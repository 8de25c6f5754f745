"""Each reason for which a real server refuses a login is identified, and the suggested change fixes it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from natslab import Lab
from natslab.auth import claims, keys, store
from natslab.auth.logins.refusal import LoginRefused
from tests.kit.streams import go, refusal
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions, stable

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    yield
    go("%natslab down")


def refused(flags: str = "--creds joe.creds") -> LoginRefused:
    error = refusal(f"pub a hi {flags}")
    assert isinstance(error, LoginRefused), error
    return error


def team(flags: str = "", *, push: bool = True) -> tuple[Lab, store.User]:
    lab = Lab.up(auth="jwt")
    go(f"auth account add TEAM {flags}")
    go("auth user add joe TEAM --credential joe.creds")
    if push:
        go("auth account push TEAM")
    assert lab.fleet.operator
    return lab, lab.fleet.operator.account("TEAM").user("joe")


def test_refusal_reasons_for_configured_users(snapshot) -> None:
    lab = Lab.up()
    hashed = repr(go("server passwd --pass s3cret-s3cret-s3cret-s3cret --cost 4"))
    lab.configure(f"""accounts: {{B: {{limits: {{max_connections: 1}}, users: [
        {{user: anna, password: s3cret}}, {{user: ben, password: "{hashed}"}}
        {{user: web, password: s3cret, allowed_connection_types: [WEBSOCKET]}}]}}}}""")
    go("auth nkey gen user --output u.nk")
    texts = []
    for flags, reason, facts in [
        (f"--server {lab.login['servers'][0]}", "no login", ["--user"]),
        ("--user ana --password s3cret", "unknown user", ["ana", "anna"]),
        ("--user anna --password s3cret2", "wrong password", ["anna"]),
        ("--user anna --password 's3cret '", "wrong password", ["anna"]),
        ("--user ben --password s3cret", "wrong password", ["ben"]),
        (f"--user ben --password '{hashed}'", "wrong password", ["bcrypt"]),
        ("--user web --password s3cret", "connection type", ["STANDARD", "WEBSOCKET"]),
        ("--token s3cret", "wrong method", ["token"]),
        ("--nkey u.nk", "unknown nkey", ["nkey"]),
    ]:
        error = refused(flags)
        assert error.reason == reason and mentions(error, *facts) and "s3cret" not in str(error)
        texts.append(stable(error, r"\bU[A-Z2-7]{55}\b"))
    assert texts == snapshot
    go("sub a --user anna --password s3cret")
    assert refused("--user anna --password s3cret").reason == "connection limit"
    for login, reason in (
        ({"user": "anna", "password": "s3cret2"}, "wrong password"),
        ({"token": "s3cret"}, "wrong method"),
    ):
        with pytest.raises(LoginRefused) as caught:
            asyncio.run(lab.connect("x", **login))
        assert caught.value.reason == reason


def test_unpushed_account_is_diagnosed_even_on_timeout() -> None:
    team(push=False)
    early, late = refused("--creds joe.creds --timeout 500ms"), refused()
    assert (early.answer, early.reason, late.reason) == ("timeout", "not pushed", "not pushed")
    go(late.hint.partition(": ")[2])
    go("pub a hi --creds joe.creds")


def test_refusal_reasons_from_the_user_jwt() -> None:
    _, joe = team()
    now, signer = int(time.time()), store.load_seed(joe.issuer(), joe.home)
    start, end = (time.strftime("%H:%M:%S", time.gmtime(now + hours * 3600)) for hours in (1, 2))

    def login(top: dict[str, Any] | None = None, by: str = signer, seed: str = "", **nats: Any) -> str:
        said = joe.claims | (top or {}) | {"nats": joe.nats | nats}
        token = claims.sign(said, by, said.get("nbf"))
        return f"--jwt {token} --seed {seed or store.load_seed(joe.subject, joe.home)}"

    for reason, flags in {
        "expired": login({"exp": now - 5}),
        "not yet valid": login({"nbf": now + 3600}),
        "wrong issuer": login(by=keys.generate_seed("account"), issuer_account=joe.issuer()),
        "unknown account": login(by=keys.generate_seed("account")) + " --timeout 1500ms",
        "wrong seed": login(seed=keys.generate_seed("user"), src=["127.0.0.0/8"]),
        "bad signature": login().replace(".ey", ".ez"),
        "source network": login(src=["10.0.0.0/8"]),
        "time of day": login(times=[{"start": start, "end": end}], times_location="UTC"),
        "bearer": login(bearer_token=True),
        "connection type": login(allowed_connection_types=["MQTT"]),
        "wrong method": "--user joe --password x",
    }.items():
        assert refused(flags).reason == reason
    assert "clock" in refused(login({"nbf": now + 3600})).hint
    go(f"pub a hi {login(src=['10.0.0.0/8', '127.0.0.1/32'])}")


def test_refusal_reasons_from_the_account_jwt() -> None:
    lab, _ = team()
    assert lab.fleet.operator
    go("auth account keys add TEAM sensor")
    go("auth user add dev TEAM --key sensor --credential dev.creds")
    assert refused("--creds dev.creds").reason == "key not pushed"
    go("auth account push TEAM")
    dev = lab.fleet.operator.account("TEAM").user("dev")
    dev.nats["pub"] = {"allow": [">"]}
    dev.save()
    go("auth user credential dev.creds dev TEAM -f")
    assert refused("--creds dev.creds").reason == "out of scope"
    listener = go("sub a --creds joe.creds")
    dev.account.claims["exp"] = int(time.time()) + 3  # the server ignores a JWT that arrives expired
    dev.account.save()
    go("auth account push TEAM")
    assert mentions(listener.wait(20).why, "TEAM", "expired")
    go(refused().hint.partition(": ")[2])
    go("auth account push TEAM")
    go("pub a hi --creds joe.creds")
    go("auth operator add OTHER")
    go("auth account add FAR --operator OTHER")
    go("auth user add far FAR --operator OTHER --credential far.creds")
    go("auth account push FAR --operator OTHER")
    assert refused("--creds far.creds").reason == "wrong issuer"


def test_revoked_client_reports_why_it_was_closed() -> None:
    lab, _ = team()

    listener = go("sub a --creds joe.creds")

    async def thrown_out() -> str:
        client = await lab.connect("joe", user_credentials="joe.creds")
        go("auth user rm joe TEAM --revoke -f")
        go("auth account push TEAM")
        async with asyncio.timeout(TIMEOUT):
            while not client.is_closed:
                await asyncio.sleep(0.01)
        return repr(client)

    assert mentions(asyncio.run(thrown_out()), "User Authentication Revoked", "TEAM")
    assert refused().reason == refusal("bench pub a --msgs 1 --creds joe.creds").reason == "revoked"
    assert mentions(listener.wait().why, "TEAM", "revoked")
