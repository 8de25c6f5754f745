"""A program that runs lines under one tool, "natslab" or "cli", each with new servers and an empty home.

Its arguments are the tool and a scratch folder. It reads lines from stdin, and prints each outcome as JSON.
"""

import contextlib
import gc
import json
import os
import re
import shutil
import signal
import sys
import time
import traceback
from http.client import HTTPConnection
from pathlib import Path

from tests.real_cli.lines import LISTENERS, Line, complete
from tests.real_cli.setting import decode_jwt, home_variables, prepare, read, write

TIMEOUT = 60


class Run:
    """One command in a child process. Its `status` is "running" until it exits."""

    def __init__(self, tool, words, observer):
        self.status, self._observer = "running", observer
        for name in ("stdin", "stdout", "stderr"):
            write(f"../{name}", "first\nsecond\n" * (name == "stdin" and "--send-on=newline" in words))
        self._pid = os.fork()
        if self._pid == 0:
            try:
                self._execute(tool, words)
            except Exception:
                traceback.print_exc()
            finally:
                os._exit(99)

    def _execute(self, tool, words):
        os.setsid()
        for descriptor, name in enumerate(("stdin", "stdout", "stderr")):
            os.dup2(os.open(f"../{name}", os.O_RDWR), descriptor)
        if tool == "cli":
            os.execv(os.environ["NATSLAB_NATS_CLI"], ["nats", *words])
        sys.modules["natslab.cli.nats_command"].main(words)

    def wait(self, condition=bool, timeout=TIMEOUT):
        """Serve the observer until the condition holds, the command exits, or the time is up."""
        deadline = time.monotonic() + timeout
        while self.status == "running" and not condition() and time.monotonic() < deadline:
            self._observer.read(0.03)
            pid, status = os.waitpid(self._pid, os.WNOHANG)
            if pid:
                self.status = os.waitstatus_to_exitcode(status)

    def finish(self, timeout=TIMEOUT):
        self.wait(timeout=timeout)
        if self.status == "running":
            os.killpg(self._pid, signal.SIGKILL)
            os.waitpid(self._pid, 0)
        return self.status


def list_subscriptions():
    """Return the subject and queue group of each subscription that the command has."""
    with contextlib.closing(HTTPConnection("127.0.0.1", 8222)) as monitor:
        monitor.request("GET", "/connz?subs=detail")
        connections = json.load(monitor.getresponse())["connections"]
    return sorted(
        (subscription["subject"], subscription.get("qgroup", ""))
        for connection in connections
        if connection.get("name") != "observer"
        for subscription in connection.get("subscriptions_list_detail", ())
    )


def probe(line, run, observer):
    """Send a listening command something to receive, and return its reaction."""

    def shows(text):
        run.wait(lambda: text in read("../stdout"))
        return text in read("../stdout")

    def subscriptions():
        return [pair for pair in list_subscriptions() if "inbox" in line.flags or "_INBOX." not in pair[0]]

    if "watch" in line.command:
        return {"shown": shows("other")}
    if {"all", "stream"} & line.flags.keys():
        run.wait()
        return {"shown": re.findall(r"stored \d", read("../stdout"))}
    run.wait(lambda: len(subscriptions()) >= int(line.flags.get("clients", 1)))
    if line.group in ("events", "bench"):  # nothing marks the last of their subscriptions
        run.wait(timeout=2)
    reaction = {"subscriptions": subscriptions()}
    if run.status != "running" or line.group == "events":
        return reaction
    subject = re.sub(r"[*>]", "x", line.arguments[0] if line.arguments else subscriptions()[0][0])
    if line.command == "bench sub":
        run.wait(lambda: observer.publish(subject, "probe"))
    elif line.command == "subscribe":
        observer.publish(subject, "c2FtcGxl" if "base64" in line.text else "sample", "_INBOX.probe")
        if "match-replies" in line.flags:  # the CLI drops a reply that it handles before the request
            run.wait(lambda: observer.publish("_INBOX.probe", "reply") or "sample" in read("../stdout"))
        reaction["shown"] = shows("sample")
    else:
        reaction["reply"] = observer.request(subject, "5 3", TIMEOUT)
    return reaction


def read_streams(observer):
    streams = {}
    for info in observer.api("STREAM.LIST")["streams"] or ():
        name = info["config"]["name"]
        # Each origin has one message, which is copied in the background.
        origins = len(info.get("sources", ())) + ("mirror" in info)
        deadline = time.monotonic() + TIMEOUT
        while len(messages := list(observer.stored_messages(name))) < origins and time.monotonic() < deadline:
            observer.read(0.1)
        consumers = observer.api(f"CONSUMER.LIST.{name}")["consumers"]
        has_racing_writers = origins or name == "KV_benchbucket"
        streams[name] = {
            "config": info["config"],
            "messages": sorted((each["subject"], each["payload"]) for each in messages)
            if has_racing_writers
            else messages,
            # An ephemeral consumer is only a tool's means of reading.
            "consumers": {
                each["name"]: each | {"cluster": None}
                for each in consumers
                if "durable_name" in each["config"]
            },
        }
    return streams


def read_files():
    return {str(path): read(path) for path in Path().rglob("*") if path.is_file()}


def describe_changes(before):
    """Return the files that were written: the claims of a JWT, the content of known formats, else True."""
    changes = {}
    for name, text in read_files().items():
        if before.get(name) == text:
            continue
        if "/keys/keys/" in name:
            kind = f"keys of type {Path(name).name[0]}"
            changes[kind] = changes.get(kind, 0) + 1
        elif name.endswith((".jwt", ".cred", ".creds")):
            claims = decode_jwt(text)
            if name not in before or claims["nats"] != decode_jwt(before[name])["nats"]:  # not just re-signed
                changes[name] = claims
        else:
            changes[name] = text if name.endswith((".json", ".txt", ".jpg", ".png", ".nk")) else True
    return changes


def attempt(tool, line, words, observer):
    """Run the words once. Return the status, the log, and a listener's reaction."""
    run = Run(tool, [re.sub(r"^N[A-Z2-7]{55}$", observer.server_id, word) for word in words], observer)
    try:
        reaction = probe(line, run, observer) if line.command in LISTENERS else {}
    finally:
        run.finish(0 if line.runs_until_interrupted else TIMEOUT)
    return {"status": run.status, "log": read("../stderr")[:600] + read("../stdout")[-600:], **reaction}


def run_line(tool, text, stack):
    typed, line = Line(text), Line(complete(text))
    observer, has_jetstream = prepare(line, stack)
    files = read_files()
    outcome = first = attempt(tool, line, typed.words, observer)
    # The CLI cannot ask its questions without a terminal.
    answered = [*line.words, *line.unused_flags("force", "defaults")]
    if first["status"] == 1 and answered != typed.words:
        outcome = attempt(tool, line, answered, observer)
        outcome["log"] = first["log"] + outcome["log"]
    outcome["status as typed"] = first["status"]
    if outcome["status"] == 0:
        if {"raw", "names", "json"} & line.flags.keys() or line.command.startswith("server request"):
            outcome["output"] = read("../stdout")
        elif line.is_read_only and line.unused_flags("json"):
            outcome["status with --json"] = attempt(tool, line, [*line.words, "--json"], observer)["status"]
            outcome["output"] = read("../stdout")
    observer.flush()
    streams = read_streams(observer) if has_jetstream else {}
    return outcome | {"streams": streams, "published": observer.received, "files": describe_changes(files)}


def main(tool, folder):
    assert len(read("/proc/net/route").splitlines()) <= 1, "this needs a network namespace of its own"
    if tool == "natslab":
        import natslab.cli.nats_command  # noqa: F401
        from natslab.commands.catalogue import load_all

        load_all()
        gc.freeze()
    scratch = Path(folder, "line")
    environment = {name: value for name, value in os.environ.items() if name.startswith("NATSLAB_NATS_")}
    environment |= home_variables(scratch / "home") | {
        "PATH": f"{scratch}/bin:{os.environ['PATH']}",
        "TZ": "UTC",
    }
    # The CLI's default server is this one; natslab has no default.
    environment |= {"NATS_URL": "nats://127.0.0.1:4222"}
    for text in sys.stdin.read().splitlines():
        os.environ.clear()
        os.environ.update(environment)
        (scratch / "home").mkdir(parents=True)
        os.chdir(scratch / "home")
        try:
            with contextlib.ExitStack() as stack:
                outcome = run_line(tool, text, stack)
        except Exception:
            outcome = {"broken": traceback.format_exc()}
        print(json.dumps({"line": text, "now": time.time(), **outcome}).replace(str(scratch), ""), flush=True)
        shutil.rmtree(scratch)


if __name__ == "__main__":
    main(*sys.argv[1:])
