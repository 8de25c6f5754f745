"""Record the tapes behind a lesson's pictures, and open them again.

`python -m tests.replays.lessons FOLDER [NN ...]` records the lessons that it lacks, and prints the replays.
"""

import json
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import nbformat
from nbclient import NotebookClient

from natslab.course.authoring import kernels, nbval_marks
from natslab.course.authoring.boundaries import announce_experiments
from natslab.course.lessons.lessons import shipped
from natslab.playback.player import Player
from natslab.playback.steps import find_steps
from natslab.tape.tape import Tape

LESSONS = [path for path in sorted(shipped().glob("*.ipynb")) if "natslab picture" in path.read_text("utf-8")]

START = """
def _record_pictures():
    import json
    from natslab.playback.view import View
    tapes, pictures, take = {}, [], View.picture

    def picture(view, **options):
        result, tape = take(view, **options), view.player.tape
        tape.retained = True
        name = tapes.setdefault(tape, f"{len(tapes)}.tape")
        cell = get_ipython().execution_count
        pictures.append([cell, name, view.name, view.player.filters, tape.pictures[-1]])
        return result

    def save(folder, ids):
        for tape, name in tapes.items():
            tape.save(f"{folder}/{name}").with_suffix(".outputs").write_text(json.dumps([*tape.outputs]))
        with open(f"{folder}/pictures.json", "w") as file:
            json.dump([[ids.get(count, ""), *rest] for count, *rest in pictures], file)

    View.picture = picture
    return save

_save_pictures = _record_pictures()
"""


def _list_run_cells(notebook):
    return [cell for cell in notebook.cells if cell.cell_type == "code" and not nbval_marks.is_skipped(cell)]


def format_save(notebook, folder):
    """Return the code that writes the tapes and pictures into `folder`, after START and the lesson."""
    # START is counted too, and IPython counts a cell when it begins.
    ids = {count: cell.id for count, cell in enumerate(_list_run_cells(notebook), 3)}
    return f"_save_pictures({str(folder.resolve())!r}, {ids})"


def record(path, folder):
    """Run a lesson, and write its tapes and the list of its pictures into `folder`."""
    folder.mkdir(parents=True, exist_ok=True)
    notebook = nbformat.read(path, as_version=4)
    start, save = map(nbformat.v4.new_code_cell, (START, format_save(notebook, folder)))
    notebook.cells = [start, *notebook.cells, save]
    client = NotebookClient(notebook, timeout=240, store_widget_state=False, config=kernels.kernel_config())
    announce_experiments(client)
    with tempfile.TemporaryDirectory() as cwd, nbval_marks.for_nbclient(notebook):
        client.execute(cwd=cwd)


def open_pictures(folder):
    """Yield the cell id, the player and the last event of each picture that `record` has written."""
    tapes = {path.name: Tape.open(path) for path in folder.glob("*.tape")}
    for path in folder.glob("*.outputs"):
        tapes[f"{path.stem}.tape"].outputs.extend(json.loads(path.read_text()))
    for cell, name, view, filters, last in json.loads((folder / "pictures.json").read_text()):
        yield cell, Player(tapes[name], view, tuple(filters)), last


def transcribe(player, last):
    """Yield what the pane says at each step of a replay, and then as the result."""
    for step in [*find_steps(player, last), None]:
        scene = player.scene(step.n if step else last, mode="paused" if step else "live", detail=False)
        sentence, note = ("".join(text for text, _ in runs) for runs in (scene.sentence, scene.note))
        yield f"[{step.summary if step else 'result'}] {sentence} | {note}"


if __name__ == "__main__":
    root, chosen = (
        Path(sys.argv[1]),
        [path for path in LESSONS if path.name.startswith((*sys.argv[2:],) or "")],
    )
    with ThreadPoolExecutor(3) as pool:
        missing = [path for path in chosen if not (root / path.stem / "pictures.json").exists()]
        runs = {path: pool.submit(record, path, root / path.stem) for path in missing}
    for path in chosen:
        if error := path in runs and runs[path].exception():
            print(path.name, "failed:", error, file=sys.stderr)
            continue
        for cell, player, last in open_pictures(root / path.stem):
            print(" ".join([cell, player.name, *player.filters]), *transcribe(player, last), sep="\n  ")
