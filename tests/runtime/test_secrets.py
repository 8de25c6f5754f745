"""In every authentication mode, commands and views work and none of them reveals a secret."""

from __future__ import annotations

import base64
import gzip
import json
import re
import zipfile

import pytest

import natslab
from natslab.commands.run import parse
from natslab.errors import NatslabError
from natslab.views import _contract as views

LINES = """
    natslab tap till; natslab account add SHOP; natslab user add ann --account SHOP --pub-allow 'orders.*'
    pub orders.new tea --user ann; sub 'orders.>' --as till; reply help yes; request help me; rtt; trace help
    stream add ORDERS --subjects 'orders.>' --defaults; pub orders.new tea -J; stream view ORDERS
    consumer add ORDERS W --pull --defaults; consumer next ORDERS W; consumer report ORDERS
    stream backup ORDERS backup; stream report; kv add CFG; kv put CFG a b; kv get CFG a; object add FILES
    service serve calc; service info calc; bench pub fast --msgs 10; account info --trace
    account report connections; server list; server info n1; server account info A; server check connection
    server report connections; server report accounts; server report jetstream; server request variables
    server request connections --filter-state all; server request accounts --account SHOP
    server request subscriptions; audit gather --output audit.zip; context ls; context info natslab
    natslab status; natslab user ls; natslab account ls; natslab permissions try orders.new
    natslab permissions needs till; natslab permissions why; natslab audit; natslab doctor; natslab jobs
    natslab restart n1; pub orders.new again; natslab conf; natslab log
"""
GUESS, AT_REST = "a-wrong-password", "the-key-of-the-store"


def secrets_of(lab):
    """Return the secrets in the lab's credentials and files, independently of natslab's redaction list."""
    found = {lab.login_of(user).get("password") for user in ("app", "sys", "watcher", "ann")} - {None}
    for file in filter(lambda path: path.is_file(), lab.fleet.folder.rglob("*")):
        text = file.read_text(errors="replace")
        found |= {*re.findall(r"\bS[OAUX][A-Z2-7]{56}\b", text)}
        found |= {*re.findall(r"BEGIN [A-Z ]*PRIVATE KEY-----\n.+\n(.+)", text)}
    assert len(found) >= 4
    return found


def unpacked(data):
    """Return the data as text, plus any gzip or base64 content in it, as in a JWT or an exported page."""
    data = gzip.decompress(data) if data.startswith(b"\x1f\x8b\x08") else data
    inner = (one[: len(one) - (len(one) % 4 == 1)] for one in re.findall(rb"[\w+/-]{100,}", data))
    return data.decode("latin-1") + "".join(unpacked(base64.urlsafe_b64decode(one + b"==")) for one in inner)


@pytest.mark.slow
@pytest.mark.parametrize(
    "mode",
    ["--websocket --mqtt", "--auth users --tls", "--auth nkeys --mutual", "--auth jwt", "--auth callout"],
)
def test_commands_views_and_exports_reveal_no_secret(mode, tmp_path, monkeypatch, capfd, caplog):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("natslab.playback.html_page.MAX_SAMPLES", 8)
    shown, secrets = {}, {GUESS, AT_REST}

    def go(line, body=None):
        result = parse(line, body).run()
        shown[line] = repr(result) + json.dumps(result.json(), default=str)

    go(f"natslab up {mode}")
    with natslab.current() as lab:
        go(
            "natslab conf n1",
            f"trace: true, trace_verbose: true, debug: true, jetstream {{ key: {AT_REST} }}",
        )
        if "callout" in mode:
            secrets.add(token := lab.callout.issue("ben"))
            go(f"pub a b --token {token}")
            go("natslab callout")
        for login in f"--user app --password {GUESS}", f"--token {GUESS}":
            with pytest.raises(NatslabError) as refused:
                go(f"pub a b {login}")
            shown[login] = str(refused.value)
        for line in re.split(r"[;\n]\s*", LINES.strip()):
            go(line)
        shown |= {name: str(lab.view(name).picture()._repr_mimebundle_()) for name in views.list_views()}
        secrets |= secrets_of(lab)
        # A page is built from the tape alone, and rendering every view for it would take seconds.
        page = lab.export("page.html", ["routing", "trust", "wire"])
        files = {path.name: path.read_bytes() for path in (lab.save("tape"), page)}
    with zipfile.ZipFile("audit.zip") as archive:
        files |= {name: archive.read(name) for name in archive.namelist()}
    shown["printed"] = "".join(capfd.readouterr()) + caplog.text
    files |= {where: text.encode() for where, text in shown.items()}
    texts = {where: unpacked(data) for where, data in files.items()}
    assert "orders.new" in texts["page.html"]
    assert [(where, one) for where, text in texts.items() for one in secrets if one in text] == []
