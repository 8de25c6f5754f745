"""Authorization: a user's permissions, the server's way to evaluate them, and what a tape has of both."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Literal

from msgspec import Struct
from msgspec.structs import replace

from natslab._util.escaping import config_string
from natslab._util.subjects import matches
from natslab._util.text import quoted

Operation = Literal["publish", "subscribe"]
Outcome = Literal["allowed", "answer", "refused"]  # answer: only by allow_responses
OPERATIONS: tuple[Operation, ...] = ("publish", "subscribe")
INBOX = "_INBOX"  # where answers come, unless a client chooses another prefix


class Right(Struct, frozen=True, order=True):
    """One thing that a client may or may not do."""

    operation: Operation
    subject: str
    queue: str = ""

    @classmethod
    def of(cls, operation: Operation, entry: str) -> Right:
        """From an entry of an allow or deny list."""
        return cls(operation, *entry.split()[:2])

    @property
    def entry(self) -> str:
        """As an allow or deny list has it."""
        return f"{self.subject} {self.queue}".strip()

    def __str__(self) -> str:
        return f"{self.operation} to {self.subject}" + (f" in the queue {self.queue}" if self.queue else "")


class Rules(Struct, frozen=True):
    """The allow list and the deny list of one operation. An empty list says nothing."""

    allow: tuple[str, ...] = ()
    deny: tuple[str, ...] = ()

    def lists(self) -> dict[str, list[str]]:
        """Those that say something."""
        return {name: list(said) for name, said in (("allow", self.allow), ("deny", self.deny)) if said}

    def __str__(self) -> str:
        return "{" + ", ".join(f"{name}: {_quoted(said)}" for name, said in self.lists().items()) + "}"


class Permissions(Struct, frozen=True):
    """What a user may do. `responses`: answers to each request that it gets; -1 for any number."""

    publish: Rules = Rules()
    subscribe: Rules = Rules()
    responses: int = 0

    @classmethod
    def read(cls, said: Mapping[str, Any] | None) -> Permissions:
        """From a configuration, the claims of a JWT, or the answer to $SYS.REQ.USER.INFO."""
        responses = first(said, "allow_responses", "publish_allow_responses", "responses", "resp")
        if isinstance(responses, Mapping):
            responses = first(responses, "max", "max_msgs", "max_messages", "max_responses") or 1
        return cls(
            _rules(first(said, "publish", "pub", "import")),
            _rules(first(said, "subscribe", "sub", "export")),
            int(responses or 0),
        )

    def rules(self, operation: Operation) -> Rules:
        """Those of that operation."""
        return self.publish if operation == "publish" else self.subscribe

    def with_rules(self, operation: Operation, allow: Iterable[str], deny: Iterable[str]) -> Permissions:
        """The same with other lists for that operation."""
        return replace(self, **{operation: Rules(tuple(allow), tuple(deny))})

    def denials(self, right: Right) -> list[str]:
        """The entries of the deny list that refuse it."""
        found = _about(self.rules(right.operation).deny, right)
        return [entry for entry, queue in found.items() if not queue or _joins(queue, right)]

    def listed(self, right: Right) -> bool:
        """Whether the allow list lets it through."""
        allow = self.rules(right.operation).allow
        if not allow:
            return not (self.responses and right.operation == "publish")
        queues = _about(allow, right).values()
        if right.queue and any(queues):  # entries that name a queue group override those that name none
            return any(_joins(queue, right) for queue in queues)
        return "" in queues

    def allows(self, right: Right) -> bool:
        """Whether the server accepts it, answers to requests apart."""
        return self.listed(right) and not self.denials(right)

    def rule(self, right: Right) -> str:
        """Why it is refused; "" when it is not."""
        operation, allow = right.operation, self.rules(right.operation).allow
        if denials := self.denials(right):
            return f"{operation} denies {_quoted(denials)}" + (", and deny wins over allow" if allow else "")
        if self.listed(right):
            return ""
        if not allow:
            return "with allow_responses and no allow list it may only answer"
        words = right.subject.count(".")
        short = any(
            e.endswith("*") and e.count(".") < words and matches(f"{e[:-1]}>", right.subject) for e in allow
        )
        only = _quoted(allow) if len(allow) <= 8 else f"{len(allow)} other subjects"
        return f"{operation} allows only {only}" + (", and * is one token" if short else "")

    def allowing(self, right: Right) -> Permissions:
        """After the smallest change that allows it."""
        rules, denials = self.rules(right.operation), self.denials(right)
        allow = rules.allow if self.listed(right) else (*rules.allow, right.entry)
        if ">" in denials:  # nothing was allowed, and nothing else shall be
            allow = (right.entry,)
        return self.with_rules(right.operation, allow, (one for one in rules.deny if one not in denials))

    def settings(self) -> dict[str, Any]:
        """As a parsed configuration has them."""
        said: dict[str, Any] = {op: lists for op in OPERATIONS if (lists := self.rules(op).lists())}
        return said | ({"allow_responses": {"max": self.responses}} if self.responses else {})

    def config(self) -> str:
        """As a user has them in the configuration of a server."""
        lines = [f"  {op}: {self.rules(op)}" for op in OPERATIONS if self.rules(op).lists()]
        if self.responses:
            lines.append(
                "  allow_responses: " + ("true" if self.responses == 1 else f"{{max: {self.responses}}}")
            )
        return "\n".join(["permissions: {", *lines, "}"])

    def flags(self) -> str:
        """As flags of `%natslab user add`, which knows only one answer to a request."""
        flags = [
            f"--{operation[:3]}-{name} {quoted(entry)}"
            for operation in OPERATIONS
            for name, entries in self.rules(operation).lists().items()
            for entry in entries
        ]
        return " ".join([*flags, *(["--allow-responses"] if self.responses else [])])


class Violation(Struct, frozen=True, kw_only=True):
    """A permissions violation, explained: the Snap "violation"."""

    user: str
    client: str = ""
    right: Right  # with a wildcard for what is different each time, as in an inbox
    kind: Literal["subject", "inbox", "answer"] = "subject"
    said: str = ""  # the server's words
    request: str = ""  # the subject whose answer was to come to that inbox
    rule: str = ""  # "" where the user's permissions cannot be read
    change: str = ""  # the smallest that allows it
    avoid: str = ""  # the obvious one, and why not
    wanted: Right  # what that change allows
    line: str = ""  # makes the change, where a line can

    @property
    def headline(self) -> str:
        """Who may not do what."""
        if self.kind == "inbox":
            return f"{self.user} may not subscribe to its inbox {self.right.subject}"
        if self.kind == "answer":
            return f"{self.user} may not publish its answer to {self.right.subject}"
        return f"{self.user} may not {self.right}"

    @property
    def what(self) -> str:
        """The same with the rule, as a sentence."""
        return f"{self.headline}: {self.rule or 'natslab cannot read the rule that refuses it'}."

    @property
    def hint(self) -> str:
        """What to do."""
        return f"Smallest change: {self.change}" + (f". In this lab: %{self.line}" if self.line else ".")

    def mended(self, by: Permissions) -> bool:
        """Whether a user with these has what was lacking."""
        return (
            by.allows(self.right) or by.allows(self.wanted) or (self.kind == "answer" and by.responses != 0)
        )

    def __repr__(self) -> str:
        return f"{self.what}\n{self.hint}"


class Matrix(Struct, frozen=True):
    """What a server said when users tried subjects: the Snap "permissions"."""

    users: dict[str, Permissions] = {}
    subjects: list[str] = []  # as entries: a queue group may follow
    outcomes: dict[str, dict[str, tuple[Outcome, Outcome]]] = {}  # user -> subject -> publish, subscribe

    def outcome(self, user: str, operation: Operation, subject: str) -> Outcome:
        """Of one cell: allowed, answer or refused."""
        return self.outcomes[user][subject][OPERATIONS.index(operation)]


def first(said: Mapping[str, Any] | None, *names: str) -> Any:
    """The value of a setting that has several names, in any case; None when it is not there."""
    return next((value for name, value in (said or {}).items() if name.lower() in names), None)


def _rules(said: Any) -> Rules:
    lists = (first(said, "allow"), first(said, "deny")) if isinstance(said, Mapping) else (said, None)
    return Rules(*((one,) if isinstance(one, str) else tuple(one or ()) for one in lists))


def _about(entries: Iterable[str], right: Right) -> dict[str, str]:
    """The entries whose subject matches, each with its queue group."""
    rules = {entry: Right.of(right.operation, entry) for entry in entries if entry.strip()}
    return {entry: rule.queue for entry, rule in rules.items() if matches(rule.subject, right.subject)}


def _joins(queue: str, right: Right) -> bool:
    return bool(queue and right.queue) and matches(queue, right.queue)


def _quoted(entries: Iterable[str]) -> str:
    return f"[{', '.join(map(config_string, entries))}]"
