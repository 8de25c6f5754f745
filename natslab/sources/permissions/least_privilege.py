"""Least privilege: derive the minimal permissions for a client's activity, and verify each on a server."""

from __future__ import annotations

from dataclasses import dataclass

from msgspec.structs import replace

from natslab._util.subjects import covers
from natslab._util.text import command, pluralize
from natslab.clients.usage import MAX_SUBJECTS, Usage
from natslab.errors import LabError
from natslab.sources.permissions.patterns import generalize, merge_families
from natslab.sources.permissions.trial import Trial, open_trials
from natslab.sources.permissions.users import User
from natslab.sources.permissions.violations import private_inbox
from natslab.tape.permissions import INBOX, OPERATIONS, Operation, Permissions, Right

_MAX_PERMISSIONS = 100  # verifying each one takes a connection


@dataclass(frozen=True, repr=False)
class Needs:
    """The minimal permissions for a client's recorded activity, and the result of verifying them.

    `without` maps the description of each permission to all the other permissions. `spare` lists those
    without which the server still accepted everything that the client did.
    """

    client: str
    permissions: Permissions
    without: dict[str, Permissions]
    spare: list[str]
    notes: list[str]

    @property
    def config(self) -> str:
        """The permissions as text for a user entry in a server's configuration."""
        return self.permissions.config()

    @property
    def line(self) -> str:
        """The `%natslab user add` command for a user with the client's name and these permissions."""
        return command("%natslab user add", self.client, flags=self.permissions.flags())

    def __repr__(self) -> str:
        proof = (
            f"  {'accepted' if name in self.spare else 'refused '}  without {name}" for name in self.without
        )
        return "\n".join(
            [
                f"{self.client} needs {pluralize(len(self.without), 'permission')} for its recorded "
                "activity.\n",
                f"{self.config}\n",
                f"{self.line}\n",
                "Replaying that activity on a temporary server:",
                "  accepted  with all of them",
                *proof,
                *(f"Note: {note}" for note in self.notes),
            ]
        )


async def derive_needs(client: str, usage: Usage) -> Needs:
    """Derive a client's minimal permissions, and verify them on a temporary server.

    Its activity is replayed with all of them, and then without each. Raises LabError if there are too many,
    or if the server refuses the activity even with all.
    """
    published = {*usage.published, *usage.acks.values()}
    subscribed, inboxes, responses = set(usage.subscribed), dict(usage.inboxes), usage.max_responses
    rights = [
        *(Right("publish", subject) for subject in published),
        *(Right("subscribe", *sub) for sub in subscribed),
        *(Right("subscribe", inbox) for inbox in inboxes.values()),
    ]
    patterns = {generalize(subject) for subject, queue in subscribed if not queue} | {
        f"{prefix}.>" for prefix in inboxes
    }
    queues = sorted({f"{generalize(subject)} {queue}" for subject, queue in subscribed if queue})
    minimal = Permissions(responses=responses)
    minimal = _allow_only(
        minimal, "publish", _minimize({generalize(subject, published) for subject in published})
    )
    minimal = _allow_only(minimal, "subscribe", [*_minimize(patterns), *queues])
    without = _leave_one_out(minimal)
    if len(without) > _MAX_PERMISSIONS:
        raise LabError(
            f"{client} would need {len(without)} permissions, which is more than natslab can verify.",
            "Give the client's subjects a common prefix, and allow that prefix with a wildcard.",
        )

    async def works(trial: Trial) -> bool:
        """Return whether the server accepts all of the client's activity, and its replies, in this trial."""
        if await trial.first_refusal(*rights):
            return False
        return not responses or await trial.can_reply(f"{INBOX}.asker", responses)

    async with open_trials([minimal, *without.values()]) as (full, *others):
        if not await works(full):
            raise LabError(
                f"The server still rejects some of {client}'s operations, even when every recorded subject "
                "is allowed.",
                "Close the client, then rerun it under another name so that natslab records its "
                "operations from the start.",
            )
        spare = [name for name, trial in zip(without, others, strict=True) if await works(trial)]
    return Needs(client, minimal, without, spare, _notes(client, usage))


def _minimize(subjects: set[str]) -> list[str]:
    """Return the subjects sorted, with large families merged and those covered by a wildcard removed."""
    unique = merge_families(subjects)
    patterns = [subject for subject in unique if "*" in subject or ">" in subject]
    return sorted(
        subject
        for subject in unique
        if not any(wide != subject and covers(wide, subject) for wide in patterns)
    )


def _allow_only(permissions: Permissions, operation: Operation, entries: list[str]) -> Permissions:
    """Return permissions that allow exactly `entries` for an operation; with none, deny ">".

    An empty allow list would allow everything.
    """
    return permissions.with_rules(operation, entries, () if entries else (">",))


def _leave_one_out(minimal: Permissions) -> dict[str, Permissions]:
    """Return {description of one permission: the permissions without it}, for each in `minimal`."""
    variants = {}
    for operation in OPERATIONS:
        allow = minimal.rules(operation).allow
        for entry in allow:
            variants[str(Right.of(operation, entry))] = _allow_only(
                minimal, operation, [e for e in allow if e != entry]
            )
    return variants | ({"allow_responses": replace(minimal, responses=0)} if minimal.responses else {})


def _notes(client: str, usage: Usage) -> list[str]:
    """Return warnings about a client's usage: a shared inbox prefix, repeated replies, a truncated record."""
    notes = []
    if INBOX in usage.inboxes:
        prefix = private_inbox(User(client))
        notes.append(
            f"{INBOX}.> lets it read replies meant for other clients. It is safer to connect with the "
            f"inbox prefix {prefix}."
        )
    if usage.max_responses > 1:
        notes.append(
            "It replies more than once per request, which the configuration block can allow but the "
            "command cannot."
        )
    if not usage.complete:
        notes.append(f"Only its first {MAX_SUBJECTS} subjects were recorded.")
    return notes
