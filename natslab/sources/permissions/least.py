"""Least privilege: the permissions for what a client did and no more, and the proof that it needs each."""

from __future__ import annotations

from dataclasses import dataclass

from msgspec.structs import replace

from natslab._util.subjects import covers
from natslab._util.text import command, count_of
from natslab.clients.usage import MOST, Usage
from natslab.errors import LabError
from natslab.sources.permissions.patterns import lasting, merged
from natslab.sources.permissions.trial import Trial, trials
from natslab.sources.permissions.users import User
from natslab.sources.permissions.violations import private_inbox
from natslab.tape.permissions import INBOX, OPERATIONS, Operation, Permissions, Right

_PROVABLE = 100  # permissions; each takes a connection


@dataclass(frozen=True, repr=False)
class Needs:
    """What a client needs.

    `without`: for each permission, in words, all the others. `spare`: those without which the server still
    accepted all that the client did.
    """

    client: str
    permissions: Permissions
    without: dict[str, Permissions]
    spare: list[str]
    notes: list[str]

    @property
    def config(self) -> str:
        """For a user in the configuration of a server."""
        return self.permissions.config()

    @property
    def line(self) -> str:
        """Makes a user of the client's name that has them."""
        return command("%natslab user add", self.client, flags=self.permissions.flags())

    def __repr__(self) -> str:
        proof = (
            f"  {'accepted' if one in self.spare else 'refused '}  without {one}" for one in self.without
        )
        return "\n".join(
            [
                f"{self.client} needs {count_of(len(self.without), 'permission')} for what it did.\n",
                f"{self.config}\n",
                f"{self.line}\n",
                "What it did, sent again to a server of its own:",
                "  accepted  with all of them",
                *proof,
                *(f"Note: {note}" for note in self.notes),
            ]
        )


async def needs(client: str, usage: Usage) -> Needs:
    """Derive them, and replay what the client did with all of them and without each. Raises LabError."""
    published = {*usage.published, *usage.acks.values()}
    subscribed, inboxes, responses = set(usage.subscribed), dict(usage.inboxes), usage.responses
    done = [
        *(Right("publish", one) for one in published),
        *(Right("subscribe", *one) for one in subscribed),
        *(Right("subscribe", one) for one in inboxes.values()),
    ]
    heard = {lasting(subject) for subject, queue in subscribed if not queue} | {f"{one}.>" for one in inboxes}
    queues = sorted({f"{lasting(subject)} {queue}" for subject, queue in subscribed if queue})
    least = Permissions(responses=responses)
    least = _only(least, "publish", _widest({lasting(one, published) for one in published}))
    least = _only(least, "subscribe", [*_widest(heard), *queues])
    without = _without(least)
    if len(without) > _PROVABLE:
        raise LabError(
            f"{client} would need {len(without)} permissions, too many to try.",
            "Give its subjects a common beginning, and allow that with a wildcard.",
        )

    async def works(trial: Trial) -> bool:
        if await trial.refusal(*done):
            return False
        return not responses or await trial.answers(f"{INBOX}.asker", responses)

    async with trials([least, *without.values()]) as (whole, *others):
        if not await works(whole):
            raise LabError(
                f"The server refuses what {client} did, even with a permission for each subject on record.",
                "Close it, and record it from its start under another name.",
            )
        spare = [name for name, trial in zip(without, others, strict=True) if await works(trial)]
    return Needs(client, least, without, spare, _notes(client, usage))


def _widest(subjects: set[str]) -> list[str]:
    """Without those that another one includes."""
    left = merged(subjects)
    patterns = [one for one in left if "*" in one or ">" in one]
    return sorted(one for one in left if not any(wide != one and covers(wide, one) for wide in patterns))


def _only(permissions: Permissions, operation: Operation, entries: list[str]) -> Permissions:
    """An empty allow list would allow everything."""
    return permissions.with_rules(operation, entries, () if entries else (">",))


def _without(least: Permissions) -> dict[str, Permissions]:
    found = {}
    for operation in OPERATIONS:
        allow = least.rules(operation).allow
        for entry in allow:
            found[str(Right.of(operation, entry))] = _only(least, operation, [e for e in allow if e != entry])
    return found | ({"allow_responses": replace(least, responses=0)} if least.responses else {})


def _notes(client: str, usage: Usage) -> list[str]:
    notes = []
    if INBOX in usage.inboxes:
        prefix = private_inbox(User(client))
        notes.append(
            f"{INBOX}.> lets it read everybody's answers. Better: connect with the inbox prefix {prefix}."
        )
    if usage.responses > 1:
        notes.append(
            "It answers a request more than once, which the configuration can allow and the line cannot."
        )
    if not usage.complete:
        notes.append(f"Only its first {MOST} subjects are on record.")
    return notes
