import pytest

pytest.register_assert_rewrite("tests.sources.diagnosis.rounds")
