import pytest

from tests.kit.foreign import Foreign


@pytest.fixture
def shop(tmp_path):
    with Foreign(tmp_path) as started:
        yield started
