"""Settings that name another machine's files are valid for `nats-server -t`, and also when a server starts.

From 2.15.3, `-t` validates as much as a start does. Starting a server shows that with any version.
"""

import re
import subprocess

import pytest

from natslab.auth import claims, keys
from natslab.servers.process import binary, config_check

pytestmark = pytest.mark.slow

#: What a server prints once it has validated its options. It has no JWT for a placeholder's system account.
VALIDATED = re.compile("Starting nats-server|error resolving system account")
ACCOUNT_SEED = keys.generate_seed("account")
USER = claims.new_user("guest", keys.public_key(keys.generate_seed("user")))
USER["nats"]["bearer_token"] = True
LOCAL = {"listen": "127.0.0.1:-1"}
TLS = {"tls": {"cert_file": "absent.pem", "key_file": "absent.key"}}
OPERATOR = {"operator": "absent.jwt", "resolver": {"type": "full", "dir": "accounts"}}
REMOTE = {"url": "nats://127.0.0.1:1", "account": keys.public_key(ACCOUNT_SEED)}
VALID = {
    "secure websocket": {**TLS, "websocket": LOCAL | TLS, "cluster": LOCAL | TLS, "leafnodes": LOCAL | TLS},
    "cookie": {**OPERATOR, "websocket": {**LOCAL, "no_tls": True, "jwt_cookie": "login"}},
    "sentinel": {**OPERATOR, "default_sentinel": claims.sign(USER, ACCOUNT_SEED)},
    "remote's account": {**OPERATOR, "leafnodes": {"remotes": [REMOTE]}},
    "operator's system account": {**OPERATOR, "leafnodes": LOCAL, "gateway": {**LOCAL, "name": "east"}},
}


@pytest.mark.parametrize("name", VALID)
def test_settings_that_depend_on_tls_or_an_operator_stay_valid(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    check_file, logs = config_check.check_file, []

    def start_and_check(program, path):
        with subprocess.Popen([program, "-c", path], stderr=subprocess.PIPE, encoding="utf-8") as server:
            for line in server.stderr:
                logs.append(line)
                if VALIDATED.search(line):
                    server.kill()
        return check_file(program, path)

    monkeypatch.setattr(config_check, "check_file", start_and_check)
    assert config_check.check_settings(binary.find(), LOCAL | VALID[name]).errors == []
    assert VALIDATED.search("".join(logs))
    assert not list(tmp_path.iterdir())


def test_an_error_beside_an_operator_is_still_reported():
    settings = OPERATOR | {"max_payloads": 1}
    assert "max_payloads" in config_check.check_settings(binary.find(), settings).errors[0]
