"""Compiled code that avoids its client is refused or warned about by one rule."""

from pathlib import Path

import pytest

from natslab.errors import CommandError
from natslab.tools.snippets.bypasses import add_bypasses, check_sockets
from natslab.tools.snippets.plan import Plan
from natslab.tools.snippets.source import Source

SOCKETS = {
    "go": ('net.Dial("tcp", {})', 'nats.Connect("nats://far.invalid:4222")'),
    "java": ("new Socket({});", 'Options.builder().server("nats://far.invalid:4222");'),
    "rust": ("TcpStream::connect({})?;", 'async_nats::connect("far.invalid:4222").await?;'),
    "csharp": ("new TcpClient({});", 'new NatsClient("far.invalid:4222");'),
}
CHILDREN = {
    "go": 'import "os/exec"',
    "java": 'new ProcessBuilder("make").start();',
    "rust": 'use std::process::Command;\nCommand::new("make");',
    "csharp": 'Process.Start("make");',
}


@pytest.mark.parametrize("language", SOCKETS)
def test_a_socket_to_another_nats_is_refused(language):
    socket = SOCKETS[language][0]
    for code, arguments in (socket.format('"far.invalid:4222"'), []), (socket, ["far.invalid:4222"]):
        with pytest.raises(CommandError, match=r"far\.invalid"):
            check_sockets(Source(code, language), arguments)


@pytest.mark.parametrize("language", SOCKETS)
def test_a_socket_to_a_database_may_stand_beside_the_client(language):
    socket, client = SOCKETS[language]
    source = Source(f"{client}\n// not 4222\n" + socket.format('"db.invalid:5432"'), language)
    check_sockets(source, [])
    add_bypasses(plan := Plan(None, Path()), source, [])
    assert (plan.port, plan.warning) == (0, "")


@pytest.mark.parametrize("language", ["java", "rust", "csharp"])
def test_a_socket_to_a_computed_host_is_refused_by_its_port(language):
    with pytest.raises(CommandError, match="4222"):
        check_sockets(Source(SOCKETS[language][0].format("host, 4222"), language), [])


@pytest.mark.parametrize("language", CHILDREN)
def test_starting_a_program_gets_a_warning_but_a_comment_does_not(language):
    for prefix in "", "/* ":
        add_bypasses(plan := Plan(None, Path()), Source(prefix + CHILDREN[language], language), [])
        assert bool(plan.warning) != bool(prefix)


@pytest.mark.parametrize(
    ("language", "code"),
    [
        ("go", "websocket.DefaultDialer.Dial(address, nil)"),
        ("java", "client.newWebSocketBuilder().buildAsync(address, listener);"),
        ("rust", "let (socket, _) = connect_async(address).await?;"),
        ("csharp", "var socket = new ClientWebSocket();"),
    ],
)
def test_a_websocket_is_refused_but_not_in_a_comment(language, code):
    check_sockets(Source(f"// {code}", language), [])
    with pytest.raises(CommandError, match="WebSocket"):
        check_sockets(Source(code, language), [])


@pytest.mark.parametrize("language", SOCKETS)
def test_a_socket_that_speaks_nats_needs_the_labs_address(language):
    code = SOCKETS[language][0] + '\nsend("PUB a 0");'
    check_sockets(Source(code.format('read("NATS_URL")'), language), [])
    with pytest.raises(CommandError, match="socket"):
        check_sockets(Source(code.format("address"), language), [])
