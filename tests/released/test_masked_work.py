"""Downloaded work is restored whether or not its index has the field `masked`."""

import pytest

from natslab.course.lessons.restoring import restore_work
from natslab.course.lessons.work_archive import unpack_work
from tests.released.checks import RELEASED


@pytest.mark.parametrize(("sample", "masked"), [("work-1-masked.zip", ["app.py"]), ("40e101f/work.zip", [])])
def test_a_restore_names_the_files_that_the_index_marks_as_masked(sample, masked, tmp_path):
    result = restore_work(unpack_work((RELEASED / sample).read_bytes(), sample, []), tmp_path, [])
    assert result.masked == masked and set(result.written) > set(masked)
    assert all((tmp_path / name).read_text() == 'password = "****"\n' for name in masked)
