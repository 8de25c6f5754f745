"""natslab's use of nats-py's private names is confined and checked, and its clients insist on TLS."""

import ast
import asyncio
import re
import ssl
import tomllib
from pathlib import Path

import nats.aio.client
import nats.errors
import pytest

from natslab.clients import nats_py
from natslab.clients.connection import BaseClient
from natslab.clients.guarded import GuardedClient
from natslab.commands.doctor import check_requirements
from natslab.errors import ClientError
from tests.kit.checkout import ROOT
from tests.kit.standalone import Standalone

FEATURES = [value for value in vars(nats_py).values() if isinstance(value, nats_py.Feature)]
#: It runs in the user's interpreter, which may not have natslab, and tolerates each missing name.
EXEMPT = "servers/programs/confinement/redirect.py"
#: Names that are natslab's own in these files, or another library's.
NAMESAKES = {
    "_patches/comms.py": {"_closed"},
    "clients/client.py": {"_deliver"},
    "clients/js_responses.py": {"_client"},
    "tools/explorer/scenario_driver.py": {"_client"},
    "runtime/lab.py": {"_close"},
    "servers/cluster/fleet.py": {"_start"},
}


def list_private_names(tree, *, own):
    """Return the private attributes, imports and strings in a syntax tree; with `own`, also those of self."""
    names = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute):
            if own or (node.attr[0] == "_" and ast.unparse(node.value) not in ("self", "cls", "super()")):
                names.add(node.attr)
        elif isinstance(node, ast.alias) or (
            own and isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
        ):
            names.add(node.name)
        elif isinstance(node, ast.Call):  # such as getattr
            names.update(str(argument.value) for argument in node.args if isinstance(argument, ast.Constant))
    return {name for name in names if name.startswith("_") and not name.startswith("__")}


@pytest.fixture(scope="module")
def used():
    """The private names of nats-py that each of natslab's files uses."""
    text = "".join(path.read_text(encoding="utf-8") for path in Path(nats.__file__).parent.rglob("*.py"))
    private = set(re.findall(r"(?:\.|def )(_[a-z]\w+)", text)) - {"_replace"}
    files = {}
    for path in (ROOT / "natslab").rglob("*.py"):
        name, source = path.relative_to(ROOT / "natslab").as_posix(), path.read_text(encoding="utf-8")
        if name != EXEMPT and private.intersection(re.findall(r"\b_\w+", source)):
            tree = ast.parse(source)
            names = list_private_names(tree, own=False)
            for node in ast.walk(tree):
                bases = map(ast.unparse, node.bases) if isinstance(node, ast.ClassDef) else ()
                if any(base.endswith(("Client", "LabConnection", "JetStreamContext")) for base in bases):
                    names |= list_private_names(node, own=True)
            files[name] = names & private - NAMESAKES.get(name, set())
    return files


@pytest.mark.slow
def test_private_names_are_used_only_in_clients(used):
    assert {name: names for name, names in used.items() if names and not name.startswith("clients/")} == {}


@pytest.mark.slow
def test_exactly_the_private_names_in_use_are_checked(used):
    checked = {name for feature in FEATURES for names in feature.names.values() for name in names.split()}
    assert set().union(*used.values()) == checked


def test_the_courses_version_supports_every_feature():
    assert [feature.problem for feature in FEATURES if feature.problem] == []
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    assert f"nats-py{nats_py.COURSE_RANGE}" in project["optional-dependencies"]["ci"]
    assert "nats-py>={}.{},<3".format(*nats_py.CONNECTIONS.since) in project["dependencies"]


@pytest.fixture
def unchecked():
    """Make every feature check nats-py again, during the test and after it."""

    def forget():
        for feature in FEATURES:
            vars(feature).pop("problem", None)

    forget()
    yield
    forget()


@pytest.mark.parametrize(("kind", "name"), [(GuardedClient, "_process_pong"), (BaseClient, "_process_err")])
def test_an_override_without_its_original_is_refused(unchecked, monkeypatch, kind, name):
    monkeypatch.delattr(nats.aio.client.Client, name)
    with pytest.raises(ClientError, match=name):
        kind()


@pytest.mark.parametrize("version", ["0.0.0", "2.9.1", "2.20.0rc1"])
def test_a_version_number_alone_refuses_nothing(unchecked, monkeypatch, version):
    monkeypatch.setattr(nats.aio.client, "__version__", version)
    assert [feature.problem for feature in FEATURES if feature.problem] == []


@pytest.mark.parametrize(("version", "is_older"), [("2.9.1", True), ("2.20.0rc1", False), ("0.0.0", False)])
def test_only_an_older_version_is_told_to_upgrade(unchecked, monkeypatch, version, is_older):
    monkeypatch.setattr(nats.aio.client, "__version__", version)
    monkeypatch.delattr(nats.aio.client.Client, "_connect_to_server")
    assert version in nats_py.SOCKS.problem
    assert ("2.17" in nats_py.SOCKS.problem) == is_older


@pytest.mark.parametrize(
    ("name", "method"),
    [
        ("_attempt_reconnect", lambda self, cause=None: None),
        ("_send_publish", lambda self, subject, reply, payload, payload_size, encoded_headers: None),
    ],
)
def test_a_method_with_other_parameters_is_refused(unchecked, monkeypatch, name, method):
    monkeypatch.setattr(method, "__module__", "nats.aio.client")
    monkeypatch.setattr(nats.aio.client.Client, name, method)
    monkeypatch.setattr(nats.aio.client, "__version__", "2.99.0")
    with pytest.raises(ClientError, match=rf"nats-py 2\.99\.0.*{name}") as caught:
        BaseClient()
    assert f"nats-py{nats_py.COURSE_RANGE}" in caught.value.hint and "restart" in caught.value.hint


@pytest.mark.slow
def test_the_doctor_reports_a_nats_py_that_is_refused(unchecked, monkeypatch):
    monkeypatch.delattr(nats.aio.client.Client, "_attempt_reconnect")
    [check] = [check for check in check_requirements() if check.name == "nats-py"]
    assert not check.ok and check.essential and "_attempt_reconnect" in check.detail
    assert check.detail.endswith(f"`{nats_py.INSTALL_COMMAND}`.")


def test_another_librarys_wrapper_is_not_taken_for_a_change(unchecked, monkeypatch):
    original = nats.aio.client.Client._send_publish
    monkeypatch.setattr(nats.aio.client.Client, "_send_publish", lambda *args: original(*args))
    assert nats_py.CLIENTS.problem == ""


class OlderClient(GuardedClient):
    """Like nats-py before 2.17, it uses TLS only if the server demands it."""

    async def _process_connect_init(self):
        self._tls_required = False
        await super()._process_connect_init()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scheme", "context"), [("tls", None), ("nats", ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))]
)
def test_no_credentials_reach_a_plain_server_whatever_nats_py_does(tmp_path, scheme, context):
    async def connect(url):
        client = OlderClient()
        try:
            await client.connect(url, user="ann", password="pw", tls=context, allow_reconnect=False)
        finally:
            await client.close()

    with Standalone(tmp_path, "trace: true\nauthorization { user: ann, password: pw }") as server:
        with pytest.raises(nats.errors.SecureConnWantedError):
            asyncio.run(connect(f"{scheme}://{server.address}"))
        assert "CONNECT" not in server.log
