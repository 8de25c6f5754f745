"""A patient: a lab generated from a seed, with running programs and one hidden fault."""

from __future__ import annotations

import asyncio
import time
from random import Random

from natslab._util.text import available_hint
from natslab.clients.subject import check_subject
from natslab.course.practice_systems.clinic.defects import Plan, defect_of
from natslab.course.practice_systems.clinic.programs import PAUSE
from natslab.course.practice_systems.clinic.teams import Team
from natslab.errors import CommandError, LabError, NatslabError
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.runtime.session import current_session

_MIN_EXAM_TIME = 1.0  # seconds


class _Clinic:
    """Holds a session's current patient."""

    patient: Patient | None = None


class Patient:
    """A lab with running programs and one hidden fault; creating one starts it and stops the previous one.

    It runs until its lab goes down. Raises LabError if another lab is running.
    """

    def __init__(self, seed: int) -> None:
        session = current_session()
        self._clinic = session.state(_Clinic)
        if self._clinic.patient is not None:
            self._clinic.patient.lab.down()
        if session.lab is not None:
            raise LabError(
                "This troubleshooting exercise needs its own lab, but another lab is already running.",
                "Stop that lab first with `%natslab down`.",
            )
        self.seed, self.defect = seed, defect_of(seed)
        self._plan = plan = Plan(Random(seed))
        self.case = self.defect(plan)
        self.programs = {program.name: program for team in plan.teams for program in team.programs}
        self.lab: Lab = plan.start()
        self._unsubscribe = session.on_target_change(self._on_target_change)
        self._clinic.patient = self
        try:
            if plan.conf:
                self.lab.configure(plan.conf)
            run(self._start())
        except BaseException:
            self.lab.down()
            raise

    @classmethod
    def current(cls) -> Patient:
        """Return the current session's patient. Raises LabError if there is none."""
        if (patient := current_session().state(_Clinic).patient) is None:
            raise LabError(
                "No troubleshooting exercise is running.",
                "To start a lab with a hidden fault for you to diagnose, run `%natslab clinic admit`.",
            )
        return patient

    async def _start(self) -> None:
        """Install each team, take down the servers that the plan names, and start the programs.

        If any are to be down, it kills all servers and starts the others again.
        """
        for team in self._plan.teams:
            await team.install(self.lab)
        # kill all servers first: a surviving leader would act as one for some seconds
        if down := self._plan.down:
            servers = self.lab.fleet.servers.values()
            await asyncio.gather(*(server.kill() for server in servers))
            await asyncio.gather(*(server.start() for server in servers if server.name not in down))
        for program in self.programs.values():
            await program.start(self.lab)

    def _on_target_change(self) -> None:
        """If the patient's lab has stopped, stop its programs, leave the session and unsubscribe."""
        if not self.lab.running:
            self._unsubscribe()
            self._clinic.patient = None
            for program in self.programs.values():
                run(program.stop())

    def deploy(self, name: str, settings: dict[str, str], *, rollback: bool = False) -> None:
        """Restart the program `name` with changed settings; `rollback` also removes its bug.

        Every program accepts the setting "inbox_prefix"; "" restores the default. Raises CommandError for an
        unknown program or a bad setting, in which case nothing changes.
        """
        if (program := self.programs.get(name)) is None:
            raise CommandError(
                f"This troubleshooting exercise has no client program named {name[:60]!r}.",
                "To list its programs, run `%natslab clinic programs`.",
            )
        for key, value in settings.items():
            if key not in program.settings and key != "inbox_prefix":
                raise CommandError(
                    f"The program {name} has no {key} setting.", available_hint(program.settings)
                )
            if value or key == "subject":
                check_subject(value, wildcards=key == "subject" and "queue" in program.settings)
            if key == "inbox_prefix" and ("*" in value or ">" in value):
                raise CommandError(
                    f"The inbox prefix {value[:60]!r} contains a wildcard.",
                    "Use a literal subject, such as _INBOX_login.",
                )
        run(program.stop())
        program.settings |= settings
        if rollback:
            program.bug = ""
        run(program.start(self.lab))

    async def symptoms(self, timeout: float) -> list[str]:
        """Examine all teams for up to `timeout` seconds, and return their remaining symptoms; [] if cured.

        If all teams are healthy but a server is not up, that is the one symptom.
        """
        deadline = time.monotonic() + timeout
        symptoms = await asyncio.gather(*(self._examine(team, deadline) for team in self._plan.teams))
        if not any(symptoms) and any(server.state != "up" for server in self.lab.fleet.servers.values()):
            return ["the programs work, but at least one server is not running"]
        return list(filter(None, symptoms))

    async def _examine(self, team: Team, deadline: float) -> str:
        """Examine a team until it is healthy and return "", or after the monotonic `deadline` its symptom.

        It examines at least once. A NatslabError counts as a symptom.
        """
        while True:
            try:
                symptom = await team.symptom(self.lab, max(deadline, time.monotonic() + _MIN_EXAM_TIME))
            except NatslabError as e:
                symptom = e.what[0].lower() + e.what[1:].rstrip(".")
            if not symptom or time.monotonic() > deadline:
                return symptom
            await asyncio.sleep(3 * PAUSE)
