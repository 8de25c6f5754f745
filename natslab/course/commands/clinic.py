"""`%natslab clinic`: start a patient (a lab with a hidden fault), fix it, and check the cure."""

from __future__ import annotations

import inspect
import random
from typing import TYPE_CHECKING

import click

from natslab import frontend
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text

if TYPE_CHECKING:
    from natslab.course.practice_systems.clinic.patient import Patient

NATSLAB_CLINIC = NATSLAB.group(
    "clinic",
    help='Practise troubleshooting on a "patient": a lab with running programs and one hidden fault.',
    why="A patient is a real lab, and its programs are NATS clients that run in this kernel.",
)

_ROLE_LABELS = {"asks": "requester", "answers": "responder", "writes": "publisher", "works": "worker"}


class Admission(Text):
    """The result of `clinic admit`: the patient's seed and complaint."""

    def __init__(self, patient: Patient) -> None:
        complaint = patient.case.complaint
        super().__init__(f'Patient {patient.seed}: "{complaint}"', seed=patient.seed, complaint=complaint)

    def symptoms(self, wait: float = 5.0) -> str:
        """Return the patient's remaining symptoms, after up to `wait` seconds to recover; "" if it is cured.

        This is `%natslab clinic check` for a task's asserts. If another patient was admitted since, the text
        says so.
        """
        patient, seed = _patient_class().current(), self.facts["seed"]
        if patient.seed != seed:
            return f"patient {seed} is no longer running, so admit it again"
        return _symptoms(patient, wait)


@NATSLAB_CLINIC.verb("admit", example="%natslab clinic admit 7", records="")
@click.argument("seed", required=False, type=COUNT)
def admit(context: Context, seed: int | None) -> Admission:
    """Start a troubleshooting exercise: a lab with a hidden fault for you to diagnose.

    The new lab, called a "patient", replaces the previous patient; stop any other lab first. Within a
    release, a patient's number decides its fault. If you omit the number, one is chosen at random.
    """
    result = Admission(_patient_class()(random.randint(1, 9999) if seed is None else seed))
    result.notes.append("Fix the fault without losing stored messages, then run `%natslab clinic check`.")
    return result


@NATSLAB_CLINIC.verb("programs", example="%natslab clinic programs", records="")
def programs(context: Context) -> Rows:
    """List the programs that run in the troubleshooting exercise, with their settings."""
    deployed = _patient_class().current().programs.values()
    rows = [
        [
            program.name,
            _ROLE_LABELS[program.role],
            program.user,
            ", ".join(f"{k} {v}" for k, v in program.settings.items() if v),
        ]
        for program in deployed
    ]
    entries = [
        {"name": program.name, "role": program.role, "user": program.user, **program.settings}
        for program in deployed
    ]
    return Rows("", ["Program", "Role", "User", "Settings"], rows, entries)


@NATSLAB_CLINIC.verb("logs", example="%natslab clinic logs", records="")
def logs(context: Context) -> Rows:
    """Show each program's most recent error since it was last started."""
    rows = [
        [program.name, program.log] for program in _patient_class().current().programs.values() if program.log
    ]
    entries = [{"name": name, "error": error} for name, error in rows]
    return Rows("", ["Program", "Last error"], rows, entries, "No program has logged an error.")


@NATSLAB_CLINIC.verb("deploy", example="%natslab clinic deploy prices-2 --queue prices")
@click.argument("program")
@flag("--subject", help="subject that the program publishes or subscribes to")
@flag("--queue", help="queue group that the program joins")
@flag("--domain", help="JetStream domain that the program pulls messages from")
@flag("--inbox-prefix", help="prefix of the program's inbox subjects, instead of _INBOX")
@switch(
    "--rollback", help="deploy the previous release, which removes a bug in the code but keeps the settings"
)
def deploy(context: Context, program: str, rollback: bool, **settings: str | None) -> Text:
    """Restart a program in the troubleshooting exercise.

    You can change its settings or roll it back to its previous release at the same time.
    """
    given = {key: value for key, value in settings.items() if value is not None}
    _patient_class().current().deploy(program, given, rollback=rollback)
    return Text(f"Restarted {program}{' with its previous release' if rollback else ''}.", program=program)


@NATSLAB_CLINIC.verb("check", example="%natslab clinic check", records="")
@flag(
    "--wait",
    type=DURATION,
    default="5s",
    show_default=True,
    help="how long to wait for the lab to recover",
)
def check(context: Context, wait: float) -> Text:
    """Check whether you have fixed the hidden fault, and show the diagnosis if you have."""
    patient = _patient_class().current()
    if symptoms := _symptoms(patient, wait):
        result = Text(f"Not cured: {symptoms}.", cured=False, symptoms=symptoms)
        result.notes.append(
            "A leader election or a backlog can delay recovery. Use --wait to allow more time."
        )
        return result
    return Text(f"Cured. {_diagnosis(patient)}", cured=True, symptoms="")


@NATSLAB_CLINIC.verb("reveal", example="%natslab clinic reveal", records="")
def reveal(context: Context) -> Text:
    """Reveal the hidden fault and the commands that fix it."""
    patient = _patient_class().current()
    return Text("\n".join([_diagnosis(patient), *patient.case.cure]), cure=patient.case.cure)


def _patient_class() -> type[Patient]:
    """Import and return the Patient class, which is too slow to import at startup."""
    from natslab.course.practice_systems.clinic.patient import Patient  # slow to import

    return Patient


def _symptoms(patient: Patient, wait: float) -> str:
    """Give the patient up to `wait` seconds to recover, and return its symptoms joined by "; ", or ""."""
    return "; ".join(frontend.Progress().run(patient.symptoms(wait)))


def _diagnosis(patient: Patient) -> str:
    """Return the name of the patient's defect and its description."""
    description = (inspect.getdoc(patient.defect) or "").replace("\n\n", " ")
    return f"Diagnosis: {patient.defect.__name__.replace('_', ' ')}.\n{description}"
