"""The trust view, checked against the outcome of real logins."""

from __future__ import annotations

import contextlib
import re
from pathlib import Path

import pytest

from natslab import Lab
from natslab.errors import ClientError
from natslab.tape.event import Snap
from natslab.views import trust
from tests.kit.streams import go
from tests.kit.wording import mentions
from tests.views.pictures import check, snapshotted


def logins_after(lab: Lab, *lines: str) -> dict[str, tuple[str, str]]:
    """Run the commands, ignoring client errors, and return each user's last login outcome and fault."""
    for line in lines:
        with contextlib.suppress(ClientError):
            go(line)
    return {
        row.name: (row.outcome, row.fault.label if row.fault else "")
        for row in lab.view("trust").state.rows()
    }


def observed(lab, kind):
    lab.settle()
    return [each for each in lab.view("trust").player.story(lab.tape.head).observations if each.kind == kind]


@pytest.mark.slow
def test_each_experiment_has_its_logins_and_revoked_tokens():
    with Lab.up(auth="callout") as lab:
        for _ in range(2):
            lab.view("trust").picture()
            logins_after(lab, *(f"pub a b --token {lab.callout.issue('cem')}" for _ in range(2)))
            lab.callout.revoke(lab.callout.issue("ann"))
            assert len(observed(lab, "logged in")) == len(observed(lab, "token revoked")) == 1


@pytest.mark.slow
def test_the_chain_from_signing_to_revocation(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    with Lab.up(auth="jwt") as lab:
        go("auth account add TEAM")
        assert not [event for event in lab.tape.between(0, lab.tape.head) if event.source == "logins"]
        snapshotted(logins_after(lab, "auth user add joe TEAM --credential j")["joe"])
        assert snapshotted(logins_after(lab, "pub a b --creds j --timeout 500ms")["joe"])[:1] == ("timeout",)
        (push,) = trust.draw(lab.view("trust").state).controls
        snapshotted(logins_after(lab, push.line)["joe"])
        listener = go("sub a --creds j")
        assert logins_after(lab, "auth user rm joe TEAM --revoke -f")["joe"] == ("connected", "")
        assert mentions(snapshotted(trust.describe(lab.view("trust").state)), "TEAM")
        assert [each.detail for each in observed(lab, "revoked")] == ["joe"]
        go(push.line)
        listener.wait()
        assert logins_after(lab)["joe"] == ("User Authentication Revoked", "revoked")
        refusal = next(
            e
            for e in lab.tape.between(0, lab.tape.head)
            if "Authentication Revoked" in str(getattr(e, "data", {}).get("answer"))
        )
        row = lab.view("trust").player.at(refusal.n).row("joe")
        assert row.refused and not row.account.stale


@pytest.mark.slow
def test_passwords_and_a_token() -> None:
    with Lab.up() as lab:
        gate = lab.token_server()
        snapshotted(logins_after(lab, "pub a b --user ann --password s3cret")["ann"][1])
        assert logins_after(lab, "natslab user add ann", "sub a --user ann")["ann"] == ("connected", "")
        snapshotted(logins_after(lab, f"pub a b -s {gate.url} --token s3cret")["(no name)"][1])
        assert logins_after(lab, f"pub a b -s {gate.url} --token {gate.token}")["(no name)"] == (
            "accepted",
            "",
        )
        assert not re.search(f"s3cret|{gate.token}", repr(lab.tape.between(0, lab.tape.head)))
    assert gate.server.state == "down"


@pytest.mark.slow
def test_a_configured_sys_is_shown_and_the_labs_own_is_not() -> None:
    with Lab.up() as lab:
        lab.configure("accounts { SYS { users: [{user: sys, password: tea}] } }")
        shown = logins_after(lab, "sub a --user sys --password tea")
        assert shown["sys"] == ("connected", "")
        assert "natslab-sys" not in shown


@pytest.mark.parametrize("operator", [{"id": "O" * 56, "name": "W" * 60}, None])
def test_users_with_faults_are_shown_among_many(operator: dict[str, str] | None) -> None:
    names = [f"{'W' * 50}<{letter}>" for letter in "abcdefghi"]
    users = [
        {
            "id": a + u,
            "user": u,
            "account": a,
            "method": "nkey",
            "issuer": f"A{a}" if operator else "",
            "valid": [0, 90],
        }
        for a in names
        for u in names
    ]
    broken = {**users.pop(), "fault": {"label": "revoked", "why": "it is revoked", "fix": "Make another."}}
    accounts = [{"id": f"A{name}", "name": name} for name in names if operator]
    state = trust.start(())
    trust.fold(
        state,
        Snap(what="trust", data={"operator": operator, "accounts": accounts, "users": [*users, broken]}),
    )
    check(trust, state)
    assert broken["fault"]["label"] in trust.describe(state)[0]
    assert mentions(snapshotted(trust.table(state).rows[-1][-1]), 3, 39)
