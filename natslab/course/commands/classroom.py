"""`%natslab class`: a live class, on this machine or on a server that the teacher provides."""

from __future__ import annotations

import json
import re
import secrets
import time
from collections import Counter
from pathlib import Path

import click
import msgspec

from natslab._util.generated import check_outputs, writing_outputs
from natslab._util.text import join_names, pluralize
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, REPLACE, Number, flag, multi_flag, switch
from natslab.commands.common.locations import read_file
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text
from natslab.commands.run import parse
from natslab.course.classroom import protocol, ticket
from natslab.course.classroom.credentials import class_code
from natslab.course.classroom.learner import Learner
from natslab.course.classroom.member import wait_until
from natslab.course.classroom.protocol import FAULTS, MAX_NAME_LENGTH, Fault
from natslab.course.classroom.remote import parse_servers
from natslab.course.classroom.teacher import Teacher
from natslab.course.classroom.ticket import Ticket
from natslab.course.commands import attendance, class_server
from natslab.course.commands.class_cards import NAME_PLACEHOLDER, ClassCard
from natslab.drawing.scene import NARROW, Scene
from natslab.errors import CommandError, LabError
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.servers.process.ports import free_port
from natslab.views import _contract as views

CLASS = NATSLAB.group(
    "class",
    help="Run a live class: collect votes, share the teacher's view, and inject faults into the learners' "
    "labs.",
)

_TLSCA = flag("--tlsca", type=FILE, help="the CA of the server's certificate, unless it is a public one")
_COPY_HINT = "Copy the join command from the teacher's notebook, and put your name at the end."


@CLASS.verb("open", example="%natslab class open", records="")
@flag(
    "--port",
    type=Number(1024, 65535),
    help="the port on 127.0.0.1 that learners connect to (default: any free port)",
)
@flag("--server", "-s", metavar="URL", help="hold the class on these servers (comma-separated)")
@flag("--nkey", type=FILE, help="the teacher's key for --server (default: the one from `class config`)")
@_TLSCA
def open_(
    context: Context, port: int | None, server: str | None, nkey: Path | None, tlsca: Path | None
) -> ClassCard:
    """Open a class for the notebooks in this folder, and show the command that learners use to join.

    By default, the class runs on 127.0.0.1. For learners on other machines or on Binder, set up a server with
    `class config`, and pass its URL with --server.
    """
    if server is not None and port is not None:
        raise CommandError("--port cannot be combined with --server.", "Put the port in the server's URL.")
    if server is None and (nkey or tlsca):
        raise CommandError("--nkey and --tlsca apply only to your own server.", "Add --server URL.")
    servers = "" if server is None else _normalize_urls(server)
    if attendance.current_member() is not None:
        teacher = _require_teacher()
        if port not in (None, teacher.ticket.port) or servers not in ("", teacher.ticket.servers):
            raise LabError(
                f"The class is already open on another {'server' if servers else 'port'}.",
                "To close it, run: %natslab class close",
            )
        if nkey and class_server.read_teacher_seed(nkey) != teacher.ticket.seed:
            raise LabError(
                "The class is already open with another key.", "To close it, run: %natslab class close"
            )
        if tlsca and not (teacher.ticket.ca and read_file(tlsca) == read_file(Path(teacher.ticket.ca))):
            raise LabError(
                "The class is already open with another CA, so --tlsca would have no effect.",
                "To close it, run: %natslab class close",
            )
        return ClassCard(teacher)
    if servers:
        seed = class_server.read_teacher_seed(nkey)
        new_ticket = Ticket(
            "", 0, class_code(seed), "", time.time(), servers=servers, ca=_locate_ca(tlsca), seed=seed
        )
    else:
        password = secrets.token_hex(16)
        code = class_code(password)
        new_ticket = Ticket(
            "127.0.0.1", port or free_port(), code, password, time.time(), teacher_port=free_port()
        )
    return ClassCard(attendance.enter(new_ticket))


def _normalize_urls(urls: str) -> str:
    """Return a list of server URLs, each with its scheme and port. Raises NatslabError."""
    return ",".join(address.url for address in parse_servers(urls))


def _locate_ca(path: Path | None) -> str:
    """Return the absolute path of a CA's file; "" for None. Raises NatslabError if it cannot be read."""
    if path is None:
        return ""
    read_file(path)
    return str(path.absolute())


@CLASS.verb(
    "config", example="%natslab class config class-server --server wss://nats.example.org", records=""
)
@click.argument("folder", type=FILE)
@flag(
    "--server",
    "-s",
    metavar="URL",
    required=True,
    help="the wss:// or tls:// URL at which learners will reach the server; several (comma-separated) form a "
    "cluster",
)
@flag("--tlscert", metavar="PATH", help="the path of the server's certificate, on the server")
@flag("--tlskey", metavar="PATH", help="the path of that certificate's private key, on the server")
@multi_flag(
    "--cluster-port", type=Number(1, 65535), help="the route port of all servers or of each (default: 6222)"
)
@flag("--nkey", type=FILE, help="the teacher's key, which is created if it does not exist")
@switch("--force", "-f", help="replace existing files in the folder")
def config(
    context: Context,
    folder: Path,
    server: str,
    tlscert: str | None,
    tlskey: str | None,
    cluster_port: tuple[int, ...],
    nkey: Path | None,
    force: bool,
) -> Text:
    """Write the nats-server configuration for a class across machines. No server is started.

    The server requires TLS, and learners can only report to the teacher and receive the teacher's messages.
    Without --tlscert, natslab issues a certificate for one year from a new CA, which learners must be given.
    """
    if bool(tlscert) != bool(tlskey):
        raise CommandError("--tlscert and --tlskey belong together.", "Pass both, or neither.")
    certificate = (tlscert, tlskey) if tlscert and tlskey else None
    return class_server.write_configuration(folder, server, nkey, cluster_port, certificate, force)


@CLASS.verb("join", example="%natslab class join 127.0.0.1:7422 CODE YOUR-NAME", records="")
@click.argument("address")
@click.argument("code")
@click.argument("name", nargs=-1)
@_TLSCA
def join(context: Context, address: str, code: str, name: tuple[str, ...], tlsca: Path | None) -> ClassCard:
    """Join a live class from all the notebooks in this folder.

    The teacher sees your name, votes and lesson, which tasks you have solved or are stuck on, and whether you
    opened their solutions, but never your code. The teacher can also inject faults into your lab.
    """
    full_name, code = " ".join(" ".join(name).split()), code.lower()
    host, port, servers = "", 0, ""
    match = re.fullmatch(r"([A-Za-z0-9.-]+|\[[0-9A-Fa-f:]+\]):([0-9]{1,5})", address)
    if "://" in address:
        servers = _normalize_urls(address)
    elif match is None or not 0 < int(match[2]) < 65536:
        raise CommandError("The first argument must be the class address: a URL, or HOST:PORT.", _COPY_HINT)
    elif tlsca:
        raise CommandError("--tlsca applies only to a wss:// or tls:// URL.", _COPY_HINT)
    else:
        host, port = match[1], int(match[2])
    if not re.fullmatch(r"[a-z0-9]{4}(-[a-z0-9]{4}){2}", code):
        raise CommandError(
            "The class code is invalid: it must be three groups of four characters, separated by hyphens.",
            _COPY_HINT,
        )
    if full_name in ("", NAME_PLACEHOLDER):
        raise CommandError("The join command does not include your name.", _COPY_HINT)
    if len(full_name) > MAX_NAME_LENGTH:
        raise CommandError(
            f"Your name must be at most {MAX_NAME_LENGTH} characters long.", "Use a shorter name."
        )
    member = attendance.current_member()
    if isinstance(member, Teacher):
        raise LabError(
            "You cannot join a class from this folder, because you are already hosting one here.",
            "Join from a notebook in another folder.",
        )
    new_ticket = Ticket(
        host, port, code, secrets.token_hex(16), time.time(), full_name, servers=servers, ca=_locate_ca(tlsca)
    )
    # the same learner, who must not get a second vote
    if member is not None and member.ticket.code == code:
        opened = member.ticket.opened if member.connected else 0.0  # the code may belong to a new class now
        new_ticket = msgspec.structs.replace(
            new_ticket, secret=member.ticket.secret, issued=member.ticket.issued, opened=opened
        )
        if (new_ticket.address, new_ticket.ca) == (member.ticket.address, member.ticket.ca):
            ticket.write(member.path, new_ticket)
            return ClassCard(member)
    return ClassCard(attendance.enter(new_ticket))


@CLASS.verb("status", "follow", example="%natslab class follow", records="")
def status(context: Context) -> ClassCard:
    """Show a live status panel for the class.

    Learners see the teacher's shared view, in the live pane if there is one. The teacher sees who has
    finished a task and who is stuck.
    """
    if (member := attendance.current_member()) is None:
        raise LabError("You have not joined a class from this folder.", _COPY_HINT)
    card = ClassCard(member, is_status=True)
    if isinstance(member, Learner):
        card.follow()
    return card


@CLASS.verb("show", example="%natslab class show topology", records="")
@click.argument("view")
@click.argument("of", nargs=-1)
def show(context: Context, view: str, of: tuple[str, ...]) -> Text:
    """Share one of this lab's views with all learners, in sync with your timeline.

    To stop sharing, pass `off` instead of a view name.
    """
    teacher = _require_teacher()
    if view == "off":
        run(teacher.show(lambda: None))
        return Text("No view is shared with the class.")
    views.load_view(view)
    context.lab.view(view, *of)
    run(teacher.show(lambda: _current_scene(context.session.lab, view, of)))
    return Text(f"Your {view} view is shared. Learners open it with: %natslab class follow")


def _current_scene(lab: Lab | None, view: str, filters: tuple[str, ...]) -> Scene | None:
    """Return the scene of a lab's view at the tape's cursor, or None without a lab.

    The view of an attached NATS is never shared. The view is opened if necessary. The scene has the narrow
    layout, which fits a learner's pane or cell without shrinking.
    """
    if lab is None:
        return None
    cursor = lab.tape.cursor
    now = None if cursor.mode == "paused" else cursor.t
    return lab.view(view, *filters).player.scene(
        cursor.n, now=now, mode=cursor.mode, selection=cursor.selection, width=NARROW
    )


@CLASS.verb("push", example="%natslab class push kill n2", records="", help=f"Faults: {join_names(FAULTS)}.")
@click.argument("fault")
@click.argument("words", nargs=-1)
@flag("--isolate", metavar="SERVER", help="apply a link fault to all of this server's links")
@flag("--for", "for_", metavar="DURATION", help="resume a frozen server after this duration")
def push(context: Context, fault: str, words: tuple[str, ...], isolate: str | None, for_: str | None) -> Rows:
    """Inject a fault into every learner's lab. Your own lab is not affected.

    In a lesson, the fault waits up to 15 s for running cells, and the learner's next cell undoes it.
    """
    flags = [*(["--isolate", isolate] if isolate else []), *(["--for", for_] if for_ else [])]
    pushed = Fault(secrets.token_hex(8), fault, [*words, *flags])
    parse(pushed.to_command(), python=False)
    outcomes = run(_require_teacher().push(pushed))
    missed = {
        name: max(outcome.text for outcome in reports) or "No lab is up."
        if reports
        else "Offline, or no answer."
        for name, reports in outcomes.items()
        if not any(outcome.done for outcome in reports)
    }
    done = len(outcomes) - len(missed)
    title = f"Done for {done} of {pluralize(len(outcomes), 'learner')}."
    # no names: outputs are saved
    rows = [[str(n), reason] for reason, n in Counter(missed.values()).most_common()]
    return Rows(title, ["Learners", "Why not"], rows, {"done": done, "missed": missed}, empty=title)


@CLASS.verb("save", example="%natslab class save votes.json", records="")
@click.argument("file", type=FILE)
@REPLACE
def save(context: Context, file: Path, force: bool) -> Text:
    """Write the learners' names, votes and checked tasks to a JSON file."""
    check_outputs(file, force=force)
    teacher, warnings = _require_teacher(), []
    try:
        run(teacher.people())
    except LabError as e:  # the votes must not be lost with the server
        warnings.append(f"{e.what} Votes that were cast since the connection was lost are missing.")
    people = teacher.roster.people()
    votes = {
        name: [
            {"bet": v.prediction, "question": v.question, "said": v.choices}
            for v in list(person.votes.values())
        ]
        for name, person in people.items()
    }
    tasks = {
        name: [
            {"lesson": t.lesson, "task": t.id, "finished": t.is_finished, "failed_checks": t.failures}
            for t in person.progress.tasks
        ]
        for name, person in people.items()
        if person.progress
    }
    content = {"format": 1, "votes": votes, "tasks": tasks}
    try:
        # Another class's votes cannot be collected again, so only --force replaces an earlier file.
        with writing_outputs(force=force, record=False) as batch, batch.open(file) as out:
            out.write(json.dumps(content, indent=2, ensure_ascii=False).encode())
    except OSError as e:
        raise LabError(f"Could not write to {file}: {e.strerror}.", "Choose another path.") from None
    result = Text(f"The votes of {pluralize(len(votes), 'learner')} are in {file}.")
    result.warn(*warnings)
    return result


@CLASS.verb("leave", example="%natslab class leave", records="")
def leave(context: Context) -> Text:
    """Leave the class, and withdraw your name, votes and progress."""
    if (member := attendance.current_member()) is None:
        return Text("You have not joined a class.")
    if isinstance(member, Teacher):
        raise LabError(
            "You are the teacher of this class, so you cannot leave it.",
            "To end it for everyone, run: %natslab class close",
        )
    was_connected = run(wait_until(lambda: member.connected, protocol.SILENCE))  # it may just be rejoining
    run(member.leave())
    result = Text("You have left the class.")
    if not was_connected:
        result.warn("The teacher could not be reached, and keeps what you sent until the class is closed.")
    return result


@CLASS.verb("close", example="%natslab class close", records="")
def close(context: Context) -> Text:
    """End the class for everyone, and discard its credentials, names, votes and progress."""
    if attendance.current_member() is None:
        return Text("No class is open.")
    run(_require_teacher().leave())
    return Text("The class is closed.")


def _require_teacher() -> Teacher:
    """Return the session's Teacher. Raises LabError if no class is open or the user is a learner.

    May rejoin the class from the ticket in the working folder.
    """
    member = attendance.current_member()
    if member is None:
        raise LabError("No class is open.", "To open one, run: %natslab class open")
    if not isinstance(member, Teacher):
        raise LabError(
            "Only the teacher can run this command.", "To leave this class, run: %natslab class leave"
        )
    return member
