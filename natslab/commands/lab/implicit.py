"""The lab that starts because a notebook's first command needs one, and its replacement by another."""

from __future__ import annotations

import os
from collections.abc import Callable

from natslab._util.escaping import one_line
from natslab._util.text import join_names, pluralize
from natslab.commands.common import stored_context
from natslab.commands.common.context import Context
from natslab.commands.lab import own_context
from natslab.errors import CommandError, LabError, NatslabError
from natslab.runtime.lab import Lab
from natslab.runtime.session import Session

#: The other `%natslab` commands inspect or break what exists, which an empty lab would only hide.
_STARTING_COMMANDS = ("natslab view", "natslab program add", "natslab user add", "natslab account add")
_MAX_NAMED = 8  # things that a replacement drops
_BUCKETS = {"KV_": "the bucket ", "OBJ_": "the object store "}


def start_first_lab(session: Session, path: str) -> bool:
    """Start a lab for the command at `path`, unless the user has ever had one or has attached a system.

    Returns whether it did.
    """
    if session.has_had_lab or session.attached is not None:
        return False
    if path.startswith("natslab ") and path not in _STARTING_COMMANDS:
        return False
    lab = Lab.up()
    session.is_lab_implicit = True
    lab.run_coroutine(own_context.write_context(lab))
    return True


def describe_ignored_server() -> str:
    """Return a remark if the nats CLI would connect to a server of the user's, otherwise "".

    It does not quote NATS_URL, which may contain credentials.
    """
    settings = [name for name in ("NATS_URL", "NATS_CONTEXT") if os.environ.get(name)]
    if not os.environ.get("NATS_CONTEXT") and (selected := stored_context.selected()):
        settings.append(f"the selected context {one_line(selected, 60)}")
    if not settings:
        return ""
    return (
        f"Commands go to this server, and ignore {join_names(settings)}. To use yours, run: %natslab attach"
    )


def start_replacing(context: Context, start: Callable[[], Lab], doubt: CommandError | None = None) -> Lab:
    """Return the lab from `start`. An implicit lab with other options is then stopped, with a warning.

    `doubt` says how the command may be a slip. It is raised, with nothing changed, if work would be lost.
    CommandError is also raised if the command has --store, which asks to keep streams, and would drop some.
    """
    session, implicit = context.session, context.session.lab
    has_options = context.path != "natslab up" or context.explicit - {"name", "quiet"}
    try:
        return start()
    except LabError as error:
        if error._reason != "another lab" or not (session.is_lab_implicit and has_options):
            raise
    assert implicit is not None
    if doubt and _list_contents(implicit):
        raise CommandError(f"{doubt.what} The running lab was kept.", doubt.hint)
    if "store" in context.explicit and (streams := _list_streams(implicit)):
        raise CommandError(
            f"--store starts new servers, so it would delete {join_names(streams[:_MAX_NAMED])} instead of "
            "keeping what is stored. The running lab was kept.",
            "Save the streams with `%nats account backup FOLDER` if you need them. Then run `%natslab down`, "
            "and repeat this command.",
        )
    session.lab = None  # it keeps running, in case the new one does not start
    try:
        lab = start()
    finally:
        session.lab = session.lab or implicit
    contents = _list_contents(implicit)
    if contents[_MAX_NAMED + 1 :]:
        contents[_MAX_NAMED:] = [f"{len(contents) - _MAX_NAMED} more"]
    implicit.down()
    dropped = join_names([*contents, "any users, settings and connections"])
    context.warnings.append(f"the server that had started by itself is gone, and with it {dropped}.")
    return lab


def _list_contents(lab: Lab) -> list[str]:
    """Return a phrase for each stream and program of a lab with one server, and for its jobs."""
    jobs = [pluralize(len(lab.jobs), "background job")] if lab.jobs else []
    return [*_list_streams(lab), *jobs, *(f"the program {each.label}" for each in lab.programs.values())]


def _list_streams(lab: Lab) -> list[str]:
    """Return a phrase for each stream of a lab with one server, sorted."""
    (server,) = (lab.server(name) for name in lab.servers)
    try:
        return sorted(_describe_stream(each["name"], each["state"]["messages"]) for each in server.streams())
    except NatslabError:  # it is down or frozen
        return ["whatever it stored"]


def _describe_stream(name: str, messages: int) -> str:
    for prefix, noun in _BUCKETS.items():
        if name.startswith(prefix):
            return noun + one_line(name.removeprefix(prefix))
    return f"the stream {one_line(name)} ({pluralize(messages, 'message')})"
