"""The trust view, drawn from reports of accounts and logins."""

from msgspec.structs import replace

from natslab.views import trust
from natslab.views.trust.state import MAX_LOGINS, Account, Fault, Trust, User
from tests.views.replay import Replay

OPERATOR, TEAM = Account("OPERATORKEY", "acme"), Account("ACCOUNTKEY", "TEAM")
JOE = User("USERKEYJOE", "joe", "TEAM", "JWT", issuer=TEAM.id)
ANN = User("ann", "ann", "A", "password")
DENIED = "Authorization Violation"


def fault(label):
    return Fault(label, f"because {label}", f"Fix {label}.")


def signed(replay, account=TEAM, *users):
    return replay.snap("trust", Trust("n1", OPERATOR, [account], list(users)))


def test_empty_states_have_distinct_summaries():
    texts = set()
    for replay in (Replay(trust), Replay(trust, is_attached=True), signed(Replay(trust, "NOPE"), TEAM, JOE)):
        assert replay.check() == {}
        texts.add(trust.describe(replay.state))
    assert len(texts) == 3


def test_password_logins_are_summarised_newest_first():
    replay = Replay(trust).snap("trust", Trust("n1", users=[ANN]))
    replay.check()
    replay.snap("login", ANN).check("ann", "password")
    assert replay.state.row("ann").outcome == "accepted"
    guest = User("guest", "", "A", "none")
    replay.snap("login", guest).check()
    replay.snap("login", replace(ANN, answer=DENIED)).check("ann")
    assert replay.state.row("ann").outcome == DENIED
    replay.snap("login", replace(ANN, answer=DENIED, fault=fault("wrong password"))).check(
        "Fix wrong password"
    )
    replay.snap("trust", Trust("n1", users=[replace(ANN, connections=1)])).snap("login", ANN).check("ann")
    assert replay.state.row("ann").outcome == "connected"


def test_a_chain_of_signatures_shows_expiry_and_each_broken_link():
    expiring = replace(JOE, role="reader", valid=(0, 7 * 3600))
    replay = signed(Replay(trust), TEAM, expiring)
    assert replay.check("acme")["user/USERKEYJOE/why"].runs[0][0].startswith("7 h")
    assert replay.controls == []
    signed(replay, replace(TEAM, stale=True), JOE).check("TEAM")
    assert replay.controls == ["nats auth account push TEAM"]
    unpushed = replace(TEAM, kept=False, fault=fault("not pushed"))
    signed(replay, unpushed).check("TEAM", "Fix not pushed")
    assert replay.controls == ["nats auth account push TEAM"]
    signed(replay, TEAM, replace(JOE, fault=fault("revoked"))).check("joe", "because revoked")
    assert "user/USERKEYJOE/refused" in " ".join(replay.snap("login", replace(JOE, answer=DENIED)).check())


def test_only_the_newest_logins_are_kept():
    replay = Replay(trust)
    for n in range(MAX_LOGINS + 1):
        replay.snap("login", replace(ANN, id=str(n)))
    assert list(replay.state.logins) == [str(n) for n in range(1, MAX_LOGINS + 1)]
