"""Every lesson passes when its reader pauses after each visible cell, and once takes a longer break.

The lessons of a batch run side by side, since they mostly wait. NATSLAB_PACE_LESSONS=04,24 selects lessons,
and NATSLAB_PACE_SEED moves the breaks.
"""

import os
import random
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import nbformat
import pytest
from nbclient import NotebookClient

from natslab.course.authoring import kernels, nbval_marks
from natslab.course.lessons import editions
from natslab.course.lessons.lessons import shipped

PAUSE, BREAK = 35, 360  # seconds: beyond the default ack wait; beyond the duplicate window and three pings
BATCH_SIZE = 8
SEED = os.environ.get("NATSLAB_PACE_SEED", "0")
PREFIXES = tuple(os.environ.get("NATSLAB_PACE_LESSONS", "").split(","))
LESSONS = [path for path in sorted(shipped().glob("*.ipynb")) if path.name.startswith(PREFIXES)]
BATCHES = [LESSONS[start : start + BATCH_SIZE] for start in range(0, len(LESSONS), BATCH_SIZE)]
JUDGING = ("%%natslab answer", "%%natslab check")
#: Only one lesson works at a time, so that the others do not disturb its measurements.
WORKING = threading.Lock()


def is_visible(cell):
    hidden = (*JUDGING, "%%natslab predict", "%natslab picture")
    return editions.CHECK not in editions.tags_of(cell) and not cell.source.startswith(hidden)


def outcome(cell):
    """Return the first line of an answer or a check; for other cells, the names of their errors."""
    if not cell.source.startswith(JUDGING):
        return [output.ename for output in cell.outputs if "ename" in output]
    line = cell.outputs[-1].data["text/plain"].splitlines()[0]
    if band := re.search(r"--band (\S+)-(\S+)\n(.*)\{\}", cell.source):  # any value in it is the same outcome
        measured = re.match(r"[\d.]*\d", line.removeprefix(band[3]))[0]
        return "within its band" if float(band[1]) <= float(measured) <= float(band[2]) else line
    return line


def read_slowly(path, folder):
    """Run a lesson with pauses in a new `folder`, and return its first problem, or ""."""
    folder.mkdir()
    notebook = nbformat.read(path, as_version=4)
    cells = [cell for cell in notebook.cells if cell.cell_type == "code" and not nbval_marks.is_skipped(cell)]
    pauses = {cell.id: PAUSE for cell in list(filter(is_visible, cells))[:-1]}
    place = random.Random(f"{SEED} {path.name}").choice(list(pauses))
    pauses[place] = BREAK
    client = NotebookClient(notebook, timeout=240, store_widget_state=False, config=kernels.kernel_config())
    with WORKING, nbval_marks.for_nbclient(notebook), client.setup_kernel(cwd=str(folder)):
        for cell in cells:
            stored = outcome(cell)
            try:
                client.execute_cell(cell, notebook.cells.index(cell))
                assert outcome(cell) == stored
            except Exception as error:
                return f"{path.name}, cell {cell.id}, with the break after {place}: {error}"
            if cell.id in pauses:
                WORKING.release()
                time.sleep(pauses[cell.id])  # the pause is what is being tested
                WORKING.acquire()
    return ""


@pytest.mark.soak
@pytest.mark.timeout(2 * 3600)
@pytest.mark.parametrize("batch", BATCHES, ids=lambda batch: f"{batch[0].name[:2]}to{batch[-1].name[:2]}")
def test_lessons_wait_for_their_reader(batch, tmp_path):
    with ThreadPoolExecutor(len(batch)) as pool:
        problems = list(pool.map(read_slowly, batch, [tmp_path / path.stem for path in batch]))
    assert not any(problems), "\n\n".join(filter(None, problems))
