"""A blocking NATS client. It shares no code with natslab, and has no thread, so its process can fork."""

import base64
import itertools
import json
import select
import socket
import time


class Observer:
    """Keeps in `received` the messages of its subscriptions, and replies to requests outside silent.>."""

    def __init__(self, login):
        self._socket = socket.create_connection(("127.0.0.1", 4222), 30)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._buffer, self._replies, self._ids = b"", {}, itertools.count(1)
        self.received, self._responses = [], {}
        options = {"name": "observer", "verbose": False, "headers": True, "no_responders": True, **login}
        self._send(f"CONNECT {json.dumps(options)}\r\nSUB _OBSERVER.* 0")
        self.flush()

    def close(self):
        self._socket.close()

    def _send(self, text):
        self._socket.sendall(text.encode() + b"\r\n")

    def subscribe(self, subject, response="pong"):
        sid = str(next(self._ids))
        self._responses[sid] = response
        self._send(f"SUB {subject} {sid}")
        self.flush()

    def publish(self, subject, payload, reply=""):
        self._send(f"PUB {subject} {reply} {len(payload.encode())}\r\n{payload}")

    def flush(self):
        self._send("PING")
        assert self._await_reply("PONG", 30)

    def request(self, subject, payload="", timeout=30):
        """Return the reply's headers and payload, or None after the timeout."""
        inbox = f"_OBSERVER.{next(self._ids)}"
        self.publish(subject, payload, inbox)
        return self._await_reply(inbox, timeout)

    def api(self, subject, **request):
        """Return the response of the JetStream API. It asks again while a leader is being elected."""
        for _ in range(60):
            reply = self.request(f"$JS.API.{subject}", json.dumps(request) if request else "", 2)
            response = json.loads(reply["payload"] or "{}") if reply else {}
            is_early = response.get("error", {}).get("err_code") in (10005, 10008) or response.get("missing")
            if response and not is_early:
                return response
            self.read(0.2)
        raise TimeoutError(f"{subject}: {reply}")

    def stored_messages(self, stream):
        sequence = 1
        while message := self.api(f"STREAM.MSG.GET.{stream}", seq=sequence, next_by_subj=">").get("message"):
            headers, payload = (base64.b64decode(message.get(part, "")) for part in ("hdrs", "data"))
            yield {"subject": message["subject"], "seq": message["seq"], **_content(headers, payload)}
            sequence = message["seq"] + 1

    def _await_reply(self, key, timeout):
        deadline = time.monotonic() + timeout
        while key not in self._replies and time.monotonic() < deadline:
            self.read(0.1)
        return self._replies.pop(key, None)

    def read(self, timeout):
        """Wait up to `timeout` seconds for data, and handle it."""
        if select.select([self._socket], [], [], timeout)[0]:
            data = self._socket.recv(2**20)
            assert data, "the server has closed the connection"
            self._buffer += data
        while b"\r\n" in self._buffer:
            head, _, rest = self._buffer.partition(b"\r\n")
            operation, *fields = head.decode().split()
            assert operation != "-ERR", head
            if operation in ("MSG", "HMSG"):
                size = int(fields.pop())
                if len(rest) < size + 2:
                    return
                start = int(fields.pop()) if operation == "HMSG" else 0
                self._deliver(_content(rest[:start], rest[start:size]), *fields)
                rest = rest[size + 2 :]
            elif operation == "INFO":
                self.server_id = json.loads(head[5:])["server_id"]
            elif operation == "PING":
                self._send("PONG")
            elif operation == "PONG":
                self._replies["PONG"] = True
            self._buffer = rest

    def _deliver(self, content, subject, sid, reply=""):
        if sid == "0":
            self._replies[subject] = content
            return
        if not subject.startswith("$SRV."):  # service discovery is a means, not a result
            self.received.append({"subject": subject, "is_request": bool(reply), **content})
        if reply and not subject.startswith("silent."):
            self.publish(reply, self._responses[sid])


def _content(headers, payload):
    lines = headers.decode().split("\r\n")[1:]
    return {"headers": sorted(filter(None, lines)), "payload": payload.decode(errors="replace")}
