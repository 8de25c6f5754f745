"""A store starts again as it was, or is refused before any server starts."""

import errno
import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

import natslab
from natslab import Lab
from natslab.errors import LabError, ServerError
from natslab.servers.config.topology import Topology, cluster, leafnodes, single, supercluster
from natslab.servers.process.supervisor_child import Supervisor
from natslab.servers.store import record
from natslab.servers.store.encryption import KEY_VARIABLE
from natslab.servers.store.opening import Store
from tests.kit.streams import go, refusal

pytestmark = pytest.mark.slow
STORE = Path("data")
RELEASED = Path(__file__).parents[1] / "data" / "released"


@pytest.fixture(autouse=True)
def own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    yield
    go("natslab down")


def fill(flags: str = "", replicas: int = 1) -> None:
    go(f"stream add ORDERS --subjects orders --replicas {replicas} --defaults {flags}")
    go(f"pub orders tea --count 3 -J {flags}")


def assert_filled(flags: str = "") -> None:
    assert go(f"stream state ORDERS {flags}").messages == 3


def read_files() -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in STORE.rglob("*") if path.is_file()}


def assert_refused(command: str, *facts: str, store: Path = STORE) -> str:
    """Assert that a start is refused with the store unchanged; return the command that its hint names."""
    before = read_files()
    error = refusal(f"natslab {command} --store {store}")
    assert isinstance(error, LabError) and not isinstance(error, ServerError), error
    assert all(fact in str(error) for fact in facts), error
    assert read_files() == before
    return error.hint.partition(": %")[2]


def forget_record() -> None:
    """Make the store like one of a release that kept no record."""
    (STORE / record.FILE_NAME).unlink()


def test_a_single_servers_store_refuses_other_labs() -> None:
    go("natslab up --store data")
    fill()
    go("natslab down")
    for _ in ("recorded", "unrecorded"):
        for other in ("up --servers 3", "up --cluster", "leaf hub edge", "super A=1 B=1", "up --auth jwt"):
            command = assert_refused(other)
        go(command)
        assert_filled()
        go("natslab down")
        forget_record()


def test_a_cluster_keeps_its_servers_and_accounts() -> None:
    go("natslab up --servers 3 --store data")
    lab = natslab.current()
    go("natslab account add SHOP --js-streams 1")
    go("natslab user add ann --account SHOP --pub-deny secret")
    go("natslab account export SHOP news")
    go("natslab account import A news --from SHOP")
    fill("--user ann", replicas=3)
    lab.add()
    lab.remove("n2")
    passwords = [user.password.encode() for user in lab.users.values()]
    go("natslab down")
    assert not any(password in content for password in passwords for content in read_files().values())
    assert not (STORE / "n2" / "jetstream").exists() and (STORE / "n2" / "removed-1").is_dir()

    assert_refused("up", "n4")
    command = assert_refused("up --servers 4", "n4")
    go(command)
    lab = natslab.current()
    assert list(lab.servers) == ["n1", "n3", "n4"]
    # Only the meta leader answers this, and a new one drops requests until it has applied its log.
    assert "ORDERS" in str(go("stream ls --names --user ann"))
    assert_filled("--user ann")
    assert lab.users["ann"].publish_deny == ("secret",)
    assert "10027" in str(refusal("stream add MORE --subjects more --defaults --user ann"))
    detail = lab.server("n4").report("accountz", account="A")["account_detail"]
    assert "news" in [entry["subject"] for entry in detail["imports"]]
    go(command)
    assert natslab.current() is lab


def test_an_unrecorded_cluster_opens_with_the_accounts_in_its_files() -> None:
    shutil.copytree(RELEASED / "store-record-1", STORE)
    forget_record()
    assert_refused("up")
    assert_refused("up --servers 3")
    go(assert_refused("super A=1 B=1"))  # the account with only a memory stream does not delay it
    go("natslab user add ann --account SHOP")
    assert_filled("--user ann")


@pytest.mark.parametrize(
    ("made", "others"),
    [
        (leafnodes("hub", ["edge"]), [leafnodes("edge", ["hub"]), leafnodes("hub", ["edge", "more"])]),
        (leafnodes("hub", ["edge"], servers=2), [cluster(2), leafnodes("other", ["edge"], servers=2)]),
        (supercluster({"A": 2, "B": 1}), [supercluster({"A": 1, "B": 2}), cluster(3)]),
        (cluster(1), [single(), cluster(2)]),
    ],
)
def test_the_refusal_names_the_command_of_each_topology(
    made: Topology, others: list[Topology], monkeypatch: pytest.MonkeyPatch
) -> None:
    shutil.copytree(RELEASED / "store-0.1.0" / "n1", STORE / "stale")
    places = record.find_places(made)
    record.write(STORE, record.Record(record.FORMAT, record.format_command(made), places, places))
    asked = []

    def start(topology: Topology, *_: object, **__: object) -> None:
        asked.append(Store(STORE, topology).topology)
        raise LabError("Enough.")

    commands = set()
    for other in others:
        with pytest.raises(LabError) as caught:
            Store(STORE, other)
        commands.add(caught.value.hint.partition(": %")[2])
    monkeypatch.setattr(Lab, "_up", start)
    refusal(*commands)
    assert [record.find_places(topology) for topology in asked] == [places]


@pytest.mark.parametrize("cipher", ["chacha", "aes"])
def test_an_encrypted_store_needs_its_key(cipher: str, monkeypatch: pytest.MonkeyPatch) -> None:
    go("natslab up --store data")
    natslab.current().configure(f'jetstream {{ key: "open-sesame", cipher: {cipher} }}')
    fill()
    go("natslab down")
    for _ in ("recorded", "unrecorded"):
        assert not any(b"sesame" in content for content in read_files().values())
        assert_refused("up", KEY_VARIABLE)
        monkeypatch.setenv(KEY_VARIABLE, "wrong")
        command = assert_refused("up", KEY_VARIABLE)
        monkeypatch.setenv(KEY_VARIABLE, "open-sesame")
        go(command)
        assert_filled()
        assert "sesame" not in natslab.current().server("n1").conf()
        go("natslab down")
        monkeypatch.delenv(KEY_VARIABLE)
        forget_record()


def test_a_server_that_joins_an_encrypted_cluster_encrypts(monkeypatch: pytest.MonkeyPatch) -> None:
    go("natslab up --cluster --store data")
    lab = natslab.current()
    lab.configure('jetstream { key: "open-sesame" }')
    lab.add()
    fill(replicas=2)
    go("natslab down")
    assert (STORE / "n2/jetstream/A/streams/ORDERS/meta.key").exists()
    monkeypatch.setenv(KEY_VARIABLE, "open-sesame")
    opened = Store(STORE, cluster(1))
    assert [opened.settings[name]["jetstream"]["key"] for name in ("n1", "n2")] == ["open-sesame"] * 2


def test_an_empty_store_stays_encrypted_but_takes_any_topology(monkeypatch: pytest.MonkeyPatch) -> None:
    with Lab.start(store=STORE) as lab:
        lab.configure('jetstream { key: "open-sesame" }')
    assert_refused("up", KEY_VARIABLE)
    with Lab.leafnodes(store=STORE) as lab:
        assert list(lab.servers) == ["hub", "edge1"]


def test_configured_accounts_and_limits_are_kept_without_passwords() -> None:
    go("natslab up --store data")
    natslab.current().configure(
        "jetstream { max_file: 8GB }\n"
        "accounts { SHOP { jetstream: enabled, users: [{user: app, password: open-sesame}] } }"
    )
    login = "--user app --password open-sesame"
    fill(login)
    go("natslab down")
    assert not any(b"sesame" in content for content in read_files().values())
    go("natslab up --store data")
    assert_filled(login)
    assert "ORDERS" not in str(go("stream ls --names"))  # the lab's own user is still in its own account
    assert natslab.current().server("n1").report("jsz")["config"]["max_storage"] == 8 * 1024**3


def test_imported_files_must_still_fit_the_store() -> None:
    def write(jetstream: str = "key: open-sesame", accounts: str = "SHOP { jetstream: enabled }") -> None:
        Path("n1.conf").write_text(f"jetstream {{ {jetstream} }}\naccounts {{ {accounts} }}\n", "utf-8")

    write()
    go("natslab up --from n1.conf --store data")
    go("natslab user add ann --account SHOP")
    fill()
    go("stream edit ORDERS --max-bytes 1MB -f")
    go("consumer add ORDERS work --pull --defaults")
    go("natslab down")
    assert_refused("up")
    for change, fact in [
        ({"jetstream": "key: another"}, KEY_VARIABLE),
        ({"jetstream": "key: open-sesame, domain: east"}, "east"),
        ({"jetstream": "key: open-sesame, limits { duplicate_window: 1s }"}, "duplicate_window"),
        ({"jetstream": "key: open-sesame, limits { max_ack_pending: 5 }"}, "work"),
        ({"accounts": "SHOP { jetstream { max_ack_pending: 5 } }"}, "work"),
        ({"accounts": "SHOP { jetstream { disk_max_stream_bytes: 1KB } }"}, "ORDERS"),
        ({"accounts": "SHOP {}"}, "SHOP"),
        ({"accounts": "STALL { jetstream: enabled }"}, "SHOP"),
    ]:
        write(**change)
        command = assert_refused("up --from n1.conf", fact)
    write("key: new-sesame, prev_key: open-sesame, max_file: 1MB")
    go(command)
    assert_filled("--user ann")


def test_a_cluster_with_another_system_account_is_refused() -> None:
    shutil.copytree(RELEASED / "store-record-1", STORE)
    for number in (1, 2):
        Path(f"n{number}.conf").write_text(
            f"server_name: n{number}\njetstream {{}}\naccounts {{ A {{ jetstream: enabled }} }}\n"
            f"cluster {{ name: C1, port: 622{number}, routes: ['nats://localhost:622{3 - number}'] }}\n",
            "utf-8",
        )
    assert_refused("up --from n1.conf --from n2.conf", "$SYS")


def test_a_server_that_left_an_unrecorded_cluster_stays_out() -> None:
    with Lab.up(3, store=STORE) as lab:
        fill(replicas=2)
        lab.remove("n3")
    forget_record()
    (STORE / "n3" / "removed-1").rename(STORE / "n3" / "jetstream")  # as earlier releases left it
    for servers in (2, 3):
        assert Store(STORE, cluster(servers)).topology.names == ("n1", "n2")
    assert_refused("up --servers 4")


def test_an_unrecorded_cluster_opens_after_a_peer_remove() -> None:
    shutil.copytree(RELEASED / "store-record-1", STORE)
    shutil.rmtree(STORE / "n2/jetstream/SYS/_js_/_meta_")  # as a server does when it is removed as a peer
    forget_record()
    assert "--servers 2" in assert_refused("up")
    assert Store(STORE, cluster(2)).topology == cluster(2)


def test_a_cluster_without_the_data_of_most_servers_is_refused() -> None:
    go("natslab up --servers 3 --store data")
    fill(replicas=3)
    go("natslab down")
    shutil.rmtree(STORE / "n3")
    assert Store(STORE, cluster(3)).topology == cluster(3)
    shutil.rmtree(STORE / "n2")
    assert_refused("up --servers 3", "n2 and n3")


def test_a_single_servers_data_is_refused_under_the_record_of_a_cluster() -> None:
    shutil.copytree(RELEASED / "store-record-1", STORE)
    shutil.rmtree(STORE / "n1")
    shutil.copytree(RELEASED / "store-0.1.0" / "n1", STORE / "n1")
    assert_refused("up --servers 2", str(STORE / "n1"))


def test_folders_that_no_lab_made_are_refused() -> None:
    shutil.copytree(RELEASED / "store-0.1.0", STORE)
    (STORE / ".natslab.lock").touch()
    assert_refused("up", "part of", store=STORE / "n1")
    assert_refused("up", "part of", store=STORE / "n1" / "jetstream")
    (STORE / ".natslab.lock").unlink()
    (STORE / "n1/jetstream/A").rename(STORE / "n1/jetstream/$G")
    assert_refused("up", "backup")
    assert_refused("up", "backup", store=STORE / "n1")


@pytest.mark.parametrize("content", ["", "[]", '{"format": 2}', '{"format": 1, "servers": 3}'])
def test_a_damaged_or_newer_record_is_refused(content: str) -> None:
    STORE.mkdir()
    (STORE / record.FILE_NAME).write_text(content, "utf-8")
    assert_refused("up", "newer" if "2" in content else record.FILE_NAME)


def test_a_version_that_is_too_old_for_a_stream_is_refused() -> None:
    shutil.copytree(RELEASED / "store-0.1.0", STORE)
    assert Store(STORE, single(version="2.11")).topology.names == ("n1",)
    file = STORE / "n1/jetstream/A/streams/KEPT/meta.inf"
    file.write_text(json.dumps({"metadata": {"_nats.req.level": "2"}}), "utf-8")
    with pytest.raises(LabError, match="KEPT"):
        Store(STORE, single(version="2.11"))


def test_operator_mode_keeps_added_users_and_completes_a_partial_operator() -> None:
    from natslab.auth.store import Operator

    Operator.new("natslab", STORE / ".natslab.nsc", system="SYS").add("A")  # as after a full disk
    go("natslab up --auth jwt --store data")
    go("natslab account add SHOP")
    go("natslab user add ann --account SHOP")
    fill("--user ann")
    go("natslab down")
    go("natslab up --auth jwt --store data")
    assert_filled("--user ann")
    go("natslab down")
    shutil.rmtree(STORE / ".natslab.nsc")
    assert_refused("up --auth jwt", ".natslab.nsc")
    assert_refused("up", ".natslab.nsc")


def test_a_lock_that_cannot_be_written_is_released(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    supervisor = Supervisor.__new__(Supervisor)
    supervisor.parent, supervisor.locks = 1, {}
    with monkeypatch.context() as patch:
        patch.setattr(os, "ftruncate", fail)
        with pytest.raises(OSError, match=r"\.natslab\.lock"):
            supervisor.lock(str(STORE))
    assert supervisor.lock(str(STORE)) == {"holder": None}
    supervisor.unlock(str(STORE))
