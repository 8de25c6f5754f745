"""A notebook that only imports natslab shows no password of a lab in a cell's value or traceback."""

import json
from types import SimpleNamespace

import nbformat
import pytest
from IPython.core.formatters import DisplayFormatter
from IPython.display import HTML
from nbclient import NotebookClient

from natslab._util import redaction
from natslab._util.display_redaction import protect_shell
from natslab._util.user_secrets import Secrets

SETUP = """
import base64, dataclasses, pathlib, urllib.parse, natslab
from IPython.display import HTML, JSON, display
lab = natslab.Lab.up()
lab.configure("accounts { SHOP { users: [{user: till, password: orders}] } }")
password = lab.login["password"]
pathlib.Path("password").write_text(password)
Settings = dataclasses.make_dataclass("Settings", ["url"])
"""
CELLS = [
    "lab.url",
    "[{'logins': (lab.login,)}]",
    "Settings(lab.url)",
    "urllib.parse.urlparse(lab.url)",
    "lab.url.encode()",
    "base64.b64encode(f'app:{password}'.encode())",
    "display(HTML(f'<b>{lab.url}</b>'), JSON(lab.login))",
    "int(password)",
    "raise ExceptionGroup('all failed', [KeyError(lab.login)])",
    "Settings('orders'), 'nats://till:' + 'orders@host'",
]


@pytest.mark.slow
def test_values_and_tracebacks_have_no_password(tmp_path):
    cells = [nbformat.v4.new_code_cell(code) for code in (SETUP, *CELLS, "'orders.new'", "lab.down()")]
    client = NotebookClient(nbformat.v4.new_notebook(cells=cells), allow_errors=True, timeout=120)
    outputs = [json.dumps(cell.outputs) for cell in client.execute(cwd=str(tmp_path)).cells[1:-1]]
    assert (tmp_path / "password").read_text() not in "".join(outputs)
    assert [code for code, output in zip(CELLS, outputs, strict=False) if "****" not in output] == []
    assert "orders" not in outputs[-2] and "orders.new" in outputs[-1]


class Shell(SimpleNamespace):
    __hash__ = object.__hash__


@pytest.fixture
def show(monkeypatch):
    """Return a function that formats a value as a notebook does, while a lab has three passwords."""
    (secrets := Secrets()).add("top", "dataframe", "swordfish")
    monkeypatch.setattr(redaction, "lab_secrets", {secrets})
    monkeypatch.setattr(redaction, "_secrets", {})
    shell = Shell(display_formatter=DisplayFormatter(), _showtraceback=print, showtraceback=print)
    monkeypatch.setattr("IPython.get_ipython", lambda: shell)
    protect_shell(redaction.redact_display)
    return lambda value: shell.display_formatter.format(value)[0]


def test_html_keeps_its_markup_and_loses_its_passwords(show):
    html = (
        '<style>.dataframe { content: "top" }</style><table class="dataframe"><td valign="top">'
        """<a target="top" href="nats://ann:{0}@host" title="{1}">'{0}' {1}</a><input value="{0}">"""
    )

    def fill(ordinary, distinctive):
        return html.replace("{0}", ordinary).replace("{1}", distinctive)

    assert show(HTML(fill("top", "swordfish")))["text/html"] == fill("****", "****")


@pytest.mark.parametrize("padding", ["", "x " * 10_000], ids=["short", "long"])
def test_text_of_any_length_loses_the_same_passwords(show, padding):
    password = redaction.generate_password()
    shown = show([padding, "top", "top floor", f"a{password}", password.encode().hex()])["text/plain"]
    assert "".join(shown.split()).endswith("'****','topfloor','a****','****']")
