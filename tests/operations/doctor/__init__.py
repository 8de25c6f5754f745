import pytest

pytest.register_assert_rewrite("tests.operations.doctor.rounds")
