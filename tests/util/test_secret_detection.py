"""Programs, replay commands, recorded commands and `explain` agree on what is a secret."""

import shlex

import pytest

from natslab.commands.common.context import mask_credentials
from natslab.explain.log_lines import mask_secrets
from natslab.tools.explorer.programs import prepare_shell
from natslab.tools.explorer.replay import Replay


def show_everywhere(flag, text):
    """Return the value of --env or --workload as each part of natslab prints it."""
    line, env = (":", dict([text.split("=", 1)])) if flag == "--env" else (text, {})
    env["PYTEST_CURRENT_TEST"] = ""  # it repeats the text
    return [
        prepare_shell("--workload", line, env).secrets.mask(text),
        shlex.split(Replay("x", [flag, text], []).command)[-1],
        shlex.split(mask_credentials(shlex.join(["natslab", "explore", flag, text])))[-1],
        mask_secrets(text),
    ]


@pytest.mark.parametrize(
    "text",
    """SECRET_KEY=lion PGPASSWORD=lion db.pass=lion clientSecret=lion SECRET_KEY_BASE=lion RCONPW=lion
    SHOP_KEY=lion7391x PAY=sk_live_lion12345678 DB=postgres://u:lion@db DSN=u:lion@tcp(db)/shop
    DB=Server=db;Pwd=lion;Port=1 HOOK=https://h/x?a=1&token=lion CONFIG={"apiKey":"lion"}
    SHOP=lion7Gq92kdX0pLm3Zr8Tw1B""".split(),
)
def test_secret_variable_is_masked(text):
    assert "lion" not in str(show_everywhere("--env", text))


@pytest.mark.parametrize(
    "text",
    """PORT=8000 APP_ENV=test STREAM=E2E_ORDERS_x7f3a9 DURABLE=aB3dE5gH7jK9mN1pQ3sT5v ROUTING_KEY=eu.x7f3a9
    TOKEN_TTL=3600 TOKEN_URL=https://h/token PASSWORD_FILE=/run/db MAX_TOKENS=4096 BYPASS=cache
    DB=postgres://db:5432/shop FROM=shop@example.com RUN_ID=0123456789abcdef0a1b2c3d4e5f6a7b""".split(),
)
def test_setting_is_unchanged(text):
    assert set(show_everywhere("--env", text)) == {text}


@pytest.mark.parametrize(
    "text", ["EMPTY_PASSWORD=yes", "PRIVATE_KEY=./a.pem", "KEY=orders.eu", "SUBJECT_NEW_PASSWORD=user.reset"]
)
def test_setting_with_a_suspicious_name_is_masked_only_in_logs(text):
    assert set(show_everywhere("--env", text)[:-1]) == {text}


@pytest.mark.parametrize(
    "line",
    [
        'curl -H "Authorization: Bearer lion" h',
        "curl -H 'X-API-Key: lion' h",
        "curl -H 'Cookie: session=lion' h",
        "curl -su ann:lion h",
        """curl -d '{"password": "lion"}' h""",
        "docker exec db sh -c 'mysql -uroot -plion shop'",
        "redis-cli -a lion flushall",
        "load --secret-key lion",
        "load -u ann -p lion",
        "cd a&&PGPASSWORD=lion psql",
        "echo lion | docker login --password-stdin",
    ],
)
def test_secret_in_a_command_is_masked(line):
    assert "lion" not in str(show_everywhere("--workload", line))
    assert "lion" not in Replay("x", [], shlex.split(line)).command


@pytest.mark.parametrize(
    "line",
    [
        'curl -H "Authorization: Bearer $TOKEN" -H "Content-Type: text/plain" -u "$A:$B" h',
        "mysql -u root -p shop && mkdir -p out",
        "docker run -u 1000:1000 -p 80:80 shop:1@sha256:ab",
        "psql --no-password shop -p 5432",
        "python -u load.py -p orders --seed 42 --key order-1",
    ],
)
def test_command_without_a_secret_is_unchanged(line):
    assert set(show_everywhere("--workload", line)[:-1]) == {line}
