"""Save the tape and the logs of a failed test's lab, as the `nats_lab` fixture does for users."""

import pytest

from natslab import Lab
from natslab.testing.fixture import report_failure


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    if report.failed and call.when == "call" and "nats_lab" not in item.funcargs:
        labs = [value for value in item.funcargs.values() if isinstance(value, Lab)]
        if labs:
            try:
                report_failure(item, report, labs[0], item.config._tmp_path_factory)
            except Exception as error:  # the test may have broken the lab; that must not end the run
                report.sections.append(("natslab", repr(error)))
    return report
