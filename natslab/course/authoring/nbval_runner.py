"""Notebooks as tests: nbval compares their outputs with the stored ones."""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import click

from natslab._util.files import write_atomic
from natslab._util.generated import check_outputs, writing_output
from natslab.course.authoring import execute
from natslab.course.authoring.attempts import RAISED, find_attempts
from natslab.course.authoring.questions import try_questions
from natslab.course.authoring.review_questions import check_variants, find_reviewed_predictions
from natslab.course.lessons import marks
from natslab.course.lessons.lessons import find_notebook, shipped
from natslab.errors import CommandError, NatslabError

#: Cells run in a kernel, so these pytest plugins would only take time or print warnings.
_UNUSED_PLUGINS = ("anyio", "asyncio", "cacheprovider", "unraisableexception", "xdist", "xdist.looponfail")
#: pytest, with the encoding of its output as the first argument. Kernels would inherit PYTHONIOENCODING.
_PYTEST = """import sys, pytest
for stream in sys.stdout, sys.stderr:
    stream.reconfigure(encoding=sys.argv[1], errors="replace")
sys.exit(pytest.main(sys.argv[2:]))"""


def run_notebook_tests(
    notebooks: tuple[Path, ...],
    timeout: int,
    jobs: int,
    junit: Path | None,
    verbose: bool,
    retry: bool = False,
    force: bool = False,
) -> int:
    """Test the notebooks (by default all lessons) with nbval, print the results, and return the exit code.

    The tasks and review questions of lessons that are not shipped are tested too. The options are those of
    `natslab test`. It tests copies in a temporary folder, and writes `junit` if given. Raises CommandError if
    a notebook is missing or two share a name.
    """
    if junit is not None:
        check_outputs(junit, force=force)
    source = shipped()
    chosen = [find_notebook(n) for n in notebooks] or sorted(source.glob("*.ipynb"))
    if not chosen:
        raise CommandError(
            f"There are no notebooks in {source}.",
            "Specify the notebook to test, for example: natslab test my.ipynb",
        )
    with tempfile.TemporaryDirectory(prefix="natslab-test-") as folder:
        notebooks_by_name: dict[str, Any] = {}
        unreadable = []
        for path in chosen:
            target = Path(folder) / path.name
            if target.exists():
                raise CommandError(f"Two notebooks are called {path.name}.", "Test them in separate runs.")
            try:
                notebook = notebooks_by_name[path.name] = execute.read_notebook(path)
            except CommandError as e:
                unreadable.append(_report(target, [("file", "it cannot be tested", f"{e.what} {e.hint}")]))
                continue
            write_atomic(target, json.dumps(notebook))  # nbval reads only UTF-8 without a byte order mark
        names = list(notebooks_by_name)
        options = ["-v" if verbose else "-q"]
        options += [word for plugin in _UNUSED_PLUGINS for word in ("-p", f"no:{plugin}")]
        # one broken notebook must not stop the others
        options.append("--continue-on-collection-errors")
        options += ["-p", "natslab.cli.quick_nbval"]
        # Otherwise pytest compiles natslab again, into files that `pip uninstall` leaves behind.
        options.append("--assert=plain")
        options += ["--nbval-current-env", "--nbval-cell-timeout", str(timeout)]
        # With this file, the plugin also handles notebooks that do not mention natslab.
        # It is a copy, because pytest looks for settings beside every path it is given.
        write_atomic(Path(folder, "sanitize.cfg"), (source / "sanitize.cfg").read_bytes())
        options += ["--nbval-sanitize-with", "sanitize.cfg"]
        strict = [n for n in names if any(cell.get("outputs") for cell in notebooks_by_name[n].cells)]
        lax = [n for n in names if n not in strict]
        runs = [[*options, "--nbval", *strict]] if strict else []
        runs += [[*options, "--nbval-lax", *lax]] if lax else []
        if jobs > 1:  # one run per notebook: nbval's cells cannot be spread over workers
            runs = [[*options, "--nbval" if n in strict else "--nbval-lax", n] for n in names]
        if junit is not None:
            runs = [[*run[:-1], f"--junitxml=results-{i}.xml", run[-1]] for i, run in enumerate(runs)]
        codes = _run_parallel(runs, jobs, folder)
        if retry and (failed := [run for run, code in zip(runs, codes, strict=True) if code]):
            click.echo("Rerunning the failed notebooks, one at a time.")
            codes = _run_parallel(failed, 1, folder)
        for name, notebook in notebooks_by_name.items():
            if not (source / name).exists():
                results = _test_tasks(notebook, timeout)
                results += [
                    _test_review_question(notebook, prediction)
                    for prediction in find_reviewed_predictions(notebook)
                ]
                results += _test_questions(notebook, name, timeout)
                codes += [_report(Path(folder) / name, results)] if results else []
        if junit is not None:
            _merge_junit(sorted(Path(folder).glob("results-*.xml")), junit, force)
    return max(1 if code < 0 else code for code in codes + unreadable)  # negative: killed by a signal


def _test_tasks(notebook: Any, timeout: int) -> list[tuple[str, str, str]]:
    """Run the attempts at a lesson's tasks until one cannot be run, and return the results for `_report`."""
    results = []
    try:
        for attempt in find_attempts(notebook) if any(map(marks.is_marked, notebook.cells)) else []:
            verdict, *details = attempt.run(timeout).split("\n")
            verdict += "".join(f" ({line})" for line in details if line.startswith(RAISED))
            results.append((f"task {attempt.task}, {attempt.kind}", verdict, attempt.describe_fault(verdict)))
    except CommandError as e:  # also after Ctrl-C, which nbclient turns into a dead kernel
        results.append(("tasks", "they cannot be run", f"{e.what} {e.hint}"))
    return results


def _test_questions(notebook: Any, name: str, timeout: int) -> list[tuple[str, str, str]]:
    """Run a lesson's what-if questions until one cannot be run, and return the results for `_report`."""
    results: list[tuple[str, str, str]] = []
    try:
        # The question itself is true, and the learner can restore the original, so the lesson still passes.
        results += try_questions(notebook, name, timeout, later_cells="warn")
    except CommandError as e:
        results.append(("what-if questions", "they cannot be run", f"{e.what} {e.hint}"))
    return results


def _test_review_question(notebook: Any, prediction: str) -> tuple[str, str, str]:
    """Run the variants of a prediction, and return the result for `_report`."""
    name = f"review question {prediction}"
    try:
        return name, f"the answers are {'; '.join(check_variants(notebook, prediction))}", ""
    except NatslabError as e:
        return name, "it cannot be asked", f"{e.what} {e.hint}"


def _report(lesson: Path, results: list[tuple[str, str, str]]) -> int:
    """Print results (name, verdict, fault), and write them beside the lesson as JUnit XML.

    Returns 1 if any has a fault, else 0.
    """
    failures = sum(bool(fault) for _, _, fault in results)
    root = ElementTree.Element("testsuites")
    suite = ElementTree.SubElement(
        root, "testsuite", name=lesson.name, tests=str(len(results)), failures=str(failures)
    )
    for name, verdict, fault in results:
        click.echo(f"{lesson.name}, {name}: {verdict}")
        case = ElementTree.SubElement(suite, "testcase", classname=lesson.name, name=name)
        if fault:
            click.echo(f"FAILED: {fault}")
            ElementTree.SubElement(case, "failure", message=fault)
    write_atomic(lesson.with_name(f"results-tasks-{lesson.stem}.xml"), ElementTree.tostring(root))
    return 1 if failures else 0


def _merge_junit(results: list[Path], junit: Path, force: bool) -> None:
    """Merge the JUnit XML files `results` into the file `junit`. Raises CommandError."""
    root = ElementTree.Element("testsuites")
    for path in results:
        root.extend(ElementTree.parse(path).getroot())
    try:
        with writing_output(junit, force=force) as out:
            ElementTree.ElementTree(root).write(out, encoding="utf-8", xml_declaration=True)
    except OSError as e:
        raise CommandError(
            f"{junit} cannot be written: {e.strerror}.", "Choose another output file."
        ) from None


def _run_parallel(runs: list[list[str]], jobs: int, folder: str) -> list[int]:
    """Run pytest for each list of arguments, `jobs` at a time, with unmixed output; return the statuses."""

    def run(arguments: list[str]) -> int:
        """Run pytest once and return its exit code; with several jobs, print its output when it ends."""
        encoding = getattr(sys.stdout, "encoding", None) if jobs == 1 else None
        command = [sys.executable, "-P", "-c", _PYTEST, encoding or "utf-8", *arguments]
        if jobs == 1:
            return subprocess.run(command, cwd=folder).returncode
        process = subprocess.run(
            command,
            cwd=folder,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
        )
        click.echo(f"{command[-1]}\n{process.stdout}")
        return process.returncode

    with ThreadPoolExecutor(jobs) as pool:
        return list(pool.map(run, runs))
