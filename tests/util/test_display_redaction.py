"""A notebook that only imports natslab shows no password of a lab in a cell's value or traceback."""

import json

import nbformat
import pytest
from nbclient import NotebookClient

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
