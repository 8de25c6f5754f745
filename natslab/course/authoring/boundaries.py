"""Tell a kernel that nbclient drives where the notebook's experiments begin, since it cannot see headings."""

from __future__ import annotations

from typing import Any

from natslab.course.lessons.experiment_starts import find_experiment_starts

#: It does nothing in a kernel that has not loaded natslab.
BEGIN_EXPERIMENT = (
    "if 'natslab.course.rewind.boundaries' in __import__('sys').modules:\n"
    "    __import__('natslab').course.rewind.boundaries.begin_experiment()"
)


def announce_experiments(client: Any) -> None:
    """Make a NotebookClient begin an experiment in its kernel before each cell that starts one."""
    starts = find_experiment_starts(client.nb)

    def on_cell_start(cell: Any, cell_index: int) -> None:
        if cell_index in starts:  # the kernel runs requests in order, so there is no need to wait
            client.kc.execute(BEGIN_EXPERIMENT, silent=True, stop_on_error=False)

    client.on_cell_start = on_cell_start
