"""Why a login was refused, for configurations and claims that a default lab does not have."""

import time

import pytest
import trustme

from natslab.auth import claims, keys
from natslab.auth.logins import chain, configured, mapped
from natslab.auth.logins.attempt import CLOSED, TIMEOUT, Attempt
from natslab.auth.logins.decision import Decision
from natslab.auth.logins.refusal import review
from tests.kit.wording import mentions

VIOLATION = "Authorization Violation"
TOKEN = {"authorization": {"token": "sesame"}}
USERS = {"authorization": {"users": [{"user": "ann", "password": "pw"}]}}


def bearer_jwt(**fields):
    content = claims.new_user("joe", keys.public_key(keys.generate_seed("user")))
    content["nats"] |= {"bearer_token": True, **fields.pop("nats", {})}
    return claims.sign(content | fields, keys.generate_seed("account"))


@pytest.mark.parametrize(
    ("settings", "sent", "user", "reason"),
    [
        (TOKEN, {"auth_token": "sesame"}, "", None),
        (TOKEN, {"auth_token": "other"}, "", "wrong token"),
        (TOKEN, {"user": "ann", "pass": "pw"}, "", "wrong method"),
        (TOKEN, {}, "", "no login"),
        (USERS, {"user": "ann", "pass": "pw"}, "ann", None),
        (USERS, {"user": "ann", "pass": "other"}, "ann", "wrong password"),
        (USERS, {"jwt": "ey"}, "", "wrong method"),
        (USERS | {"no_auth_user": "ann"}, {}, "ann", None),
    ],
)
def test_login_is_checked_against_configured_credentials(settings, sent, user, reason):
    verdict = configured.judge(Attempt({}, sent), settings)
    assert verdict.user == user
    assert (verdict.reason and verdict.reason.label) == reason


@pytest.mark.parametrize(
    ("entry", "method"),
    [
        ({"nkey": "U"}, "nkey"),
        ({"pass": "$2a$11$x"}, "bcrypt"),
        ({"password": "x"}, "password"),
        ({}, "none"),
    ],
)
def test_auth_method_of_a_configured_user(entry, method):
    assert configured.method(entry) == method


def test_jwt_is_checked_alone_if_the_operator_is_unknown():
    def reason(token):
        error = review(Attempt({"client_ip": "127.0.0.1"}, {"jwt": token}, answer=VIOLATION))
        return error and error.reason

    now = int(time.time())
    assert reason(bearer_jwt()) is None
    assert reason(bearer_jwt(exp=now - 1)) == "expired"
    assert reason(bearer_jwt(nats={"src": "10.0.0.0/8"})) == "source network"
    assert reason(bearer_jwt(nats={"bearer_token": False})) == "wrong seed"
    assert reason(claims.sign({"nats": {}}, keys.generate_seed("account"))) == "bad signature"
    early = chain.judge(Attempt({}, {"jwt": bearer_jwt(nbf=now + 600)}), None).reason
    assert mentions(early.why, 10) and mentions(early.fix, "nbf")


@pytest.mark.parametrize(("info", "answer"), [({}, ""), ({}, TIMEOUT), ({"tls_verify": True}, CLOSED)])
def test_a_jwt_is_not_blamed_without_a_refusal_of_the_login(info, answer):
    assert review(Attempt(info, {"jwt": bearer_jwt(exp=1)}, answer=answer)) is None


def test_jwt_connection_limit_hint_suggests_account_edit():
    answer = "maximum account active connections exceeded"
    error = review(Attempt({}, {"jwt": bearer_jwt()}, answer=answer))
    assert error.reason == "connection limit" and mentions(error.hint, "auth account edit", "--connections")


def test_mapped_certificate_with_wrong_connection_type(tmp_path):
    trustme.CA().issue_cert("till.example").cert_chain_pems[0].write_to_path(tmp_path / "till.pem")
    settings = {"accounts": {"A": {"users": [{"user": "till.example", "allowed_connection_types": "MQTT"}]}}}
    verdict = mapped.judge(Attempt({}, {}, certificate=str(tmp_path / "till.pem")), settings)
    assert (verdict.user, verdict.account, verdict.reason.label) == ("till.example", "A", "connection type")


@pytest.mark.parametrize(
    ("answer", "reason"),
    [("", None), ("User Authentication Expired", "expired"), (VIOLATION, "grant dropped")],
)
def test_reason_for_a_granted_login_that_the_server_closes(answer, reason):
    verdict = Decision("id", 1, "phone", "granted", user="ann", account="A").verdict(answer)
    assert (verdict.user, verdict.reason and verdict.reason.label) == ("ann", reason)
