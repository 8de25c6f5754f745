"""`explore`: check the user's arguments, make a plan of them, and search for a failure."""

from __future__ import annotations

import asyncio
import dataclasses
import os
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from natslab import frontend
from natslab._util.text import pluralize
from natslab._util.user_secrets import Secrets
from natslab.errors import Cancelled, CommandError, LabError
from natslab.loop import run
from natslab.runtime.session import current_session
from natslab.servers.programs.hooks import Policy
from natslab.servers.programs.injector import RESTART_ACTIONS, UPGRADE_ACTIONS
from natslab.servers.programs.launch import CommandLike, merge_variables, prepare, split_command
from natslab.servers.programs.manager import check_name
from natslab.tools.explorer.labs import LabSupply, import_topology
from natslab.tools.explorer.plan import Plan, Service, Workload
from natslab.tools.explorer.programs import guess_name, prepare_shell, read_programs
from natslab.tools.explorer.result import Exploration, Interrupted
from natslab.tools.explorer.scenario import (
    CLUSTER_FAULTS,
    Scenario,
    ScenarioError,
    ScenarioThread,
    check_cluster_size,
    check_functions,
    read_count,
    read_settings,
    read_strings,
)
from natslab.tools.explorer.schedules import declared_faults, parse_schedule
from natslab.tools.explorer.search import search
from natslab.tools.explorer.workspace import describe_files

if TYPE_CHECKING:
    from natslab.operations.deployment.importing.importer import Files

TIMEOUT = 20.0  # seconds
MAX_DEPTH, MAX_JOBS = 3, 8
#: The faults that are tried without a scenario.
DEFAULT_FAULTS = ("kill", "drop", "sigterm", "restart")


def explore(
    scenario: str | Path | Scenario | None = None,
    command: CommandLike | None = None,
    *,
    workload: str | None = None,
    setup: str | None = None,
    reset: str | None = None,
    exactly_once: bool = False,
    only: str | None = None,
    all: bool = False,
    depth: int = 1,
    budget: float | None = None,
    real_time: bool = False,
    faults: Iterable[str] | None = (),
    servers: int | None = None,
    copies: int | None = None,
    pause: float | None = None,
    ignore: Iterable[str] | None = (),
    jobs: int = 1,
    timeout: float = TIMEOUT,
    name: str | None = None,
    env: Mapping[str, str] | None = None,
    secrets: Mapping[str, str] | None = None,
    cwd: str | Path | None = None,
    port: int | None = None,
    files: Files | None = None,
    ignore_external: bool = False,
    user: str | None = None,
    allow_unconfined: bool = False,
    on_progress: Callable[[str], None] | None = None,
) -> Exploration:
    """Inject each fault at each protocol point of a program, and return what was found.

    Every run has new servers and new processes. The exploration stops at the first failure that repeats.

    Parameters
    ----------
    scenario: the path of a Python file with FAULTS and the async functions setup, workload and invariant.
    command: the program and its arguments. It must connect to the address in NATS_URL. A scenario with
        PROGRAMS needs none.
    workload: instead of a scenario, a shell command that sends the work. A run then fails if the program
        stalls, if the command fails, or if the streams have fewer messages than without faults.
    setup: a shell command that prepares each run's new servers, for example by creating streams.
    reset: a shell command that runs before that, for example to empty a database.
    exactly_once: with `workload`, also fail if the streams have more messages than without faults.
        Otherwise the verdict only reports that.
    only: run just this schedule, such as "kill before ack 1".
    all: continue after a failure.
    depth: the largest number of faults in one run, 1 to 3. A shutdown may add a lost API response even at 1.
    budget: start no further schedule after this many seconds. The kinds of fault then take turns, and
        untried schedules make the result undecided.
    real_time: wait for every ack wait to expire instead of skipping it.
    faults, servers, copies, pause, ignore: replace the scenario's FAULTS, SERVERS, COPIES, PAUSE and IGNORE.
        None keeps the scenario's value. Without a scenario, the faults are kill, drop, sigterm and restart.
        restart includes shutdown and lame-duck, which rehearse an upgrade of the server.
    jobs: how many schedules run at once. Above 1, runs must not share anything outside their folder.
    timeout: the seconds after which a run that has not become quiet is undecided, apart from ack waits. Work
        on a timer and a program that has stopped working get this long too.
    name: the program's name in diagrams; by default that of its script.
    env: additional environment variables for the program, `workload`, `setup` and `reset`. In them and in
        the program's arguments, `$NATS_URL` becomes the address. Results mask recognised secrets.
    secrets: like `env`, but their values are always masked.
    cwd: the program's working directory, which is not reset. By default each run has a new one, with copies
        of the files that the command names, and runs a copy of the project around its script.
    port: the port of the program's address on 127.0.0.1, for a program whose address is fixed.
    files, ignore_external: start the servers from your own files, as `Lab.up` does.
    user: the user of those files that the program logs in as.
    allow_unconfined: start a program whose connections cannot be redirected, such as a compiled one, even if
        another server listens on localhost:4222 or the program's settings name another NATS.
    on_progress: called on another thread with a line about each schedule as it begins.

    Raises CommandError for a bad argument or scenario, or if the program might reach another NATS. Raises
    LabError if the program does not start or connect, or if commands currently go to an attached NATS. Once a
    schedule has been judged, an interrupt raises a KeyboardInterrupt whose `result` has what was found so
    far.

    Examples
    --------
    >>> natslab.explore(command="uvicorn main:app", workload="sh place-orders.sh").check()
    >>> natslab.explore("scenario.py", ["python", "worker.py"]).check()
    """
    if (remote := current_session().remote) is not None:
        raise LabError(
            "explore injects faults, so it does not run while the target is the external system "
            f"{remote.name}.",
            "It starts servers of its own. Detach first: %natslab detach",
        )
    read_count("The depth", depth, MAX_DEPTH)
    read_count("The number of jobs", jobs, MAX_JOBS)
    faults, ignore = ([value] if isinstance(value, str) else list(value or ()) for value in (faults, ignore))
    paths = [os.fspath(path) for path in ([files] if isinstance(files, str | os.PathLike) else files or ())]
    env = merge_variables(env, secrets)
    flags: dict[str, Any] = {
        "--workload": workload,
        "--setup": setup,
        "--reset": reset,
        "--exactly-once": exactly_once,
        "--servers": servers,
        "--copies": copies,
        "--pause": None if pause is None else f"{pause:g}s",
        "--ignore": list(read_strings("ignore", ignore, '["heartbeat.>"]')),
        "--name": name,
        "--timeout": None if timeout == TIMEOUT else f"{timeout:g}s",
        "--cwd": cwd,
        "--port": port,
        "--from": paths,
        "--ignore-external": ignore_external,
        "--user": user,
        "--env": [
            f"{variable}={value}" for variable, value in env.items() if variable not in (secrets or ())
        ],
        "--secret": [f"{variable}={value}" for variable, value in (secrets or {}).items()],
        "--faults": ",".join(faults),
        "--real-time": real_time,
        "--allow-unconfined": allow_unconfined,
    }
    _check_combination(flags, has_scenario=scenario is not None, jobs=jobs, timeout=timeout)
    source: Scenario | Workload
    if workload is None:
        source = scenario if isinstance(scenario, Scenario) else Scenario.read(scenario or "")
    else:
        source = Workload(prepare_shell("--workload", workload, env), exactly_once)
    argv = [] if command is None else split_command(command)
    launch = prepare(argv, cwd, env) if argv else None
    masked = launch.secrets if launch else prepare_shell("--env", ":", env).secrets
    chosen = None if only is None else parse_schedule(only, masked)

    variables: dict[str, Any] = {"FAULTS": DEFAULT_FAULTS}
    if isinstance(source, Scenario):
        if servers is not None:  # `setup` may take the number of replicas from it
            source.overrides["SERVERS"] = servers
        check_functions(variables := run(load_variables(source, timeout, masked)))
    given = {"FAULTS": faults, "SERVERS": servers, "COPIES": copies, "PAUSE": pause, "IGNORE": ignore}
    settings = read_settings(variables | {k: value for k, value in given.items() if value not in (None, [])})
    if "restart" in settings.faults:
        settings = dataclasses.replace(settings, faults=(*settings.faults, *UPGRADE_ACTIONS))
    services = (
        read_programs(variables, source.folder, env, user or "app") if isinstance(source, Scenario) else []
    )
    if launch is not None:
        check_name(label := name or guess_name(argv))
        services.insert(0, Service(label, launch, settings.copies, user or "app", port or 0, cwd is None))
    _check_services(services, flags, has_command=launch is not None)

    topology = import_topology(paths, ignore_external=ignore_external) if paths else None
    size = len(topology.default_servers) if topology else settings.servers
    hint = "Use files with a cluster." if topology else "Add --servers 3."
    check_cluster_size(settings.faults, size, hint if topology or workload else "Set SERVERS = 3.")
    check_cluster_size(declared_faults(chosen or ()), size, hint)
    lines = {"reset": reset, "setup": setup}
    preparations = {
        key: prepare_shell(f"--{key}", line, env) for key, line in lines.items() if line is not None
    }
    plan = Plan(
        source, settings, tuple(services), real_time, timeout, keep=chosen is not None,
        labs=LabSupply(topology or size), preparations=preparations, policy=Policy(allow_unconfined),
    )  # fmt: skip
    arguments = [*([source.name] if isinstance(source, Scenario) else ()), *_format_flags(flags)]
    result = Exploration(arguments, argv, notes=_describe_plan(plan, size, declared_faults(chosen or ())))
    if topology and variables.get("SERVERS", size) != size:
        result.notes.append(f"SERVERS was not used: the files define {pluralize(size, 'server')}.")
    progress = frontend.Progress("", on_progress)
    try:
        search(plan, result, progress, chosen, depth=depth, jobs=jobs, budget=budget, exhaustive=all)
    except Cancelled:
        if result.untried == result.total:
            raise
        raise Interrupted(result) from None
    return result


def _check_combination(flags: Mapping[str, Any], *, has_scenario: bool, jobs: int, timeout: float) -> None:
    """Raise CommandError if the options contradict each other."""
    if not timeout > 0:
        raise CommandError("The timeout must be longer than 0 seconds.", f"The default is {TIMEOUT:g} s.")
    if has_scenario == (flags["--workload"] is not None):
        raise CommandError(
            "explore needs either a scenario or --workload" + (", but not both." if has_scenario else "."),
            "For example: natslab explore --workload 'sh place-orders.sh' -- python worker.py",
        )
    if flags["--exactly-once"] and has_scenario:
        raise CommandError("--exactly-once needs --workload.", "In a scenario, the invariant decides.")
    if flags["--from"] and flags["--servers"]:
        raise CommandError("--servers cannot be used with --from.", "The files decide how many servers run.")
    if flags["--user"] and not flags["--from"]:
        raise CommandError("--user needs --from.", "Name the files that define the user.")
    if jobs > 1 and (shared := [flag for flag in ("--reset", "--port") if flags[flag]]):
        raise CommandError(f"With {shared[0]}, runs would disturb each other.", "Omit --jobs.")


def _check_services(services: list[Service], flags: Mapping[str, Any], *, has_command: bool) -> None:
    """Raise CommandError unless there is a program, each has its own name, and its flags have a command."""
    if not services:
        raise CommandError(
            "explore needs the command that starts your program.",
            "Write it last, after --, as in: -- python worker.py",
        )
    names = [service.name for service in services]
    reserved = ["workload", "reset", "natslab", *["setup"] * bool(flags["--setup"])]
    if taken := [name for name in names if names.count(name) > 1 or name in reserved]:
        raise CommandError(
            f"The name {taken[0]} is in use already.", "Choose another in PROGRAMS or with --name."
        )
    if not has_command and (unused := [f for f in ("--name", "--cwd", "--port", "--copies") if flags[f]]):
        raise CommandError(f"{unused[0]} needs a command after --.", "Or use the same setting in PROGRAMS.")


def _format_flags(flags: Mapping[str, Any]) -> list[str]:
    """Return the words of the flags that are set; a list repeats its flag."""
    words = []
    for flag, values in flags.items():
        for value in values if isinstance(values, list) else [values] if values else []:
            words += [flag] if value is True else [flag, str(value)]
    return words


def _describe_plan(plan: Plan, servers: int, chosen: list[str]) -> list[str]:
    """Return the notes on the user's files, and on what the faults leave out or affect."""
    notes = []
    for service in plan.services:
        folder = service.launch.cwd
        path = os.path.relpath(folder) if folder.drive == Path.cwd().drive else folder
        where = "the current folder" if folder == Path.cwd() else path
        notes += (
            describe_files(service.launch)
            if service.isolated
            else [f"{service.name} runs in {where}, and natslab does not reset the files there."]
        )
    faults = chosen or plan.settings.faults
    if servers >= 3 and not chosen and {*CLUSTER_FAULTS, *RESTART_ACTIONS}.isdisjoint(faults):
        notes.append('No server was made to fail. To try that, add "leader" and "partition" to FAULTS.')
    if servers == 1 and set(RESTART_ACTIONS) & set(faults) and isinstance(plan.source, Scenario):
        notes.append(
            "With one server, a restart also disconnects the scenario's nc until the server is back."
        )
    return list(dict.fromkeys(notes))


async def load_variables(
    scenario: Scenario, timeout: float, secrets: Secrets | None = None
) -> dict[str, Any]:
    """Load a scenario once, and return its variables. Raises CommandError."""
    thread = ScenarioThread()
    try:
        async with asyncio.timeout(timeout):
            variables: dict[str, Any] = await thread.start(scenario.load)
    except TimeoutError:
        raise CommandError(
            f"Loading the scenario did not finish within {timeout:g} s.",
            "Move its work into setup, workload and invariant.",
        ) from None
    except ScenarioError as e:
        raise CommandError(
            f"Loading {scenario.name} failed: {scenario.describe_error(e.error, secrets)}.",
            "Fix it and try again.",
        ) from None
    finally:
        await thread.close()
    return variables
