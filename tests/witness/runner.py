"""Perform the steps of a scenario in a lab, and keep the witness's records.

A step that the server refuses, or whose stream or consumer is missing, has no effect. So any selection of a
scenario's steps is a scenario too.
"""

import asyncio
import base64
import contextlib
import json
import re
import shlex
import sys
import threading
import time
from collections import Counter

import nats

from natslab import Lab
from natslab.errors import NatslabError
from tests.witness import client as client_module
from tests.witness.client import OPTIONS, TIMEOUT, Client
from tests.witness.records import (
    PER_SUBJECT,
    ConsumerRecord,
    Records,
    Report,
    StreamRecord,
    get_json,
    matches,
)

FETCH_FLAGS = {"ack": "--ack", "nak": "--nak", "term": "--term", "hold": "--no-ack"}
KEY_HEADERS = {"put": {}, "del": {"KV-Operation": "DEL"}}
KEY_HEADERS["purge"] = {"KV-Operation": "PURGE", "Nats-Rollup": "sub"}


class Inconclusive(Exception):
    """The scenario did not reach a state that the witness can vouch for."""


def wait_until(condition, description, timeout=TIMEOUT):
    deadline, pause = time.monotonic() + timeout, 0.002
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Inconclusive(f"timed out: {description}")
        time.sleep(pause := min(pause * 1.5, 0.1))
    return result


def is_command(client):
    return client.endswith("_cmd")


class Runner:
    """A context manager that has a method for each action."""

    def __init__(self):
        self.records = Records()
        self.clients = {}  # name -> a Client, or the folder of a program
        self.jobs = {}  # name -> a subscribing command
        self.pushes = set()  # (client, deliver subject)
        self.exits = contextlib.ExitStack()
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        try:
            for client in self.clients.values():
                if isinstance(client, Client):
                    with contextlib.suppress(nats.errors.Error, OSError):
                        self.run(client.connection.close())
            self.exits.close()
        finally:
            self.run(self.cancel_tasks())
            self.loop.call_soon_threadsafe(self.loop.stop)
            self.thread.join()
            self.loop.close()

    async def cancel_tasks(self):
        tasks = asyncio.all_tasks() - {asyncio.current_task()}
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self.loop.shutdown_default_executor()

    def run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result(10 * TIMEOUT)

    def perform(self, step):
        self.records.clients.update(filter(None, [step.arguments.get("by")]))
        getattr(self, step.action)(**step.arguments)
        self.poll()

    def poll(self):
        """Read the servers' reports, store them in the records, and return them."""
        servers = self.records.servers
        addresses = {name: self.addresses[name] for name, state in servers.items() if state != "down"}
        report = Report.read(addresses, [name for name, state in servers.items() if state == "isolated"])
        for name, info in report.streams.items():
            if stream := self.records.streams.get(name):
                stream.fronts.append((time.time(), info["state"]["first_seq"]))
        self.records.report = report
        return report

    def find_state(self, stream):
        return self.poll().streams.get(stream, {}).get("state")

    # --- clients

    def connect(self, name):
        kind, options = name.rpartition("_")[2], dict(OPTIONS)
        if kind == "prog":
            folder = self.lab.folder / f"calls-{name}"
            folder.mkdir()
            self.lab.program(name, [sys.executable, client_module.__file__, str(folder)], wait=False)
            return folder
        url = self.lab.server(self.find_leader()).url if self.is_cluster else self.lab.url
        if kind == "lab":
            options |= {"servers": [url]} if self.is_cluster else {}
            return Client(self.run(self.lab.connect(name, **options)))
        if kind == "instr":
            self.lab.run("natslab instrument")
        try:
            return Client(self.run(nats.connect(url, name=name, **options)))
        finally:
            if kind == "instr":
                self.lab.run("natslab instrument --off")

    def call(self, name, method, **arguments):
        """Call a method of the `Client` that has this name."""
        if name not in self.clients:
            self.clients[name] = self.connect(name)
        client = self.clients[name]
        if isinstance(client, Client):
            result = self.run(client.call(method, arguments))
        else:
            (client / "draft").write_text(json.dumps([method, arguments]))
            (client / "draft").replace(client / "call")
            wait_until((client / "result").exists, f"{method} of {name}", 4 * TIMEOUT)
            result = json.loads((client / "result").read_text())
            (client / "result").unlink()
        if isinstance(result, dict) and "failure" in result:
            raise Inconclusive(f"{method} of {name}: {result['failure']}")
        return result

    def command(self, by, *words):
        """Run a command, and return its result; None if it fails."""
        with contextlib.suppress(NatslabError):
            return self.lab.run(shlex.join(map(str, [*words, "--as", by, "--timeout", f"{TIMEOUT}s"])))

    def manage(self, by, subject, body, *words, config=None, domain=""):
        """Send a request to JetStream's API, or run the command `words`. Return the response, or None."""
        if not is_command(by):
            prefix = f"$JS.{domain}.API" if domain else "$JS.API"
            response = self.call(by, "request", subject=f"{prefix}.{subject}", body=body)
            return None if "error" in response else response
        if config:
            (file := self.lab.folder / "config.json").write_text(json.dumps(config))
            words += ("--config", file)
        result = self.command(by, *words)
        return None if result is None else {"text": result.text()}

    def collect_logs(self, *names):
        records = self.records
        for name in names or [name for name in self.clients if name.startswith(("push", "reader", "s"))]:
            for kind, *entry in self.call(name, "take_log"):
                if kind == "received":
                    records.received[name, entry[0]] += 1
                else:
                    self.record_delivery(name, kind, *entry)
        for name, job in self.jobs.items():
            for key in [key for key in records.received if key[0] == name]:
                del records.received[key]
            records.received.update((name, message.subject) for message in job.messages)

    def record_delivery(self, client, kind, stream, name, seq, when):
        if stream not in self.records.streams:
            return
        consumers = self.records.streams[stream].consumers
        consumer = consumers.setdefault(name, ConsumerRecord(name, {"ack_policy": "none"}))  # an ordered one
        if kind == "delivered":
            consumer.deliveries.append((seq, client))
        else:
            consumer.answers[seq].append((kind, when, client))

    # --- the lab

    def start(self, servers=1, leafnode=""):
        lab = Lab.leafnodes("hub", [leafnode], http=True) if leafnode else Lab.start(servers, http=True)
        self.lab, self.is_cluster = self.exits.enter_context(lab), servers > 1
        self.addresses = {name: server.settings["http"] for name, server in lab.servers.items()}
        self.records.servers = dict.fromkeys(lab.servers, "up")

    def open_views(self):
        """Read the views once, so that they have to follow the later events."""
        for view in (["stream", "ORDERS"], ["acks", "ORDERS"], ["flow"], ["routing"], ["queue"]):
            self.lab.view(*view).describe()

    def wait(self, seconds):
        time.sleep(seconds)

    def restart(self, server):
        self.collect_logs()
        self.records.is_exact = False
        self.lab.server(server).restart()
        for name, client in self.clients.items():
            if isinstance(client, Client):
                wait_until(lambda client=client: client.connection.is_connected, f"reconnection of {name}")
        for name in self.records.streams.keys() - self.poll().streams.keys():
            self.records.former_streams.append((name, self.records.streams.pop(name)))

    # --- streams

    def add_stream(self, by, name, config, domain=""):
        config = {"name": name, "retention": "limits"} | config
        words = ("stream", "add", name)
        if self.manage(by, f"STREAM.CREATE.{name}", config, *words, config=config, domain=domain):
            self.records.streams.setdefault(name, StreamRecord(config, domain)).configure(config)

    def edit_stream(self, by, name, config):
        if stream := self.records.streams.get(name):
            whole = stream.config | config
            if self.manage(by, f"STREAM.UPDATE.{name}", whole, "stream", "edit", name, "-f", config=whole):
                stream.configure(config)
                stream.was_edited = True

    def delete_stream(self, by, name):
        if stream := self.records.streams.get(name):
            self.stop_readers(stream.consumers.values())
            if self.manage(by, f"STREAM.DELETE.{name}", {}, "stream", "rm", name, "-f"):
                self.records.former_streams.append((name, self.records.streams.pop(name)))

    def find_stream(self, subject):
        for name, stream in self.records.streams.items():
            if any(matches(pattern, subject) for pattern in stream.config.get("subjects", ())):
                return name, stream
        return "", None

    def publish(self, by, subject, count, confirm=False, size=1, headers=None):
        headers, (name, stream) = headers or {}, self.find_stream(subject)
        before = self.find_state(name)
        confirm = confirm and bool(before)
        may_refuse = bool(stream) and (stream.config.get("discard") == "new" or "Nats-Msg-Id" in headers)
        if not is_command(by):
            arguments = {"subject": subject, "count": count, "size": size, "headers": headers}
            acks = [
                json.loads(reply or "{}") for reply in self.call(by, "publish", confirm=confirm, **arguments)
            ]
        else:
            words = [
                "pub",
                subject,
                "x" * size,
                *(f"--header={key}:{value}" for key, value in headers.items()),
            ]
            acks = []
            # The command stops at the first refusal.
            for part in [1] * count if confirm and may_refuse else [count]:
                result = self.command(by, *words, "--count", part, *["-J"] * confirm)
                if result is None and not (confirm and may_refuse):
                    raise Inconclusive(f"{by} could not publish")
                acks += [{"error": True}] if result is None else [
                    {"seq": ack.seq, "duplicate": ack.duplicate} for ack in result.acks
                ]  # fmt: skip
        self.record_publish(by, subject, count)
        if before:
            first = before["last_seq"] + 1
            self.record_stores(name, subject, headers, first, count, acks if confirm else None, may_refuse)

    def record_publish(self, by, subject, count):
        records = self.records
        records.published[by, subject] += count
        listeners = {name for name in records.listening if matches(records.subscriptions[name][0], subject)}
        records.last_publish, records.has_fetched_since = (subject, listeners), False
        if not listeners and not self.find_stream(subject)[1]:
            records.unheard[subject] += count

    def record_stores(self, name, subject, headers, first, count, acks, may_refuse):
        stream = self.records.streams[name]
        if acks is not None:
            seqs = [ack["seq"] for ack in acks if "error" not in ack and not ack.get("duplicate")]
            stream.refused += sum("error" in ack for ack in acks)
            stream.duplicates += sum(bool(ack.get("duplicate")) for ack in acks)
            stream.is_lagging = False
        elif may_refuse or stream.is_lagging:
            stream.is_lagging, seqs = True, []
        else:
            seqs = range(first, first + count)
            wait_until(lambda: self.find_state(name)["last_seq"] >= seqs[-1], f"storing in {name}")
        stream.unconfirmed += count * (acks is None)
        stream.subjects.update(dict.fromkeys(seqs, subject))
        last = first + count + (stream.unconfirmed if stream.is_lagging else 0)
        if "Nats-TTL" in headers:
            stream.possible["ttl"].update(seqs if not stream.is_lagging else range(first, last))
        if scope := headers.get("Nats-Rollup"):
            self.suspect(stream, "rollup", max(seqs, default=last), subject if scope == "sub" else ">")

    def suspect(self, stream, cause, end, pattern=">"):
        """Record that `cause` may have removed the messages on `pattern` before the sequence `end`."""
        for seq in range(1, end):
            if seq not in stream.subjects or matches(pattern, stream.subjects[seq]):
                stream.possible[cause].add(seq)

    def spread(self, by, prefix, subjects):
        """Publish one message each to many subjects of a stream."""
        name, stream = self.find_stream(prefix)
        if stream:
            last = self.find_state(name)["last_seq"] + subjects
            if is_command(by):
                self.command(by, "pub", prefix + "{{Count}}", "x", "--count", subjects, "-J")
            for number in range(1, subjects + 1):
                if not is_command(by):
                    arguments = {"count": 1, "size": 1, "headers": {}, "confirm": True}
                    self.call(by, "publish", subject=f"{prefix}{number}", **arguments)
                self.record_publish(by, f"{prefix}{number}", 1)
            wait_until(lambda: self.find_state(name)["last_seq"] >= last, f"storing in {name}")

    def purge(self, by, stream, request):
        record, before = self.records.streams.get(stream), self.find_state(stream)
        if not record or (record.is_lagging and request.get("seq", 0) > before["last_seq"]):
            return  # the witness could not tell which sequences such a purge skips
        flags = [f"--{key.replace('filter', 'subject')}={value}" for key, value in request.items()]
        response = self.manage(by, f"STREAM.PURGE.{stream}", request, "stream", "purge", stream, "-f", *flags)
        if not response:
            return
        last = self.find_state(stream)["last_seq"]
        if not record.is_lagging:
            record.skipped.update(range(before["last_seq"] + 1, last + 1))
        if "text" in response:
            number = re.match(r"\d[\d\s,]*", response["text"])
            response["purged"] = int(re.sub(r"\D", "", number[0])) if number else before["messages"]
            record.is_purge_exact &= bool(number)
        record.purged += response["purged"]
        if response["purged"]:
            self.suspect(record, "purged", request.get("seq", last + 1), request.get("filter", ">"))

    def delete_message(self, by, stream, seq):
        if self.manage(by, f"STREAM.MSG.DELETE.{stream}", {"seq": seq}, "stream", "rmm", stream, seq, "-f"):
            self.records.streams[stream].deleted.add(seq)

    def add_bucket(self, name, flags):
        self.lab.run(shlex.join(["kv", "add", name, *flags]))
        reported = self.poll().streams[f"KV_{name}"]["config"]
        config = {
            key: reported[key] for key in ("retention", "subjects", PER_SUBJECT, "max_age") if reported[key]
        }
        self.records.streams[f"KV_{name}"] = stream = StreamRecord(config)
        stream.configure(config)
        if "subject_delete_marker_ttl" in reported:
            stream.limits |= {"rollup", "ttl"}  # a marker replaces the key's entries

    def write_key(self, by, bucket, key, op, count):
        if not (stream := self.records.streams.get(f"KV_{bucket}")):
            return
        subject = f"$KV.{bucket}.{key}"
        for _ in range(count if op == "put" else 1):
            if not is_command(by):
                self.publish(by, subject, 1, True, int(op == "put"), KEY_HEADERS[op])
            elif self.command(by, "kv", op, bucket, key, "x" if op == "put" else "-f") is not None:
                self.record_publish(by, subject, 1)
        if op == "purge":
            for cause in ("rollup", "purged"):
                self.suspect(stream, cause, self.find_state(f"KV_{bucket}")["last_seq"], subject)
            stream.is_purge_exact = False

    # --- consumers

    def find_consumer(self, stream, name):
        is_reported = (stream, name) in self.records.report.consumers
        return self.records.streams[stream].consumers.get(name) if is_reported else None

    def save_consumer(self, by, stream, name, config, verb, *flags):
        config = config | {"durable_name": name}
        body = {"stream_name": stream, "config": config}
        words = ("consumer", verb, stream, name, *flags)
        return self.manage(by, f"CONSUMER.CREATE.{stream}.{name}", body, *words, config=config)

    def add_consumer(self, by, stream, name, config):
        if not self.find_consumer(stream, name) and self.save_consumer(by, stream, name, config, "add"):
            record = self.records.streams[stream]
            record.former_consumers += filter(None, [record.consumers.get(name)])
            record.consumers[name] = ConsumerRecord(name, config)
            wait_until(lambda: (stream, name) in self.poll().consumers, f"a leader for {name}")

    def note_consumer_change(self, stream):
        record = self.records.streams[stream]
        self.suspect(record, "consumer change", self.find_state(stream)["last_seq"] + 1)

    def edit_consumer(self, by, stream, name, config):
        consumer = self.find_consumer(stream, name)
        if consumer and self.save_consumer(by, stream, name, consumer.config | config, "edit", "-f"):
            consumer.config = consumer.config | config
            self.note_consumer_change(stream)

    def reset_consumer(self, by, stream, name, seq):
        words = ("consumer", "reset", stream, name, "-f", *([f"--sequence={seq}"] if seq else []))
        consumer = self.find_consumer(stream, name)
        if consumer and self.manage(by, f"CONSUMER.RESET.{stream}.{name}", {"seq": seq}, *words):
            consumer.was_reset = True
            self.note_consumer_change(stream)

    def stop_readers(self, consumers):
        """End the subscriptions to these consumers, so that no delivery is credited to a successor."""
        self.collect_logs()
        subjects = {consumer.config.get("deliver_subject") for consumer in consumers}
        readers = {name for consumer in consumers for _, name in consumer.deliveries if "reader" in name}
        for name in readers | {name for name, subject in self.pushes if subject in subjects}:
            self.call(name, "unsubscribe")
            self.collect_logs(name)
            self.pushes = {push for push in self.pushes if push[0] != name}

    def delete_consumer(self, by, stream, name):
        if consumer := self.find_consumer(stream, name):
            self.stop_readers([consumer])
            self.manage(by, f"CONSUMER.DELETE.{stream}.{name}", {}, "consumer", "rm", stream, name, "-f")
            self.note_consumer_change(stream)

    def fetch(self, by, stream, consumer, count, answers):
        record = self.find_consumer(stream, consumer)
        if not record or "deliver_subject" in record.config:
            return
        self.records.has_fetched_since = True
        if record.config["ack_policy"] == "none":
            answers = ["ignore"]
        if not is_command(by):
            self.call(by, "fetch", stream=stream, consumer=consumer, count=count, answers=answers)
            self.collect_logs(by)
            return
        flag, began = FETCH_FLAGS.get(answers[0], "--no-ack"), time.time()
        with contextlib.suppress(NatslabError):
            result = self.lab.run(f"consumer next {stream} {consumer} --count {count} {flag} --as {by}")
            for seq in result.seqs:
                self.record_delivery(by, "delivered", stream, consumer, seq, began)
                if flag != "--no-ack":
                    self.record_delivery(by, answers[0], stream, consumer, seq, began)

    def release(self, by, verb):
        # An answer to a deleted consumer's message would reach its successor, unknown to the records.
        has_successors = any(stream.former_consumers for stream in self.records.streams.values())
        if by in self.clients and not has_successors and not self.records.former_streams:
            self.call(by, "release", verb=verb)
            self.collect_logs(by)

    def listen(self, by, stream, consumer, answers):
        record = self.find_consumer(stream, consumer)
        if (subject := record and record.config.get("deliver_subject")) and (by, subject) not in self.pushes:
            self.pushes.add((by, subject))
            answers = ["ignore"] if record.config["ack_policy"] == "none" else answers
            self.call(by, "listen", subject=subject, answers=answers)

    def read_in_order(self, by, stream, subject):
        if stream in self.records.streams:
            self.call(by, "read_in_order", stream=stream, subject=subject)

    # --- core NATS

    def subscribe(self, by, subject, queue, replies=False):
        if is_command(by):
            words = ["reply", subject, "ok"] if replies else ["sub", subject]
            self.jobs[by] = self.lab.run(shlex.join([*words, *["--queue", queue] * bool(queue), "--as", by]))
        else:
            self.call(by, "subscribe", subject=subject, queue=queue, replies=replies)
        self.records.subscriptions[by] = (subject, queue)
        self.records.listening.add(by)

    def unsubscribe(self, by, kill=False):
        if by in self.records.listening:
            self.records.listening.remove(by)
            if is_command(by):
                self.lab.settle()  # so that no message is on its way to it
                self.lab.kill_client(by) if kill else self.jobs[by].stop()
                wait_until(lambda: not self.count_subscriptions(by), f"the departure of {by}")
            else:
                self.call(by, "unsubscribe")

    def count_subscriptions(self, client):
        connections = get_json(self.addresses["n1"], "connz?subs=true")["connections"]
        subject = self.records.subscriptions[client][0]
        return sum(
            subject in each.get("subscriptions_list", ())
            for each in connections
            if client in each.get("name", "")
        )

    def request(self, by, subject, count):
        if is_command(by):
            replies = [self.command(by, "request", subject, "x") for _ in range(count)]
        else:
            replies = self.call(by, "publish", subject=subject, count=count, size=1, headers={}, confirm=True)
        self.record_publish(by, subject, count)
        is_served = bool(self.records.last_publish[1])
        self.records.requests["succeeded" if is_served else "no responders"] += len(replies)

    # --- clusters, whose stream is ORDERS

    def find_leader(self):
        info = self.records.report.streams.get("ORDERS")
        return info["cluster"]["leader"] if info else "n1"

    def find_server(self, role):
        replicas = self.records.report.replicas["ORDERS"]
        servers = [name for name in replicas if (name == self.find_leader()) == (role == "leader")]
        return next((name for name in servers if self.records.servers[name] == "up"), None)

    def has_quorum(self):
        stream, up = self.records.streams.get("ORDERS"), self.records.servers
        peers = [name for name in self.poll().replicas["ORDERS"] if up[name] == "up"]
        return bool(stream) and 2 * len(peers) > stream.config.get("num_replicas", 1)

    def wait_for_leaders(self):
        """Wait until the stream and its consumers have leaders, and the reachable replicas have caught up."""

        def is_ready():
            report, stream = self.poll(), self.records.streams["ORDERS"]
            if "ORDERS" not in report.streams or len(report.consumers) < len(stream.consumers):
                return False
            info = report.streams["ORDERS"]
            peers = info["cluster"].get("replicas", [])
            are_current = all(peer["current"] for peer in peers if self.records.servers[peer["name"]] == "up")
            return are_current and len(peers) + 1 == stream.config.get("num_replicas", 1)

        if self.has_quorum():
            wait_until(is_ready, "an election", 2 * TIMEOUT)

    def strike(self, role, state, fault):
        if server := self.find_server(role):
            self.records.is_exact &= role != "leader" and not self.records.report.consumers
            for name, client in list(self.clients.items()):
                self.run(client.connection.close())
                del self.clients[name]
            fault(server)
            self.records.servers[server] = state
            self.wait_for_leaders()

    def kill(self, role):
        self.strike(role, "down", lambda server: self.lab.server(server).kill())

    def isolate(self, role):
        self.strike(role, "isolated", self.lab.isolate)

    def heal(self):
        for name, state in self.records.servers.items():
            if state != "up":
                self.lab.heal() if state == "isolated" else self.lab.server(name).start()
                self.records.servers[name] = "up"
                self.wait_for_leaders()

    def change_peers(self, command, replicas=None):
        before = set(self.poll().replicas["ORDERS"])
        try:
            self.lab.run(f"{command} --timeout {TIMEOUT}s")
        except NatslabError as error:
            raise Inconclusive(f"{command}: {error}") from None
        config = self.records.streams["ORDERS"].config
        config["num_replicas"] = count = replicas or config.get("num_replicas", 1)
        wait_until(lambda: len(self.poll().replicas["ORDERS"]) == count, "new replicas", 2 * TIMEOUT)
        self.wait_for_leaders()
        self.records.former_peers |= before - set(self.poll().replicas["ORDERS"])

    def scale(self, replicas):
        self.change_peers(f"stream edit ORDERS --replicas {replicas} -f", replicas)

    def remove_peer(self, role):
        if server := self.find_server(role):
            self.change_peers(f"stream cluster peer-remove ORDERS {server} -f")
            wait_until(lambda: server not in self.poll().replicas["ORDERS"], "removal", 2 * TIMEOUT)
            self.records.former_peers.add(server)
            self.wait_for_leaders()

    def step_down(self):
        self.change_peers("stream cluster step-down ORDERS -f")

    # --- the contents of the streams

    def read_contents(self):
        """Ask each stream which messages it holds, with a plain client, and store them in the records.

        natslab may notice these requests, so they are sent only where the monitoring reports leave a doubt.
        """
        for name, info in self.records.report.streams.items():
            stream, state = self.records.streams[name], info["state"]
            seqs = set(range(state["first_seq"], state["last_seq"] + 1) if state["messages"] else ())
            if len(seqs) != state["messages"] or not seqs <= stream.subjects.keys():
                body = {"deleted_details": True, "subjects_filter": ">"}
                details = self.ask(stream, f"STREAM.INFO.{name}", body)["state"]
                seqs -= set(details.get("deleted", ()))
                stream.per_subject = details.get("subjects", {})
            else:
                stream.per_subject = Counter(stream.subjects[seq] for seq in seqs)
            stream.held = {seq: stream.subjects.get(seq) for seq in seqs}
            if name.startswith("KV_") and len(stream.per_subject) < 20:
                stream.operations = {key: self.read_operation(name, key) for key in stream.per_subject}

    def read_operation(self, name, subject):
        """Return the sequence of a key's latest entry, and whether that is a value."""
        stream = self.records.streams[name]
        message = self.ask(stream, f"STREAM.MSG.GET.{name}", {"last_by_subj": subject}).get("message", {})
        headers = base64.b64decode(message.get("hdrs", ""))
        return message.get("seq"), b"KV-Operation" not in headers and b"Nats-Marker-Reason" not in headers

    def ask(self, stream, subject, body):
        prefix = f"$JS.{stream.domain}.API" if stream.domain else "$JS.API"
        self.records.visits += 1
        response = self.call("witness_plain", "request", subject=f"{prefix}.{subject}", body=body)
        self.run(self.clients.pop("witness_plain").connection.close())
        return response
