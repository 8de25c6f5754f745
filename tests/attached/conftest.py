import pytest

from tests.kit.deployment import Deployment
from tests.kit.foreign import Foreign


@pytest.fixture
def shop(tmp_path):
    with Foreign(tmp_path) as started:
        yield started


@pytest.fixture
def deployment(tmp_path):
    with Deployment(tmp_path) as started:
        yield started
