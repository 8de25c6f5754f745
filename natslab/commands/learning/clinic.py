"""`%natslab clinic`: admit a patient, treat its programs, and see whether it is cured."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

import click

from natslab import frontend
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text

if TYPE_CHECKING:
    from natslab.exercises.clinic.patient import Patient

NATSLAB_CLINIC = NATSLAB.group(
    "clinic",
    help="Practise troubleshooting on patients: labs with running programs and one hidden fault.",
    why="A patient is a real lab. Its programs are clients in this kernel.",
)


class Admission(Text):
    """What a patient complains of."""

    def __init__(self, patient: Patient) -> None:
        complaint = patient.case.complaint
        super().__init__(f'Patient {patient.seed}: "{complaint}"', seed=patient.seed, complaint=complaint)

    def symptoms(self, wait: float = 5.0) -> str:
        """What `%natslab clinic check` finds; "" once it is cured. For the check of a task."""
        patient, seed = _patients().present(), self.facts["seed"]
        return (
            _symptoms(patient, wait) if patient.seed == seed else f"patient {seed} has left: admit it again"
        )


@NATSLAB_CLINIC.verb("admit", example="%natslab clinic admit 7", records="")
@click.argument("seed", required=False, type=COUNT)
def admit(context: Context, seed: int | None) -> Admission:
    """Start a patient in place of the last one. The same number gives the same patient; without one, any."""
    made = Admission(_patients()(random.randint(1, 9999) if seed is None else seed))
    made.notes.append("Cure it, and keep what its streams hold. Then: %natslab clinic check")
    return made


@NATSLAB_CLINIC.verb("programs", example="%natslab clinic programs", records="")
def programs(context: Context) -> Rows:
    """List the patient's programs with their settings."""
    found = _patients().present().programs.values()
    rows = [
        [one.name, one.role, one.user, ", ".join(f"{k} {v}" for k, v in one.settings.items() if v)]
        for one in found
    ]
    facts = [{"name": one.name, "role": one.role, "user": one.user, **one.settings} for one in found]
    return Rows("", ["Program", "Does", "User", "Settings"], rows, facts)


@NATSLAB_CLINIC.verb("logs", example="%natslab clinic logs", records="")
def logs(context: Context) -> Rows:
    """Show the last error of each program since it was started."""
    rows = [[one.name, one.log] for one in _patients().present().programs.values() if one.log]
    facts = [{"name": name, "error": error} for name, error in rows]
    return Rows("", ["Program", "Last error"], rows, facts, "No program has logged an error.")


@NATSLAB_CLINIC.verb("deploy", example="%natslab clinic deploy prices-2 --queue prices")
@click.argument("program")
@flag("--subject", help="where it publishes or listens")
@flag("--queue", help="its queue group")
@flag("--domain", help="the JetStream domain that it pulls from")
@switch("--rollback", help="the release before: it undoes a bug in the code, and keeps the settings")
def deploy(context: Context, program: str, rollback: bool, **settings: str | None) -> Text:
    """Restart one of the patient's programs, as it is or changed."""
    given = {key: value for key, value in settings.items() if value is not None}
    _patients().present().deploy(program, given, rollback=rollback)
    return Text(f"{program} is restarted{' with the release before' if rollback else ''}.", program=program)


@NATSLAB_CLINIC.verb("check", example="%natslab clinic check", records="")
@flag("--wait", type=DURATION, default="5s", show_default=True, help="give it so long to recover")
def check(context: Context, wait: float) -> Text:
    """See on the servers whether the patient is cured; only then it names the disease."""
    patient = _patients().present()
    if left := _symptoms(patient, wait):
        result = Text(f"Not cured: {left}.", cured=False, symptoms=left)
        result.notes.append("An election or a backlog takes time; --wait gives it more.")
        return result
    return Text(f"Cured. {_diagnosis(patient)}", cured=True, symptoms="")


@NATSLAB_CLINIC.verb("reveal", example="%natslab clinic reveal", records="")
def reveal(context: Context) -> Text:
    """Give up: name the disease, and lines that cure it."""
    patient = _patients().present()
    return Text("\n".join([_diagnosis(patient), *patient.case.cure]), cure=patient.case.cure)


def _patients() -> type[Patient]:
    from natslab.exercises.clinic.patient import Patient  # it loads the whole lab

    return Patient


def _symptoms(patient: Patient, wait: float) -> str:
    return "; ".join(frontend.Progress().run(patient.symptoms(wait)))


def _diagnosis(patient: Patient) -> str:
    return f"The disease: {patient.disease.__name__.replace('_', ' ')}.\n{patient.disease.__doc__}"
