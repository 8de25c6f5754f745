"""Notebooks as tests: nbval compares their outputs with what they store."""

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

from natslab._util.files import rewriting, write_atomic
from natslab.authoring import execute as books
from natslab.authoring import kernels, nbval_marks
from natslab.authoring.attempts import attempted
from natslab.errors import CommandError
from natslab.learning import marks
from natslab.learning.lessons import find, shipped


def run(
    notebooks: tuple[Path, ...],
    timeout: int,
    jobs: int,
    junit: Path | None,
    verbose: bool,
    retry: bool = False,
) -> int:
    """Test these, or all lessons, as `natslab test` says; returns what it exits with."""
    source = shipped()
    chosen = [find(n) for n in notebooks] or sorted(source.glob("*.ipynb"))
    if not chosen:
        raise CommandError(f"There are no notebooks in {source}.", "Name one: natslab test my.ipynb")
    with tempfile.TemporaryDirectory(prefix="natslab-test-") as folder:
        notebooks_by_name: dict[str, Any] = {}
        unreadable = []
        for path in chosen:
            target = Path(folder) / path.name
            if target.exists():
                raise CommandError(f"Two notebooks are called {path.name}.", "Test them one after the other.")
            try:
                book = notebooks_by_name[path.name] = books.read(path)
            except CommandError as e:
                unreadable.append(_report(target, [("file", "it cannot be tested", f"{e.what} {e.hint}")]))
                continue
            nbval_marks.for_nbval(book)
            write_atomic(target, json.dumps(book))  # nbval reads only UTF-8 without a byte order mark
        names = list(notebooks_by_name)
        command = [sys.executable, "-m", "pytest", "-v" if verbose else "-q"]
        command += ["-p", "no:cacheprovider", "-p", "no:xdist"]
        command.append("--continue-on-collection-errors")  # of one that is broken
        command += ["-p", "natslab.cli.quick_nbval"]
        command += ["-p", kernels.__name__]
        # Otherwise pytest compiles natslab again, into files that `pip uninstall` leaves behind.
        command.append("--assert=plain")
        command += ["--nbval-current-env", "--nbval-cell-timeout", str(timeout)]
        rules = source / "sanitize.cfg"
        if rules.is_file():
            # A copy: pytest looks for settings beside every path it is given.
            write_atomic(Path(folder, rules.name), rules.read_bytes())
            command += ["--nbval-sanitize-with", str(Path(folder, rules.name))]
        strict = [n for n in names if any(cell.get("outputs") for cell in notebooks_by_name[n].cells)]
        lax = [n for n in names if n not in strict]
        runs = [[*command, "--nbval", *strict]] if strict else []
        runs += [[*command, "--nbval-lax", *lax]] if lax else []
        if jobs > 1:  # each by itself: nbval's cells cannot be shared out among workers
            runs = [[*command, "--nbval" if n in strict else "--nbval-lax", n] for n in names]
        if junit is not None:
            runs = [[*run[:-1], f"--junitxml=results-{i}.xml", run[-1]] for i, run in enumerate(runs)]
        codes = _side_by_side(runs, jobs, folder)
        if retry and (failed := [run for run, code in zip(runs, codes, strict=True) if code]):
            click.echo("What failed runs once more, alone.")
            codes = _side_by_side(failed, 1, folder)
        for name, book in notebooks_by_name.items():
            if not (source / name).exists() and any(map(marks.is_marked, book.cells)):
                codes.append(_tasks(Path(folder) / name, timeout))
        if junit is not None:
            _joined(sorted(Path(folder).glob("results-*.xml")), junit)
    return max(codes + unreadable)


def _tasks(lesson: Path, timeout: int) -> int:
    """Try the tasks of a lesson, tell of each attempt, and leave the results beside it. The exit code."""
    try:
        results = [
            (f"task {one.task}, {one.kind}", one.verdict.partition("\n")[0], one.fault)
            for one in attempted(lesson, timeout)
        ]
    except CommandError as e:
        results = [("tasks", "they cannot be tried", f"{e.what} {e.hint}")]
    return _report(lesson, results)


def _report(lesson: Path, results: list[tuple[str, str, str]]) -> int:
    """Print results (name, verdict, fault) and write them beside the lesson as JUnit XML. The exit code."""
    failures = sum(bool(fault) for _, _, fault in results)
    whole = ElementTree.Element("testsuites")
    suite = ElementTree.SubElement(
        whole, "testsuite", name=lesson.name, tests=str(len(results)), failures=str(failures)
    )
    for name, verdict, fault in results:
        click.echo(f"{lesson.name}, {name}: {verdict}")
        case = ElementTree.SubElement(suite, "testcase", classname=lesson.name, name=name)
        if fault:
            click.echo(f"FAILED: {fault}")
            ElementTree.SubElement(case, "failure", message=fault)
    write_atomic(lesson.with_name(f"results-tasks-{lesson.stem}.xml"), ElementTree.tostring(whole))
    return 1 if failures else 0


def _joined(results: list[Path], junit: Path) -> None:
    """Write the results of several runs as one."""
    whole = ElementTree.Element("testsuites")
    for path in results:
        whole.extend(ElementTree.parse(path).getroot())
    try:
        with rewriting(junit) as out:
            ElementTree.ElementTree(whole).write(out, encoding="utf-8", xml_declaration=True)
    except OSError as e:
        raise CommandError(f"{junit} cannot be written: {e.strerror}.", "Name another file.") from None


def _side_by_side(runs: list[list[str]], jobs: int, folder: str) -> list[int]:
    """Run these commands, so many at a time; what each says appears in one piece. Their exit codes."""

    def run(command: list[str]) -> int:
        if jobs == 1:
            return subprocess.run(command, cwd=folder).returncode
        done = subprocess.run(
            command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        click.echo(f"{command[-1]}\n{done.stdout}")
        return done.returncode

    with ThreadPoolExecutor(jobs) as pool:
        return list(pool.map(run, runs))
