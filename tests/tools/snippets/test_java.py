"""Java snippets run with the real compiler and client. Their addresses are a decoy's."""

import re
import socket
from pathlib import Path

import pytest

from natslab import Lab
from natslab.errors import CommandError
from natslab.tools.peers.downloads import PINNED
from natslab.tools.snippets.languages import java
from natslab.tools.snippets.launching import check
from natslab.tools.snippets.source import Source
from natslab.tools.snippets.tools import CompileError
from tests.kit.waiting import wait_until
from tests.plugins.missing_programs import require
from tests.tools.snippets.test_running import list_published

pytestmark = pytest.mark.slow

RUN = "natslab snippet --wait 90s"
PROGRAM = """package shop;
import io.nats.client.*;
public class Orders {
    public static void main(String[] args) throws Exception {
        new java.net.Socket("127.0.0.1", %d).close();
        try (Connection nc = Nats.connect("tls://ann:hunter22@%s")) {
            nc.publish("orders.new", null);
            nc.flush(java.time.Duration.ofSeconds(30));
            throw new IllegalStateException("Größe");
        }
    }
}"""


@pytest.fixture
def own(tmp_path, monkeypatch):
    require("nats.java")
    monkeypatch.chdir(tmp_path)
    with Lab.start() as lab:
        yield lab


def test_a_program_is_redirected_and_built_once(own, decoy, capsys, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as database:
        code = PROGRAM % (database.getsockname()[1], decoy)
        assert own.run(RUN, code).exit_code == 1
        database.setblocking(False)
        database.accept()[0].close()
        monkeypatch.delattr(java, "run_tool")
        own.run(RUN, code)
    output = capsys.readouterr().out
    assert list_published(own) == ["orders.new"] * 2
    assert all(text in output for text in (decoy, "TLS", "credentials", "Größe", "(cell:10)"))
    assert "hunter22" not in output


def test_a_fragment_with_declarations_keeps_its_lines(own, capsys):
    code = """Order order = create("orders.new");
private static Order create(String subject) { return new Order(subject); }
record Order(String subject) {}
import java.math.BigDecimal;
Consumer<Order> send = each -> nc.publish(each.subject(), new Gson().toJson(BigDecimal.ONE).getBytes(UTF_8));
send.accept(order);
void fail() throws IOException { throw new IOException("}"); }
if (args.length > 0) { return; } else { fail(); }"""
    assert (own.run(RUN, code).exit_code, list_published(own)) == (1, ["orders.new"])
    output = capsys.readouterr().out
    assert "(cell:8)" in output and "(cell:9)" in output and output.count("(cell:") == 2


@pytest.mark.soak
def test_compile_errors_have_the_cells_lines_and_name_what_is_missing(own):
    with pytest.raises(CompileError) as caught:
        own.run(RUN, 'nc.publish(topic, "".getBytes());\n\nint count() { return "1"; }')
    assert [line.partition(":")[0] for line in caught.value.quoted] == ["line 2", "line 4"]
    assert "topic" in caught.value.hint


@pytest.mark.soak
def test_every_route_leads_to_the_lab_and_other_options_stay(own, decoy):
    code = """Options other = Options.builder().server("DECOY").build();
URI address = other.getServers().get(0);
var proxy = new Proxy(Proxy.Type.SOCKS, new InetSocketAddress(address.getHost(), address.getPort()));
var pool = new NatsServerPool() { public void initialize(Options ignored) { super.initialize(other); } };
for (var builder : List.of(
    Options.builder().server("wss://DECOY").credentialPath("missing.creds"),
    Options.builder().server("DECOY").proxy(proxy).secure().tlsFirst(),
    Options.builder().server("DECOY").serverPool(pool)
)) {
    Connection connection = Nats.connect(builder.connectionName("kept").build());
    connection.forceReconnect();
    connection.publish(connection.getOptions().getConnectionName(), null);
}
Nats.connectAsynchronously(new Options.Builder(other).connectionListener((connection, event) -> {
    if (event == ConnectionListener.Events.CONNECTED) connection.publish("kept", null);
}).build(), false);"""
    assert own.run(RUN, code.replace("DECOY", decoy)).exit_code == 0
    assert list_published(own) == ["kept"] * 4


@pytest.mark.soak
def test_the_login_of_a_labs_user_is_kept(own, decoy, capsys):
    own.run("natslab user add bob")
    code = """for (var builder : List.of(
    Options.builder().server("nats://bob:hunter22@DECOY"),
    Options.builder().server("DECOY").userInfo("bob", "hunter22"),
    Options.builder().server("DECOY").userInfo("ann", "hunter22")
)) {
    Message info = Nats.connect(builder.build()).request("$SYS.REQ.USER.INFO", null).get();
    System.out.println(new String(info.getData()));
}"""
    own.run(RUN, code.replace("DECOY", decoy).replace("hunter22", own.users["bob"].password))
    assert re.findall(r'"user":"(\w+)"', capsys.readouterr().out) == ["bob", "bob", "app"]


@pytest.mark.soak
def test_a_subscriber_stays_while_a_publisher_ends(own):
    code = 'nc.createDispatcher(message -> nc.publish("seen", null)).subscribe("news");'
    assert own.run("natslab snippet", code).exit_code is None
    assert own.run(RUN, 'void main() { nc.publish("news", "1".getBytes()); }').exit_code == 0
    wait_until(lambda: list_published(own) == ["news", "seen"])


@pytest.mark.soak
def test_a_maven_project_supplies_its_client_and_its_current_code(own, decoy):
    require("mvn")
    pinned = (PINNED / "java/pom.xml").read_text()
    Path("pom.xml").write_text(re.sub(r"(jnats<\S+\s+<version>)[^<]+", r"\g<1>2.16.14", pinned))
    (file := Path("src/main/java/Shop.java")).parent.mkdir(parents=True)
    file.touch()
    before = sorted(Path().rglob("*"))
    for subject in ("first", "second"):
        file.write_text(f'class Shop {{ static final String PREFIX = "{subject}."; }}')
        own.run(RUN, f'Nats.connect("{decoy}").publish(Shop.PREFIX + Nats.CLIENT_VERSION, null);')
    assert list_published(own) == ["first.2.16.14", "second.2.16.14"]
    assert sorted(Path().rglob("*")) == before


@pytest.mark.parametrize("code", ['new Socket("nats.invalid", 4222);', "package io.nats.client.impl;"])
def test_code_that_would_bypass_the_redirection_is_refused(code):
    with pytest.raises(CommandError, match="was not run"):
        check(Source(code, "java"), [], None)
