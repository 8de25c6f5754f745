"""Each patient has symptoms, can be diagnosed from the server's reports, and recovers after its cure."""

from random import Random

import pytest

from natslab import Lab
from natslab.course.practice_systems.clinic import defects
from natslab.course.practice_systems.clinic import patient as patients
from natslab.course.practice_systems.clinic.defects import DEFECTS, Plan, defect_of
from natslab.course.practice_systems.clinic.patient import Patient
from natslab.errors import NatslabError
from natslab.loop import run
from natslab.operations.doctor import servers
from natslab.runtime.session import current_session
from natslab.tape.event import Mark
from tests.course.practice_systems.reference import diagnose
from tests.kit.external_nats import go, until

SEEDS = {defect_of(seed).__name__: seed for seed in range(1, len(DEFECTS) + 1)}


@pytest.fixture(autouse=True)
def ward(monkeypatch):
    monkeypatch.setattr(servers, "RESTART_GRACE", 0.0)
    monkeypatch.setattr(patients, "_MIN_EXAM_TIME", 0.6)
    yield
    if current_session().lab:
        current_session().lab.down()


def symptoms(wait="0s"):
    return go(f"natslab clinic check --wait {wait}").facts["symptoms"]


def doctor(lab):
    """The rules of all problems, and of connection churn, which is a note because nothing fails."""
    findings = run(lab.survey.poll()).findings
    return {found.rule for found in findings if found.level == "trouble" or found.rule == "reconnects"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "seed",
    [*SEEDS.values(), *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(21, 101))],
    ids=lambda seed: f"{seed}-{defect_of(seed).__name__}",
)
def test_patient_can_be_diagnosed_and_cured(seed):
    told = repr(go(f"natslab clinic admit {seed}")) + repr(go("natslab clinic programs"))
    patient = Patient.current()
    lab, name, rule = patient.lab, patient.defect.__name__, patient.case.rule
    ill = symptoms()
    assert ill
    try:
        until(lambda: diagnose(lab) == {name})
    except AssertionError:
        pytest.fail(f"{ill} is diagnosed as {diagnose(lab)}\n{go('natslab log')!r}")

    events = lab.tape.between(0, lab.tape.head)
    assert not [event for event in events if isinstance(event, Mark)]
    # The reason for a refused login is legitimate evidence: the logins view shows it in any lab.
    texts = [told, ill, *(repr(event) for event in events if event.source != "logins")]
    assert not [text for text in texts if name in text.lower().replace(" ", "_")]

    if rule == "near miss":
        go("natslab sample --wait 1s")
    if rule:
        until(lambda: rule in doctor(lab))
    else:
        assert not doctor(lab)

    for line in go("natslab clinic reveal").facts["cure"]:
        go(line)
    assert not symptoms("30s")


@pytest.mark.soak
@pytest.mark.parametrize("name", [defect.__name__ for defect in DEFECTS if defect(Plan(Random(1))).rule])
def test_doctor_finds_the_defect_with_default_timings(name, monkeypatch):
    monkeypatch.undo()
    rule = Patient(SEEDS[name]).case.rule
    assert rule in {found.rule for found in go("natslab doctor --wait 10s --sample").findings}


def test_seeds_cover_every_defect_and_are_deterministic():
    assert len(SEEDS) == len(DEFECTS) == 20
    for defect in DEFECTS:
        assert defect(Plan(Random(1))) == defect(Plan(Random(1)))
        assert len({repr(defect(Plan(Random(seed)))) for seed in range(10)}) > 1


def test_new_defect_leaves_the_patients_of_lesson_41_unchanged(monkeypatch):
    monkeypatch.setattr(defects, "DEFECTS", (*DEFECTS, DEFECTS[0]))
    admitted = [defect_of(seed).__name__ for seed in (5, 17, 20, 14, 8)]
    assert admitted == ["missing_ack", "wrong_filter", "subscription_leak", "full_stream", "inbox_denied"]


@pytest.mark.slow
def test_hiding_the_symptom_is_not_a_cure():
    stream = Patient(SEEDS["full_stream"]).case.cure[0].split()[3]
    go(f"stream edit {stream} --max-msgs 1000 -f")
    until(lambda: "hour" in symptoms())
    go(f"stream purge {stream} -f")
    assert "lost messages" in symptoms()

    go(Patient(SEEDS["publish_denied"]).case.cure[0].partition(" --")[0])
    until(lambda: "too broad" in symptoms())


@pytest.mark.slow
def test_every_stream_limit_must_last_an_hour():
    stream = Patient(SEEDS["full_stream"]).case.cure[0].split()[3]
    generous = "--max-msgs=-1 --max-msgs-per-subject=-1 --max-bytes 10MB --max-age 2h"
    for limit in ("--max-bytes 2MB", "--max-msgs-per-subject 36000", "--max-age 1h"):
        go(f"stream edit {stream} {generous} -f")
        go(f"stream edit {stream} {limit} -f")
        until(lambda: "within an hour" in symptoms())
    go(f"stream edit {stream} {generous} -f")
    assert not symptoms("30s")
    go(f"stream rmm {stream} 2 -f")
    assert "lost messages" in symptoms()


@pytest.mark.slow
def test_deploy_sets_and_resets_the_inbox_prefix():
    patient = Patient(SEEDS["inbox_denied"])
    name = patient.case.cure[1].split()[3]
    user = patient.programs[name].user
    go(f"natslab user add {user} --pub-allow '{user}.>' --sub-allow '_INBOX_{user}.>'")
    for invalid in ("'_INBOX.*'", "'a b'", "a..b"):
        with pytest.raises(NatslabError):
            go(f"natslab clinic deploy {name} --inbox-prefix {invalid}")
    assert "inbox_prefix" not in repr(go("natslab clinic programs"))

    go(f"natslab clinic deploy {name} --inbox-prefix _INBOX_{user}")
    go(f"natslab clinic deploy {name}")  # a restart keeps the prefix
    assert f"inbox_prefix _INBOX_{user}" in repr(go("natslab clinic programs"))
    assert not symptoms("30s")

    go(f"natslab clinic deploy {name} --inbox-prefix ''")
    assert "are failing" in symptoms()


@pytest.mark.slow
def test_invalid_commands_change_nothing():
    with Lab.up() as own:
        with pytest.raises(NatslabError, match="another lab"):
            go("natslab clinic admit")
        assert current_session().lab is own
    patient = Patient(SEEDS["subject_typo"])
    name, before = patient.case.cure[0].split()[3], repr(go("natslab clinic programs"))
    for line in ("admit x", "deploy nobody", f"deploy {name} --queue q", f"deploy {name} --subject 'a b'"):
        with pytest.raises(NatslabError):
            go(f"natslab clinic {line}")
    assert repr(go("natslab clinic programs")) == before
    until(lambda: "no responders" in repr(go("natslab clinic logs")))
    go("natslab down")
    with pytest.raises(NatslabError, match="clinic admit"):
        symptoms()
