"""Save the tape and the logs of a failed test's servers, as the `nats_lab` fixture does for users.

They may come from a fixture, from `with Lab.up()`, or from `tests.kit.watching`.
"""

import contextlib

import pytest

from natslab import Lab
from natslab.playback.recording import Recording
from natslab.servers.cluster.fleet import Fleet
from natslab.tape.tape import Tape
from natslab.testing.evidence import Evidence, Usage, collect_evidence, report_failure

#: What the running test's servers left when an exception stopped them.
_stopped = []


def keep_evidence(fleet, tape):
    """Keep the tape and logs of servers that an exception is about to stop."""
    tape.retained = True
    logs = {
        f"server-{name}.log": "".join(f"[{line.level}] {line.text}\n" for line in server.log())
        for name, server in fleet.servers.items()
    }
    _stopped.append(Evidence(Recording(tape), ["routing"], logs))


def pytest_configure():
    def keep_and_exit(lab, kind, error, traceback, exit_lab=Lab.__exit__):
        if error is not None:
            with contextlib.suppress(Exception):  # it must not hide the test's own error
                _stopped.append(collect_evidence(lab))
        exit_lab(lab, kind, error, traceback)

    Lab.__exit__ = keep_and_exit


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    if report.failed and call.when == "call" and "nats_lab" not in item.funcargs:
        try:
            _save(item, report)
        except Exception as error:  # the test may have broken the lab; that must not end the run
            report.sections.append(("natslab", repr(error)))
    _stopped.clear()
    return report


def _save(item, report):
    fixtures = item.funcargs.values()
    labs = [value for value in fixtures if isinstance(value, Lab)]
    for value in fixtures:
        if isinstance(value, Fleet) and not labs:
            keep_evidence(value, Tape())
    for source in [*_stopped, *labs][:1]:
        report_failure(item, report, [Usage(source)])
