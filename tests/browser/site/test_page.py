"""The site's playground as a visitor meets it: levels, links, progress, and what the page must not do."""

import json
import re
import socket
import time
import urllib.request

import nbformat
import pytest
from playwright.sync_api import expect

from natslab._util.text import major_minor
from natslab.course.playground.levels import LEVELS
from natslab.servers.process import binary
from tests.browser.site.live import ORDER, SLOW, format_link, visiting
from tests.kit.checkout import ROOT
from website.live import tools

pytestmark = [pytest.mark.browser, pytest.mark.timeout(900)]  # the first test may have to build the page

STREAM = "nats stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults"
SET_HIDDEN = """isHidden => {
  Object.defineProperty(document, 'hidden', { value: isHidden, configurable: true });
  document.dispatchEvent(new Event('visibilitychange'));
}"""
STALL = "ms => { for (const end = new Date().getTime() + ms; new Date().getTime() < end; ); }"
PHONE = 390, 844


def goal(visitor, index):
    return visitor.root.locator(".pg-goal").nth(index)


def read_steps(visitor):
    """Wait for the last step of a link, and return each one's state and output."""
    steps = visitor.root.locator(".pg-steps li")
    expect(steps.last).not_to_have_attribute("data-state", re.compile("waiting|running"), timeout=SLOW)
    return steps.evaluate_all("items => items.map(li => [li.dataset.state, li.lastChild.textContent])")


def find_leader(visitor):
    badge = visitor.root.locator('[data-key^="srv/"][data-key$="/leader"]')
    return badge.first.get_attribute("data-key", timeout=SLOW).split("/")[1]


@pytest.mark.gate
def test_an_election_meets_its_goal_which_a_second_visit_has_without_a_download(visitor, host):
    before = len(host.sent)
    visitor.open("level=4").wait(lambda: visitor.count("packed") > 1)
    assert sum(size for _, size in host.sent[before:]) < 15e6
    leader = find_leader(visitor)
    visitor.button(f"Kill {leader}").click()
    expect(goal(visitor, 1)).to_have_attribute("data-met", "", timeout=SLOW)
    packed = visitor.count("packed")
    visitor.wait(lambda: visitor.count("packed") > packed + 1)
    assert find_leader(visitor) != leader and visitor.count("lost") == 0
    linked = visitor.page.locator("#lessons a").evaluate_all("links => links.map(a => a.dataset.lesson)")
    assert set(linked) == {"", *(rule.lesson for level in LEVELS for rule in level.rules)}
    goal(visitor, 1).click()
    with visitor.page.context.expect_event("request", lambda request: "notebooks/24-" in request.url):
        visitor.root.locator(".pg-note .pg-link").click()

    before = len(host.sent)
    visitor.open("level=4")
    expect(goal(visitor, 1)).to_have_attribute("data-met", "")
    assert not [path for path, _ in host.sent[before:] if "/files/" in path]


@pytest.mark.gate
def test_a_shared_link_repeats_the_sandbox_for_someone_else(visitor, browser, host):
    payload = "<img src=x onerror=alert(1)> &amp; 100% #1 ü"
    lines = [
        "nats stream add A --subjects 'a.>' --defaults",
        f"nats pub a.b '{payload}' -J",
        "nats request nobody x",
        "nats stream get A 1",
    ]
    visitor.open("level=sandbox")
    for line in [*lines[:2], "nats context ls", *lines[2:]]:
        visitor.type(line)
    visitor.button("Share").click()
    link = visitor.page.get_by_role("textbox", name="The link").input_value()
    with visiting(browser, host) as friend:
        steps = read_steps(friend.open(link.partition("#")[2]))
        assert friend.root.locator(".pg-steps code").all_text_contents() == lines
        assert [state for state, _ in steps] == ["done", "done", "failed", "done"]
        assert payload in steps[-1][1] and friend.page.url == link
        expect(friend.root.get_by_text(payload).locator("visible=true")).to_have_count(2)  # command, result


def test_goals_that_an_earlier_release_saved_in_the_browser_are_met(visitor):
    stored = (ROOT / "tests/data/released/10500f2/local-storage.json").read_text()
    visitor.page.add_init_script(f"location.host && Object.assign(localStorage, {stored})")
    expect(goal(visitor.open("level=1"), 2)).to_have_attribute("data-met", "")


def test_a_link_of_version_1_still_runs(visitor):
    steps = read_steps(visitor.open((ROOT / "tests/data/link-1.txt").read_text().strip()))
    assert [state for state, _ in steps] == ["done", "stopped", *["done"] * 5]


def test_a_page_that_stops_answering_offers_an_empty_sandbox(visitor):
    [python] = visitor.open(format_link("status")).list_workers("python")
    python.evaluate(f"setTimeout(() => ({STALL})(60000))")
    visitor.button("Open an empty sandbox").click(timeout=SLOW)
    expect(visitor.root.locator(".pg-examples")).to_be_visible(timeout=SLOW)


def test_a_full_disk_is_reported(visitor):
    visitor.open("level=sandbox").run_python("open('/tmp/filler', 'wb').truncate(250 * 10**6)")
    visitor.type("nats stream add S --subjects s --defaults")
    visitor.type("nats pub s '{{Random 10000 10000}}' --count 1500 -J")
    expect(visitor.page.locator("#notice")).to_contain_text("256 MB", timeout=SLOW)


def test_the_server_is_of_the_series_that_natslab_runs(visitor):
    [(_, report)] = read_steps(visitor.open(format_link("nats server info n1")))
    assert tools.read_server_version() in report
    assert major_minor(tools.read_server_version()) == major_minor(binary.version())


def test_the_licences_have_real_copyright_notices(host):
    with urllib.request.urlopen(f"{host.url}play/licences.txt") as response:
        text = response.read().decode()
    assert not re.findall(r"<year>|<owner>|<copyright holders>|YEAR by", text)
    assert all(name in text for name in ("hiwire", "Rich Felker", "Stefan Krah", "Mark Adler", "2000 BeOpen"))
    assert "public domain" in next(line for line in text.splitlines() if "tukaani.org" in line)


def test_a_link_can_freeze_restart_and_cut_off_the_servers_of_a_cluster(visitor):
    faults = (
        "freeze n2",
        "thaw n2",
        "nats server info n2",
        "term n3",
        "restart n3",
        "cut n1 n2",
        "heal",
        "sleep 36",
        "sleep 1",
    )
    publish = "nats pub orders.new x --count 3 -J"
    lines = STREAM, publish, *faults, "natslab wait leader ORDERS", "nats stream subjects ORDERS --json"
    steps = read_steps(visitor.open(format_link(*lines, servers=3)))
    assert [line for line, (state, _) in zip(lines, steps, strict=True) if state != "done"] == ["sleep 36"]
    assert json.loads(steps[-1][1]) == [{"name": "orders.new", "messages": 3}]


@pytest.mark.parametrize(
    ("fragment", "cause"),
    [
        ("level=9", "“9”"),
        ("level=1&level=2", "“level”"),
        ("servers=1&run=nats+pub+a", "v=1"),
        ("run=nats+pub+a&v=2", "“2”"),
        ("servers=2&run=status&v=1", "“2”"),
        ("run=status&<b>=1&v=1", "“<b>”"),
        ("run=" + "x" * 8000 + "&v=1", "8,000"),
        ("run=status&" * 61 + "v=1", "60"),
    ],
    ids=lambda text: text[:20],
)
def test_a_bad_link_is_refused_before_any_download(visitor, host, fragment, cause):
    before = len(host.sent)
    visitor.go(fragment)
    expect(visitor.page.get_by_role("alert")).to_contain_text(cause)
    assert not [path for path, _ in host.sent[before:] if "/files/" in path]


def test_a_browser_without_stack_switching_is_told_why(visitor):
    visitor.page.add_init_script("delete WebAssembly.Suspending")
    visitor.go("")
    expect(visitor.page.get_by_role("alert")).to_contain_text("WebAssembly")
    assert not visitor.page.workers


@pytest.mark.parametrize("answer", [lambda route: route.abort(), lambda route: route.fulfill(body="Log in")])
def test_a_failed_download_can_be_repeated(visitor, answer):
    visitor.page.route("**/*server.wasm*", answer, times=1)
    visitor.go("level=2")
    visitor.button("Start again").click()
    expect(visitor.root).to_have_attribute("data-level", "2", timeout=SLOW)
    visitor.problems.clear()


def test_nothing_reaches_the_visitors_own_ports(visitor):
    with socket.create_server(("127.0.0.1", 0)) as trap:
        port = trap.getsockname()[1]
        url = f"127.0.0.1:{port}"
        lines = f"nats pub a b -s nats://{url}", f"nats rtt --server ws://{url}"
        assert {state for state, _ in read_steps(visitor.open(format_link(*lines)))} == {"failed"}
        with pytest.raises(AssertionError, match="ConnectionRefusedError"):
            visitor.run_python(f"import socket; socket.create_connection(('127.0.0.1', {port}))")
        # Even code that got past natslab's own limits is held by the page's policy.
        escape = (
            "url => import(`http://${url}/x.js`).then(() => 'loaded', () => typeof fetch + typeof WebSocket)"
        )
        assert {worker.evaluate(escape, url) for worker in visitor.page.workers} == {"undefinedundefined"}
        trap.setblocking(False)
        with pytest.raises(BlockingIOError):
            trap.accept()
    visitor.problems.clear()


def test_every_command_and_view_can_be_loaded(visitor):
    missing = visitor.open("level=sandbox").run_python("""
import importlib, pkgutil
result = []
for package in map(importlib.import_module, ("natslab.commands", "natslab.views", "natslab.sources")):
    for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
        try:
            importlib.import_module(module.name)
        except ImportError as error:
            result.append(f"{module.name}: {error}")
""")
    assert missing == []


def test_a_reader_that_stops_holds_its_sender_back(visitor):
    sent, received = visitor.open("level=sandbox").run_python("""
import socket, time
from natslab.course.playground.game import start_lab
lab = start_lab(1)
server = lab.server("n1")
with socket.create_connection(("127.0.0.1", lab.fleet.servers["n1"].port)) as connection:
    connection.settimeout(2)
    connection.recv(9999)
    connection.sendall(b'CONNECT {"verbose":false,"user":"%(user)b","pass":"%(password)b"}\\r\\n'
                       % {k.encode(): v.encode() for k, v in lab.login.items() if isinstance(v, str)})
    message, sent = b"PUB a 60000\\r\\n" + b"x" * 60000 + b"\\r\\n", 0
    server.freeze()
    try:
        while sent < 50e6:
            sent += connection.send(message[sent % len(message):])
    except TimeoutError:
        server.thaw()
    connection.sendall(message[sent % len(message):] + b"SUB a 1\\r\\n" + message * 100)
    time.sleep(1)
    waiting = len(connection.recv(10**8))
    received = waiting
    while received < 6e6:
        received += len(connection.recv(10**8))
result = sent, waiting
""")
    assert sent < 1e6 and received < 1e6


def test_no_time_passes_in_a_hidden_tab_or_during_a_stall(visitor):
    """Either would otherwise outlast the ack wait, and get an order packed twice."""
    visitor.open("level=3").button("after the work").click()
    visitor.type("nats consumer edit ORDERS packers --wait 3s -f")
    [python], [server] = visitor.list_workers("python"), visitor.list_workers("nats-server")

    def hide(ms):
        visitor.page.evaluate(SET_HIDDEN, True)
        visitor.page.wait_for_timeout(ms)
        visitor.page.evaluate(SET_HIDDEN, False)

    for interrupt in (hide, lambda ms: server.evaluate(STALL, ms), lambda ms: python.evaluate(STALL, ms)):
        packed, began = visitor.count("packed"), python.evaluate("performance.now()")
        real = time.monotonic()
        interrupt(5000)
        passed = python.evaluate("performance.now()") - began
        assert passed < 1000 * (time.monotonic() - real) - 4000
        expect(visitor.page.locator("#notice")).not_to_be_empty()
        visitor.wait(lambda packed=packed: visitor.count("packed") > packed + 3)
        expect(visitor.page.locator("#notice")).to_be_empty()
        assert abs(server.evaluate("Date.now()") - python.evaluate("Date.now()")) < 500
    assert visitor.count("packed twice") == 0 and not visitor.root.locator(".pg-goal[data-met]").count()


def test_the_code_and_the_notebook_can_be_taken_away(visitor):
    visitor.open("level=3").button("Code").click()
    expect(visitor.root.locator(".pg-code")).to_contain_text("async def pull_orders")
    with visitor.page.expect_download() as download:
        visitor.button("Open as a notebook").click()
    notebook = nbformat.read(download.value.path(), 4)
    nbformat.validate(notebook)
    assert any("async def pull_orders" in cell.source for cell in notebook.cells)


def test_a_phone_plays_by_touch(browser, host):
    with visiting(browser, host, PHONE, has_touch=True, is_mobile=True) as visitor:
        visitor.open("").page.locator(ORDER).first.wait_for(state="attached")
        visitor.button("Disconnect billing").tap()
        expect(goal(visitor, 2)).to_have_attribute("data-met", "")
        for level in (2, 3, 4, 5, "sandbox"):
            visitor.root.locator(".pg-levels button").nth(5 if level == "sandbox" else level - 1).tap()
            expect(visitor.root).to_have_attribute("data-level", str(level), timeout=SLOW)
            assert visitor.root.evaluate("root => root.scrollWidth") <= PHONE[0]
        assert visitor.page.url.endswith("#level=sandbox")
