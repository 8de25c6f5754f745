"""The names through which lessons reach a lab's files, users and operator, and those that stay hidden."""

import pytest
from IPython.core.completer import IPCompleter, provisionalcompleter

import natslab
from natslab import Lab, LabError
from tests.kit.streams import go

pytestmark = pytest.mark.slow


def test_a_server_names_its_store_log_settings_and_streams(tmp_path):
    with Lab.start(store=tmp_path) as lab:
        lab.run("stream add ORDERS --subjects 'orders.>' --defaults")
        lab.run("pub orders.new 'card 4111' -J")
        server, folder = lab.server("n1"), lab.folder
        (stream,) = server.streams()
        assert (stream["config"]["subjects"], stream["state"]["messages"]) == (["orders.>"], 1)
        assert server.store.is_relative_to(tmp_path)
        assert str(server.store / "jetstream") == server.report("jsz")["config"]["store_dir"]
        assert server.log()[0].text in server.log_file.read_text()
        lab.configure("server_tags: [east]")
        server.settings["server_tags"].append("west")
        assert server.settings["server_tags"] == ["east"]
        (folder / "mine").write_text("secret")
    assert not folder.exists()


def test_users_operator_and_changes(tmp_path):
    with Lab.start() as lab:
        lab.add_user("web", sub_allow=["menu.>"])
        assert lab.users["web"].subscribe_allow == ("menu.>",)
        assert lab.users["web"].password not in repr(lab.users)
        assert lab.changes == []
        with pytest.raises(LabError):
            _ = lab.operator
    with Lab.start(auth="jwt") as lab:
        lab.run("auth account add SHOP")
        lab.run("auth user add till SHOP")
        assert [user.name for user in lab.operator.account("SHOP").users()] == ["till"]
        assert lab.operator.home.is_relative_to(lab.folder)
    (tmp_path / "server.conf").write_text("listen: 0.0.0.0:4222")
    with Lab.start(files=[tmp_path / "server.conf"]) as lab:
        assert any("listen" in change.setting for change in lab.changes)


def test_the_exported_classes_are_those_that_a_lab_returns(tmp_path):
    go("natslab up")
    with natslab.current() as lab:
        assert isinstance(lab.server("n1"), natslab.LabServer)
        assert isinstance(lab.program("mine"), natslab.Program)
        assert isinstance(lab.view("routing"), natslab.View)
        assert isinstance(natslab.open(lab.save(tmp_path / "run.tape")), natslab.Recording)
        with natslab.attach("natslab") as attached:
            assert isinstance(attached, natslab.Attached)


@pytest.mark.parametrize("use_jedi", [False, True])
def test_completion_omits_the_plumbing_which_still_works(use_jedi):
    with Lab.start() as lab, provisionalcompleter():
        completer = IPCompleter(namespace={"lab": lab}, use_jedi=use_jedi)
        completer.disable_matchers = ["IPCompleter.magic_matcher"]  # it needs a shell
        offered = {completion.text.rpartition(".")[2] for completion in completer.completions("lab.", 4)}
        assert {"server", "view", "folder"} <= offered
        assert not offered & {"fleet", "hub", "catch_up", "temporary", "program_manager"}
        assert [name for name in Lab._INTERNAL if not hasattr(lab, name)] == []
