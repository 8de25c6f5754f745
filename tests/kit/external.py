"""Fixtures that start NATS servers outside any lab, for tests that attach to them."""

import pytest

from tests.kit.deployment import Deployment
from tests.kit.external_nats import ExternalNats
from tests.kit.monitored import Monitored


@pytest.fixture
def shop(tmp_path):
    with ExternalNats(tmp_path) as started:
        yield started


@pytest.fixture
def deployment(tmp_path):
    with Deployment(tmp_path) as started:
        yield started


@pytest.fixture
def monitored(tmp_path):
    with Monitored(tmp_path) as servers:
        yield servers
