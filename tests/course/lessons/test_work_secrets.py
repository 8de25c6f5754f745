"""Downloaded work may be a learner's only copy, so masking leaves everything but secrets as it is."""

import json

import pytest

from natslab.course.lessons import work_secrets
from natslab.course.lessons.work_secrets import mask_secrets


def notebook(source, printed=""):
    outputs = [{"output_type": "stream", "name": "stdout", "text": printed}]
    cell = {"cell_type": "code", "metadata": {}, "source": source, "outputs": outputs}
    return json.dumps({"cells": [cell], "metadata": {}})


ORDINARY = {
    "requirements.txt": "nats-py==2.9.0\nnkeys==0.2.1\nPyJWT==2.8.0\n",
    "Cargo.toml": '[dependencies]\njsonwebtoken = "9"\n',
    "package-lock.json": json.dumps({"js-tokens": "^4.0.0", "integrity": "sha512-" + "RdJ3fl8E" * 10 + "=="}),
    "route.py": 'for token in subject.split("."):\n    if token == "orders":\n        first_token = 2\n',
    "route.go": 'token := strings.Split(subject, ".")[0]\nif token == "orders" {}\n',
    "payload.py": 'await kv.put(key, b"Hello123!")',
    "payload.ipynb": notebook("%nats pub auth.login Hello123! -q"),
}


@pytest.mark.parametrize("name", ORDINARY)
def test_ordinary_work_is_unchanged(tmp_path, name):
    assert mask_secrets(tmp_path, name, ORDINARY[name].encode()).decode() == ORDINARY[name]


@pytest.mark.parametrize(
    ("code", "secret"),
    [
        ('connect(password="Hello123!")', "Hello123!"),
        ('connect(token="orders")', "orders"),
        ('subject.split("."); connect(token="swordfish")', "swordfish"),
        ('subject.split("."); connect(password="orders")', "orders"),
        ("PASSWORD = 48291734", "48291734"),
    ],
)
def test_the_same_values_are_masked_as_credentials(tmp_path, code, secret):
    assert secret not in mask_secrets(tmp_path, "app.py", code.encode()).decode()


def test_a_secret_in_a_long_output_is_masked(tmp_path, monkeypatch):
    monkeypatch.setattr(work_secrets, "_MAX_PARSED", 20)
    content = notebook("show()", "connecting\nto nats://ann:hunter2@host\n").encode()
    assert b"hunter2" not in mask_secrets(tmp_path, "mine.ipynb", content)
