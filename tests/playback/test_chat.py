"""The kernel's half of the chat widget, relaying to the WebSocket port of a real server."""

import pytest

from natslab.commands import parse
from natslab.playback.chat import ChatWidget

pytestmark = pytest.mark.lab(websocket=True)


class Page:
    """Sends messages to the widget as the browser would, and collects the kernel's."""

    def __init__(self, wait_for):
        self.widget, self.received, self.wait_for = None, [], wait_for

    def send(self, op, text=""):
        self.widget._handle_custom_msg({"id": "page", "op": op, "text": text}, [])

    def receive(self, op, start=""):
        def matching():
            return [text for name, text in self.received if name == op and text.startswith(start)]

        self.wait_for(matching, 20)
        return matching()[0]


@pytest.fixture
def page(lab, wait_for, monkeypatch):
    page = Page(wait_for)

    def show(widget):
        page.widget = widget

    def send(widget, content, buffers):
        page.received.append((content["op"], content["text"] or b"".join(buffers).decode()))

    monkeypatch.setattr(ChatWidget, "_repr_mimebundle_", show)
    monkeypatch.setattr(ChatWidget, "send", send)
    parse("natslab browser").run()._repr_mimebundle_()
    yield page
    page.widget.close()


def test_the_page_logs_in_and_publishes_through_the_kernel(lab, go, page):
    subscriber = go("sub chat.browser")
    page.send("address")
    assert page.receive("address") == lab.websocket.url
    page.send("relay", "http://localhost")
    page.send("login", page.receive("data", "INFO ").removeprefix("INFO "))
    page.send("data", page.receive("login").rstrip() + "\r\nPUB chat.browser 2\r\nhi\r\n")
    subscriber.wait(count=1)
    assert subscriber[0].text == "hi"
    page.send("close")
    assert page.receive("close") == ""


def test_an_unknown_server_gets_no_credentials(page):
    page.send("login", '{"server_id": "somebody else"}')
    assert page.receive("close")
    assert [op for op, _ in page.received] == ["close"]
