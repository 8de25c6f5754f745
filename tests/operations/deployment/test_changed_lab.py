"""Imports and exports stay right after their lab has been reloaded or has lost a server."""

import pytest

from natslab import Lab

pytestmark = pytest.mark.slow


def test_a_server_without_jetstream_forwards_requests_after_a_reload(write, tmp_path):
    rest = (
        "accounts { SHOP { jetstream: enabled } }\n"
        "cluster { name: C, port: 6222, routes: ['nats://a:6222', 'nats://b:6222'] }"
    )
    files = [
        write(f"{name}.conf", f"jetstream: {name != 'c'}\nserver_name: {name}\n{rest}") for name in "abc"
    ]
    with Lab.start(files=files) as lab:
        lab.run("natslab user add ann")
        lab.run("stream add ORDERS --subjects orders --defaults --on c --user ann")
        lab.configure("accounts { BANK { jetstream: enabled, users: [{user: till, password: sesame}] } }")
        login = f"--server 127.0.0.1:{lab.fleet.servers['c'].port} --user till --password sesame"
        lab.run(f"stream add LOANS --subjects loans --defaults {login}")
        streams = {
            (s.account, s.name) for name in "ab" for s in lab.run_coroutine(lab.fleet.query_streams(name))
        }
        assert streams == {("SHOP", "ORDERS"), ("BANK", "LOANS")}
        exported = lab.run(f"natslab generate conf '{tmp_path / 'out'}'")
        assert not any("$JS.API" in path.read_text("utf-8") for path in exported.files)


def test_a_second_export_removes_only_the_unchanged_files_of_removed_servers(tmp_path):
    command = f"natslab generate systemd '{tmp_path}'"
    with Lab.leafnodes("hub", ["one", "two"]) as lab:
        before = {path.name for path in lab.run(command).files}
        with (tmp_path / "two.conf").open("a", encoding="utf-8") as edited:
            edited.write("# mine\n")
        lab.remove("one")
        lab.remove("two")
        result = lab.run(command)
    left = {path.name for path in tmp_path.iterdir()}
    assert before - left == {"one.conf", "nats-one.service", "nats-two.service"}
    assert any("two.conf" in note for note in result.notes)
