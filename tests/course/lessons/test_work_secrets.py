"""Downloaded work may be a learner's only copy, so masking leaves everything but secrets as it is."""

import base64
import json
import random
from pathlib import Path

import pytest

from natslab.course.lessons import work_secrets
from natslab.course.lessons.work_secrets import mask_secrets


def notebook(source, printed="", setup=""):
    outputs = [{"output_type": "stream", "name": "stdout", "text": printed}]
    cell = {"cell_type": "code", "metadata": {}, "source": source, "outputs": outputs}
    return json.dumps({"cells": [cell | {"source": setup, "outputs": []}, cell], "metadata": {}})


PAYLOAD = base64.b64encode(random.Random(1).randbytes(300)).decode()
KEY = PAYLOAD[:44]
STARTER = Path(work_secrets.__file__).parents[1] / "challenges/builtin/saas_tenancy/starter/conf/tenants.conf"

ORDINARY = {
    "values.yaml": "tls:\n  secret: my-tls\nauth:\n  existingSecret: shop-login\n",
    "k8s.yaml": "tls:\n  secret: nats-k8s-tls\n  tlsSecret: e2e-tls\n  existingSecret: my-oauth2proxy\n",
    "report.txt": "token: AuthorizationError\nwrong password: RefusedError\n",
    "fence.ipynb": notebook("write(token=1234)", ["token: 1234\n", "{'wrong token': 'accepted'}\n"]),
    "logo.py": f'key = "logo"\nLOGO = "{PAYLOAD}"\ndata = "{KEY}"',
    "put.sh": f"nats kv put B key --payload {PAYLOAD}",
    "long.json": json.dumps([{"key": "a", "token": 1234, "data": PAYLOAD}] * 50, indent=1),
    "long.conf": "# a comment\n" * 30_000 + "password=$NATS_PASSWORD\n",
    "notes.md": "`nats://ann:PASSWORD@host` or ?token=<token> x\n```python\ntoken = lease.token\n```\n",
    "random.py": 'password = "p" + secrets.token_hex(16)',
    "own.ipynb": notebook('login("ann", "scans.milk")', setup="def login(user, subject): ..."),
    "mine/conf/tenants.conf": STARTER.read_text(),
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
        ("token = 48291734", "48291734"),
        ('connect(token="1234")', "1234"),
        ('secret = "nats-x7gq92kd41"', "x7gq92kd41"),
        ('secret = "nats-s3cret"', "s3cret"),
        ('password = "TrialAndError"', "TrialAndError"),
        ('connect(password="123")', "123"),
        ('conf = "authorization { token: 1234 }"', "1234"),
        ('config = {"secret": "blue-horse"}', "blue-horse"),
        (f'key = "a"; STRIPE = "{KEY}"', KEY),
        (f'data = "{PAYLOAD}"; connect(token=data)', PAYLOAD),
        (f'connect("nats://ann:{PAYLOAD[:200].replace("/", "")}@host")', PAYLOAD[:20]),
    ],
)
def test_the_same_values_are_masked_as_credentials(tmp_path, code, secret):
    assert secret not in mask_secrets(tmp_path, "app.py", code.encode()).decode()


@pytest.mark.parametrize("label", ["", "json", "bash"])
def test_a_configuration_in_a_block_of_markdown_is_masked(tmp_path, label):
    page = f"```{label}\nauthorization {{ user: a, password: x7Gq92kd }}\npassword: hunter22\n```\n"
    saved = mask_secrets(tmp_path, "notes.md", page.encode()).decode()
    assert "x7Gq92kd" not in saved and "hunter22" not in saved


def test_a_secret_in_a_long_output_is_masked(tmp_path, monkeypatch):
    monkeypatch.setattr(work_secrets, "_MAX_PARSED", 20)
    content = notebook("show()", "connecting\nto nats://ann:hunter2@host\n").encode()
    assert b"hunter2" not in mask_secrets(tmp_path, "mine.ipynb", content)


GO = 'package main\n\nfunc main() {\n\tx := f()\n\tuser, pass := "ann", "hunter2"\n\trun(x)\n}\n'


@pytest.mark.parametrize(
    "source",
    [
        f"%%natslab snippet\n{GO}",
        f"%%natslab snippet go\n{GO}",
        f"%%natslab snippet --language=go\n{GO}",
        f"%%natslab snippet\nRun this:\n\n```go\n{GO}```\n",
        f'%%writefile "my app.go" -a\n{GO}',
        '%%natslab snippet\nfn main() {\n    // it\'s Ann\n    let pass: &str = "hunter2";\n}',
        "%%natslab snippet\nconst nc = await connect({\n  pass: process.env.PASS ?? `hunter2`,\n});",
        "%%natslab snippet\nnats pub a b --user ann --password hunter2",
        '%%writefile App.kt\nfun main() {\n    val pass: String = "hunter2"\n}',
        "%%writefile run\n#!/bin/sh\nexport PASS=${PASS:-hunter2}",
    ],
)
def test_a_cell_in_another_language_loses_only_its_password(tmp_path, source):
    saved = mask_secrets(tmp_path, "mine.ipynb", notebook(source).encode())
    assert json.loads(saved) == json.loads(notebook(source.replace("hunter2", "****")))


@pytest.mark.parametrize("padding", [0, 5000, 50_000])
def test_a_printed_private_key_is_masked_in_all_its_lines(tmp_path, padding):
    lines = ["-----BEGIN PRIVATE KEY-----\n", f"{KEY}\n", "-----END PRIVATE KEY-----\n"]
    content = notebook("show()", ["waiting\n"] * padding + lines).encode()
    assert KEY.encode() not in mask_secrets(tmp_path, "mine.ipynb", content)


def test_outputs_lose_a_password_but_keep_their_markup_and_fields(tmp_path):
    def show(password):
        content = json.loads(notebook(f'password = "{password}"'))
        data = {"text/html": f'<td valign="top">{password}</td>', "application/json": {"login": [password]}}
        content["cells"][1]["outputs"] = [{"output_type": "display_data", "data": data, "metadata": {}}]
        return content

    assert json.loads(mask_secrets(tmp_path, "mine.ipynb", json.dumps(show("top")).encode())) == show("****")


def test_a_long_data_file_is_parsed_only_near_a_clue(tmp_path, monkeypatch):
    sizes, mask_text = [], work_secrets.mask_text
    monkeypatch.setattr(
        work_secrets, "mask_text", lambda text, *rest: sizes.append(len(text)) or mask_text(text, *rest)
    )
    text = json.dumps([*[{"key": "a"}] * 5000, {"name": "DB_PASSWORD", "value": "hunter2"}], indent=1)
    assert mask_secrets(tmp_path, "rows.json", text.encode()).decode() == text.replace("hunter2", "****")
    assert sum(sizes) < 1000


@pytest.mark.parametrize(
    ("label", "code"),
    [
        ("bash", 'PASSWORD="$(openssl rand -hex 16)"\npassword=$1\nTOKEN=`cat token`'),
        ("bash", 'read -s -p "Password: " PASSWORD\necho "Your password: " && read reply'),
        ("", "import nats\ntoken = lease.token"),
        ("", "package main\nfunc main() {\n\topts := Options{Password: cfg.Password, Token: tok}\n}"),
    ],
)
def test_code_in_a_block_of_markdown_is_not_read_as_a_configuration(tmp_path, label, code):
    page = f"```{label}\n{code}\n```\n"
    assert mask_secrets(tmp_path, "notes.md", page.encode()).decode() == page


@pytest.mark.parametrize(
    ("label", "code"),
    [
        ("", "# see login(1)\nport = 4222\npassword = swordfish"),
        ("bash", 'echo "$A"\npassword: "swordfish"'),
        ("bash", 'users [{password: "swordfish"}]'),
    ],
)
def test_a_setting_that_resembles_code_is_masked(tmp_path, label, code):
    page = f"```{label}\n{code}\n```\n"
    assert mask_secrets(tmp_path, "notes.md", page.encode()).decode() == page.replace("swordfish", "****")


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("nats.conf", "authorization { user: ann, password: TrialAndError }"),
        ("app.yaml", "user: ann\npassword: TrialAndError\n"),
        (".env", "PASSWORD=TrialAndError"),
        ("run.sh", "nats --password TrialAndError pub a b"),
    ],
)
def test_a_password_that_ends_like_an_exception_is_masked(tmp_path, name, text):
    assert mask_secrets(tmp_path, name, text.encode()).decode() == text.replace("TrialAndError", "****")


@pytest.mark.parametrize("encoding", ["cp1252", "utf-16", "utf-32"])
def test_secret_is_masked_in_any_encoding(tmp_path, encoding):
    masked = mask_secrets(tmp_path, "app.py", '# café\npassword = "sesame"'.encode(encoding))
    assert masked.endswith(b'password = "****"')


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-32"])
def test_notebook_is_masked_by_its_cells_in_any_encoding(tmp_path, encoding):
    content = notebook('password = "sesame"', printed="it is sesame").encode(encoding)
    masked = json.loads(mask_secrets(tmp_path, "mine.ipynb", content))
    assert masked == json.loads(notebook('password = "****"', printed="it is ****"))
