"""Permission errors name the rule, and the smallest suggested change fixes them, in every auth mode."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import nats
import pytest

from natslab.auth.grant import Grant
from natslab.errors import NatslabError
from natslab.runtime.lab import Lab
from tests.kit.external_nats import PASSWORD, ExternalNats
from tests.kit.refusals import all_refused
from tests.kit.streams import Bench
from tests.kit.wording import mentions

pytestmark = pytest.mark.lab(fresh=True)


def refusal(go: Bench, line: str) -> str:
    with pytest.raises(NatslabError) as caught:
        go(line)
    return str(caught.value)


@pytest.mark.slow
def test_commands_work_after_the_suggested_changes(lab: Lab, go: Bench) -> None:
    go("stream add JOBS --subjects Jobs --defaults")
    go("consumer add JOBS crew --pull --defaults")
    go("pub Jobs x --count 9 -J")
    go("kv add STOCK")
    go("object add FILES")
    go("reply prices 4")
    for line, subject in {
        "pub News x": "News",
        "sub News --queue q": "News",
        "request prices x": "prices",
        "pub Jobs x -J": "Jobs",
        "stream info JOBS": "$JS.API.STREAM.INFO.JOBS",
        "consumer next JOBS crew": "$JS.ACK.JOBS.crew.>",
        "kv put STOCK tea 1": "$KV.STOCK.tea",
        "kv watch STOCK": "$JS.API.STREAM.INFO.KV_STOCK",
        "object info FILES": "$JS.API.STREAM.INFO.OBJ_FILES",
    }.items():
        lab.add_user("ann", pub_deny=">", sub_allow="_INBOX.>")
        said: list[str] = []
        while True:
            try:
                go(f"{line} --user ann --timeout 10m")
                break
            except NatslabError as e:
                said.append(e.what)
            assert mentions(said[-1], "ann") and len(said) < 6, (line, said)
            go("natslab permissions allow ann")
        assert mentions(said, subject), line


@pytest.mark.parametrize("lab", [{"auth": "nkeys"}, {"auth": "jwt"}], indirect=True)
def test_requester_and_responder_violations_are_explained(
    lab: Lab, go: Bench, wait_for: Callable[..., float], snapshot
) -> None:
    lab.add_user("shop", sub_allow="orders.*")
    lab.add_user("pricer", pub_deny=">")
    pricer = go("reply prices 4 --user pricer")
    text = refusal(go, "request prices tea --user shop")
    assert mentions(text, "_INBOX.>", '["orders.*"]', "--inbox-prefix _INBOX_shop", "permissions allow shop")
    assert text == snapshot
    go("natslab permissions allow shop")
    ask = "request prices tea --user shop --inbox-prefix _INBOX_shop"
    wait_for(lambda: mentions(refusal(go, f"{ask} --timeout 200ms"), "pricer", "publish"))
    assert "allow_responses" in repr(go("natslab permissions why pricer"))
    pricer.stop()
    go("natslab permissions allow pricer")
    go("reply prices 4 --user pricer")
    assert "4" in repr(go(ask))


@pytest.mark.parametrize("lab", [{"auth": "jwt"}], indirect=True)
def test_violation_names_the_scoped_signing_key(lab: Lab, go: Bench, tmp_path: Path, snapshot) -> None:
    go("auth account keys add A sensor --pub-allow 'heat.{{tag(room)}}.{{name()}}'")
    go("auth account push A")
    go(f"auth user add s1 A --key sensor --tags room:hall --credential {tmp_path}/s1")
    go(f"pub heat.hall.s1 20 --creds {tmp_path}/s1")
    said = refusal(go, f"pub heat.hall.s2 20 --creds {tmp_path}/s1")
    assert mentions(said, '["heat.hall.s1"]', "sensor") and "%" not in said and said == snapshot
    assert lab.permissions.matrix().outcome("s1", "publish", "heat.hall.s1") == "allowed"


@pytest.mark.parametrize("lab", [{"auth": "callout"}], indirect=True)
def test_violation_names_the_auth_callout_grant(lab: Lab, go: Bench) -> None:
    lab.callout.use(lambda request: Grant("cook", pub_allow=["tea"]))
    for verb in ("pub Pay x", "bench pub Pay --msgs 10"):
        said = refusal(go, f"{verb} --token open-sesame")
        assert mentions(said, "cook", "Pay", '["tea"]', "auth callout")
    assert list(lab.permissions.matrix().users) == ["cook"]


def test_violation_names_default_permissions(lab: Lab, go: Bench, snapshot) -> None:
    lab.configure(
        "accounts { B { default_permissions: {pub: 'a.*'}, users: [{user: bo, password: open-sesame}] } }"
    )
    said = refusal(go, "pub a.b.c x --user bo --password open-sesame")
    assert mentions(said, '["a.*"]', "default_permissions") and said == snapshot
    assert refusal(go, "natslab permissions allow bo") == snapshot


def test_an_empty_allow_list_allows_everything(lab: Lab, go: Bench) -> None:
    lab.configure("accounts { B { users: [{user: bo, password: open-sesame, permissions: {pub: []}}] } }")
    go("pub a x --user bo --password open-sesame")
    assert lab.permissions.matrix("a").outcome("bo", "publish", "a") == "allowed"


def test_external_server_is_queried_for_permissions(go: Bench, tmp_path: Path, snapshot) -> None:
    user = "{{user: {}, password: {}, permissions: {{publish: {{deny: '{}'}}}}}}"
    users = f"{user.format('bo', PASSWORD, 'Pay')}, {user.format('mute', PASSWORD, '>')}"
    with ExternalNats(tmp_path, users=users) as shop:
        assert mentions(refusal(go, f"request Pay x --server {shop.url('bo')}"), '["Pay"]')
        assert refusal(go, f"pub Pay x --server {shop.url('mute')}") == snapshot


def test_invalid_permissions_commands_are_refused(go: Bench, snapshot) -> None:
    table = {
        "try a..b": "a..b",
        "try --user nobody": "nobody",
        "try a --again": "--again",
        f"try {' '.join(map(str, range(201)))}": "200",
        "allow app": "app",
        "needs nobody": "nobody",
    }
    assert list(all_refused(NatslabError, table, "natslab permissions {}").values()) == snapshot


@pytest.mark.parametrize("lab", [{}, {"auth": "nkeys"}, {"auth": "jwt"}], indirect=True)
def test_why_reads_plain_client_violations_from_the_log(lab: Lab, go: Bench, snapshot) -> None:
    lab.add_user("ann", pub_allow="menu", sub_allow="menu")

    async def ignore(error: Exception) -> None: ...

    async def work() -> None:
        async with await nats.connect(**lab.login_of("ann"), name='a:"till', error_cb=ignore) as plain:
            await plain.subscribe(plain.new_inbox())
            await plain.subscribe("jobs", queue="crew")
            await plain.publish("News")
            await plain.flush()
            await plain.flush()  # the first may overtake what was buffered

    lab.run_coroutine(work())
    go("pub menu x --user ann")
    refusal(go, "pub own x --user ann")
    for _ in range(2):
        said = str(go("natslab permissions why"))
        assert [one.client for one in lab.permissions.violations] == ["ann", *['a:"till'] * 3]
    assert mentions(said, "ann", "_INBOX.>", "jobs", "crew", '"News"')
    assert said == snapshot
    go("natslab permissions allow ann")
    go("pub News x --user ann")


def test_events_respect_the_users_account_and_rules(lab: Lab, go: Bench) -> None:
    lab.add_account("SHOP")
    lab.add_user("ann", "SHOP")
    lab.add_user("deaf", sub_deny=">")
    assert mentions(refusal(go, "events --user deaf"), "deaf", "subscribe")
    heard = go("events --js-advisory --filter stream_action --user ann")
    go("stream add OTHER --subjects a --defaults")
    go("stream add OWN --subjects a --defaults --user ann")
    heard.wait(count=1)
    assert [one["stream"] for one in heard.events] == ["OWN"]
