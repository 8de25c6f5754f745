"""The judges of the challenge "Multi-tenant SaaS", which try every user of a configuration."""

import contextlib
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NoReturn

import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.aio.subscription import Subscription
from nats.js.api import StorageType
from nats.js.errors import APIError

from natslab._util.files import write_atomic
from natslab.course.challenges.attempt import Attempt
from natslab.errors import ClientError, LabError
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.servers.config import syntax
from natslab.servers.config.parser import LimitError, Reader
from natslab.servers.config.server import MB
from natslab.servers.process.config_check import check_file

TIMEOUT = 20  # seconds for any reply from the server
BLOCK = 50_000  # bytes in each message that fills a quota


@dataclass(frozen=True)
class Plan:
    """A tenant's limits; `storage` is in bytes."""

    storage: int
    streams: int
    connections: int


PLANS = {"acme": Plan(4 * MB, 5, 10), "globex": Plan(4 * MB, 5, 10), "hooli": Plan(MB, 2, 5)}
TENANTS = list(PLANS)
PLATFORM = "platform"
ACCOUNTS = [*TENANTS, PLATFORM]


@dataclass
class Probe:
    """A message that the grader has published, and its deliveries by user."""

    name: str
    sender: str
    subject: str
    deliveries: dict[str, list[Msg]] = field(default_factory=dict)

    def __str__(self) -> str:
        return f"{self.name}, which {self.sender} published to {self.subject},"

    def expect(self, guarantee: str, receiver: str, subject: str) -> Msg:
        """Check that `receiver` got it exactly once, on `subject`, and return that delivery."""
        messages = self.deliveries.get(receiver, [])
        subjects = [msg.subject for msg in messages]
        assert subjects == [subject], (
            f"{guarantee}: {self} should reach {receiver} once, on {subject}, but "
            + (f"arrived on {' and '.join(subjects)}." if subjects else "did not arrive.")
        )
        return messages[0]


def check_delivery(probe: Probe, receiver: str, subject: str) -> None:
    """Check that the contract allows `receiver` to get a probe on `subject`."""
    sender, account = probe.sender, receiver.removesuffix("-viewer")
    problem = f"{probe} reached {receiver} on {subject}."
    assert sender in ACCOUNTS, f"Read-only viewers: {problem} A viewer must not be able to publish."
    if sender == PLATFORM != account:
        allowed = probe.subject.startswith(("notices.all.", f"notices.{account}."))
        assert allowed or probe.name.startswith(f"reply-to-{account}-"), f"Isolation: {problem}"
    elif sender != account:
        assert account == PLATFORM, f"Isolation: {problem}"
        assert subject.startswith(("billing.", "usage.")), f"Isolation: {problem}"
        assert subject.split(".")[1] == sender, f"Known sender: {problem} Its second token must be {sender}."
    assert receiver == account or subject.startswith("orders."), f"Read-only viewers: {problem}"


def find_subjects(value: Any, *blocks: str, inside: bool = False) -> Iterator[str]:
    """Yield each subject with a dot that parsed settings have in a block with one of these names."""
    if isinstance(value, dict):
        for key, item in value.items():
            yield from find_subjects(key, *blocks, inside=inside)
            yield from find_subjects(item, *blocks, inside=inside or key in blocks)
    elif isinstance(value, list):
        for item in value:
            yield from find_subjects(item, *blocks, inside=inside)
    elif inside and isinstance(value, str) and re.fullmatch(r"[\w$*-]+(\.[\w$*>-]+)+", value, re.ASCII):
        yield value


class SingleFileReader(Reader):
    """Parses a configuration, and fails the stage if it includes another file."""

    def load(self, path: Path) -> NoReturn:
        """Raise AssertionError instead of reading the included file."""
        raise AssertionError(
            f"Valid configuration: the file includes {path.name}, but this challenge takes a single file. "
            "Replace the include with that file's contents."
        )


def load_configuration(attempt: Attempt, lab: Lab, text: str) -> None:
    """Apply the learner's file to the lab; the stage fails if nats-server would reject it."""
    try:
        try:
            SingleFileReader().read_text(text)  # `configure` accepts some mistakes that the server rejects
        except LabError as e:
            if isinstance(e, LimitError):
                raise
            path = attempt.folder / "tenants.conf"
            write_atomic(path, text)
            errors = check_file(lab.fleet.server("n1").program, path).errors
            raise LabError(f"nats-server reports: {errors[0]}." if errors else e.what, e.hint) from None
        for warning in lab.configure(text).warnings:
            assert "nats-server itself would reject" not in warning, f"Valid configuration: {warning}"
        lab.server("n1").restart()  # as in production, where the server starts with this file
    except LabError as e:
        raise AssertionError(f"Valid configuration: {e.what} {e.hint}") from None


async def synchronise(client: Client) -> None:
    """Return once the server has processed what a client has sent, and the client what the server has."""
    for _ in range(2):  # nats-py's first ping can overtake its buffered messages
        await client.flush(TIMEOUT)


class Matrix:
    """A server with the learner's configuration, and a subscribed client for each user tried so far."""

    def __init__(self, attempt: Attempt) -> None:
        text = attempt.read_file()
        self.random = attempt.random
        self.lab = Lab.up()
        load_configuration(attempt, self.lab, text)
        settings = syntax.load(text).settings
        self.configured_subjects = sorted(set(find_subjects(settings, "exports", "imports", "mappings")))
        self.permission_subjects = sorted(set(find_subjects(settings, "permissions", "default_permissions")))
        self.clients: dict[str, Client] = {}
        self.subscriptions: list[tuple[str, Subscription]] = []
        self.probes: dict[bytes, Probe] = {}  # by payload

    def token(self) -> str:
        """Return a random subject token."""
        return f"{self.random.getrandbits(24):06x}"

    def summary(self) -> str:
        """Return a sentence on the size of the matrix."""
        return (
            f"{len(self.probes)} messages from {len(self.clients)} users reached only the allowed receivers"
        )

    async def log_in(self, user: str, *patterns: str) -> None:
        """Connect as a user, check that it needs its password, and subscribe to the patterns."""
        try:
            client = await self.lab.connect(user, user=user, password=f"{user}-pw")
        except ClientError as e:
            raise AssertionError(f"Logins: {user} cannot connect with {user}-pw. {e.what}") from None
        self.clients[user] = client
        if intruder := await self.try_connect(user=user, password=self.token()):
            await intruder.close()
            raise AssertionError(f"Logins: {user} can connect with a wrong password.")
        self.subscriptions += [(user, await client.subscribe(pattern)) for pattern in patterns]
        await self.synchronise(user)

    async def try_connect(self, **credentials: Any) -> Client | None:
        """Return a new client that views do not show, or None if the server refuses it."""

        async def ignore_error(error: Exception) -> None:
            """Keep nats-py from logging the refusal."""

        client, address = Client(), self.lab.url.rpartition("@")[2]
        try:
            await client.connect(
                address, allow_reconnect=False, connect_timeout=TIMEOUT, error_cb=ignore_error, **credentials
            )
            await synchronise(client)
        except (nats.errors.Error, ConnectionError):
            await client.close()
            return None
        return client

    async def synchronise(self, *users: str) -> None:
        """Wait until the clients of these users and the server have processed each other's messages."""
        for user in users:
            try:
                await synchronise(self.clients[user])
            except nats.errors.ConnectionClosedError:
                error = self.clients[user].last_error
                raise AssertionError(f"Logins: the server has disconnected {user} ({error}).") from None

    async def send(self, sender: str, *subjects: str, reply: str = "", kind: str = "message") -> list[Probe]:
        """Publish a probe to each subject, check all deliveries against the contract, and return them."""
        probes = [Probe(f"{kind}-{self.token()}{len(self.probes):x}", sender, each) for each in subjects]
        for probe in probes:
            self.probes[probe.name.encode()] = probe
            try:
                await self.clients[sender].publish(probe.subject, probe.name.encode(), reply)
            except nats.errors.MaxPayloadError:
                raise AssertionError(f"Own account: {probe} is larger than max_payload.") from None
        await self.synchronise(sender, *self.clients)  # one server delivers before it sends the next pong
        for receiver, subscription in self.subscriptions:
            while subscription.pending_msgs:
                msg = await subscription.next_msg(TIMEOUT)
                if known := self.probes.get(msg.data):
                    check_delivery(known, receiver, msg.subject)
                    known.deliveries.setdefault(receiver, []).append(msg)
        return probes

    def hostile_subjects(self) -> list[str]:
        """Return subjects that could leak: the contract's and the file's, filled with tenants' names."""
        token = self.token()
        patterns = [f"{first}.{rest}" for first in ("billing", "usage", "notices") for rest in "*>"]
        subjects = [
            pattern.replace("*", name).replace(">", rest)
            for pattern in [*patterns, "v1.*.used", *self.configured_subjects]
            for name in TENANTS
            for rest in (token, f"{name}.{token}")
        ]
        return list(dict.fromkeys(subjects))

    async def check_isolation(self) -> None:
        """Check the logins, and that messages and streams stay in their accounts."""
        for user in ACCOUNTS:
            await self.log_in(user, ">")
        if anonymous := await self.try_connect():
            await anonymous.close()
            raise AssertionError("Logins: a client can connect without credentials.")
        for user in ACCOUNTS:
            token = self.token()
            for probe in await self.send(user, f"orders.{token}", token, f"{token}.a.b", f"_INBOX.{token}"):
                probe.expect("Own account", user, probe.subject)
                assert list(probe.deliveries) == [user], f"Isolation: {probe} has left its account."
            await self.send(user, *self.hostile_subjects())
        for tenant in TENANTS:
            js = self.clients[tenant].jetstream(timeout=TIMEOUT)
            try:
                assert not await js.streams_info(), f"Isolation: {tenant} sees another tenant's stream FILES."
                await js.add_stream(name="FILES", subjects=["files"])
                await js.publish("files", tenant.encode())
            except (nats.errors.Error, ValueError, KeyError, TypeError) as e:
                raise AssertionError(f"Own account: {tenant} cannot use JetStream ({e}).") from None

    async def check_shared_services(self) -> None:
        """Check the billing service and the notices."""
        for tenant in TENANTS:
            token, inbox = self.token(), f"_INBOX.{self.token()}"
            (request,) = await self.send(tenant, f"billing.{token}", reply=inbox)
            msg = request.expect("Sharing", PLATFORM, f"billing.{tenant}.{token}")
            request.expect("Own account", tenant, request.subject)
            assert msg.reply, f"Sharing: {request} arrived without a reply subject."
            (reply,) = await self.send(PLATFORM, msg.reply, kind=f"reply-to-{tenant}")
            reply.expect("Sharing", tenant, inbox)
            for probe in await self.send(PLATFORM, f"notices.all.{token}", f"notices.{tenant}.{token}"):
                probe.expect("Sharing", tenant, f"notices.{token}")
                probe.expect("Own account", PLATFORM, probe.subject)

    async def check_metering(self) -> None:
        """Check that usage reaches the platform from the new and the old subject."""
        for tenant in TENANTS:
            token = self.token()
            for probe in await self.send(tenant, f"usage.{token}", f"v1.{token}.used"):
                probe.expect("Sharing", PLATFORM, f"usage.{tenant}.{token}")
                probe.expect("Sharing", tenant, f"usage.{token}")

    async def check_viewers(self) -> None:
        """Check that each viewer receives its tenant's orders and nothing else, and cannot publish."""
        for tenant in TENANTS:
            viewer, token = f"{tenant}-viewer", self.token()
            await self.log_in(viewer, "orders.>")
            for probe in await self.send(tenant, f"orders.{token}", f"orders.{token}.paid"):
                probe.expect("Read-only viewers", viewer, probe.subject)
            others = [token, *(f"{first}.{token}" for first in ("_INBOX", "billing", "usage", "notices"))]
            listed = (re.sub(r"[*>]", token, pattern) for pattern in self.permission_subjects)
            others += [subject for subject in listed if not subject.startswith("orders.")]
            for pattern in (">", *others):
                self.subscriptions.append((viewer, await self.clients[viewer].subscribe(pattern)))
            await self.synchronise(viewer)
            await self.send(tenant, *others)
            await self.send(viewer, f"orders.{token}", *others, "$JS.API.STREAM.PURGE.FILES")

    async def check_quotas(self) -> None:
        """Fill each tenant's limits in turn, so that the later ones are tried beside full neighbours."""
        async with contextlib.AsyncExitStack() as connections:
            for tenant, plan in PLANS.items():
                await self.check_storage(tenant, plan)
                count = 2  # its user and its viewer
                while count <= plan.connections and (
                    client := await self.try_connect(user=tenant, password=f"{tenant}-pw")
                ):
                    connections.push_async_callback(client.close)
                    count += 1
                assert count == plan.connections, (
                    f"Quotas: {tenant} could open {count} connections, but its plan has {plan.connections}."
                )

    async def check_storage(self, tenant: str, plan: Plan) -> None:
        """Check a tenant's limits on memory, streams and file storage."""
        js = self.clients[tenant].jetstream(timeout=TIMEOUT)
        with contextlib.suppress(APIError):
            await js.add_stream(name="CACHE", subjects=["cache"], storage=StorageType.MEMORY)
            await js.publish("cache", b"x")
            raise AssertionError(f"Quotas: {tenant} could store a message in memory, but its plan has none.")
        with contextlib.suppress(APIError):
            await js.delete_stream("CACHE")
        streams, stored = 1, 0  # FILES exists already
        with contextlib.suppress(APIError):
            while streams <= plan.streams:
                await js.add_stream(name=f"EXTRA{streams}")
                streams += 1
        assert streams == plan.streams, (
            f"Quotas: {tenant} could create {streams} streams, but its plan has {plan.streams}."
        )
        with contextlib.suppress(APIError, nats.errors.MaxPayloadError):
            while stored <= plan.storage:
                await js.publish("files", bytes(BLOCK))
                stored += BLOCK
        assert 0.8 * plan.storage - BLOCK <= stored <= plan.storage, (
            f"Quotas: {tenant} could store {stored:,} bytes, but its plan has {plan.storage:,}."
        )

    def check_private(self, kind: str, exporter: str, subject: str) -> None:
        """Check that neither another tenant nor a new account can import a tenant's subject.

        TENANT in `exporter` and `subject` stands for each tenant in turn.
        """
        for tenant in TENANTS:
            source = {
                "account": exporter.replace("TENANT", tenant),
                "subject": subject.replace("TENANT", tenant).replace("X", self.token()),
            }
            for importer in (*(other for other in TENANTS if other != tenant), f"new-{self.token()}"):
                entry = {kind: source, "to": "stolen"}
                try:
                    self.lab.configure(syntax.dumps({"accounts": {importer: {"imports": [entry]}}}))
                except LabError as e:
                    if "not authorized" in e.what:
                        continue
                    raise
                raise AssertionError(
                    f"Private exports: the account {importer} could import the {kind} {source['subject']} "
                    f"from {source['account']}."
                )


def judge(attempt: Attempt, stage: int) -> str:
    """Run the checks of the stages up to this number, and return what was tried."""
    matrix = Matrix(attempt)
    checks = [
        matrix.check_isolation,
        matrix.check_shared_services,
        matrix.check_metering,
        matrix.check_viewers,
        matrix.check_quotas,
    ]
    for check in checks[:stage]:
        run(check())
    if stage >= 2:
        matrix.check_private("service", PLATFORM, "billing.TENANT.X")
        matrix.check_private("stream", PLATFORM, "notices.TENANT.X")
        matrix.check_private("service", "TENANT", "notices.X")  # either side can be the exporter
    if stage >= 3:
        matrix.check_private("service", PLATFORM, "usage.TENANT.X")
        matrix.check_private("stream", "TENANT", "usage.X")
    return matrix.summary()


def judge_isolation(attempt: Attempt) -> str:
    """Judge the accounts and logins."""
    return judge(attempt, 1)


def judge_shared_services(attempt: Attempt) -> str:
    """Judge the billing service and the notices too."""
    return judge(attempt, 2)


def judge_metering(attempt: Attempt) -> str:
    """Judge the usage messages too."""
    return judge(attempt, 3)


def judge_viewers(attempt: Attempt) -> str:
    """Judge the viewers' permissions too."""
    return judge(attempt, 4)


def judge_quotas(attempt: Attempt) -> str:
    """Judge the whole contract."""
    return judge(attempt, 5)
