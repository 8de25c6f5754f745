"""Notebooks as tests: nbval compares their outputs with what they store."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from xml.etree import ElementTree

import click

from natslab import notebook as books
from natslab.authoring.attempts import attempted
from natslab.errors import CommandError
from natslab.files import decoded, rewriting
from natslab.learning.editions import BEGIN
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
        names = []
        for path in chosen:
            target = Path(folder) / path.name
            if target.exists():
                raise CommandError(f"Two notebooks are called {path.name}.", "Test them one after the other.")
            target.write_bytes(_plain(path.read_bytes()))
            names.append(path.name)
        command = [sys.executable, "-m", "pytest", "-v" if verbose else "-q"]
        command += ["-p", "no:cacheprovider", "-p", "no:xdist"]
        command.append("--continue-on-collection-errors")  # of one that is broken
        command += ["-p", books.__name__]  # nbval starts sooner
        command += ["--nbval-current-env", "--nbval-cell-timeout", str(timeout)]
        rules = source / "sanitize.cfg"
        if rules.is_file():
            # A copy: pytest looks for settings beside every path it is given.
            command += ["--nbval-sanitize-with", shutil.copy(rules, folder)]
        strict = [n for n in names if _has_outputs(Path(folder) / n)]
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
        for name in names:
            path = Path(folder) / name
            if not (source / name).exists() and BEGIN.encode() in path.read_bytes():
                codes.append(_tasks(path, timeout))
        if junit is not None:
            _joined(sorted(Path(folder).glob("results-*.xml")), junit)
    return max(codes)


def _tasks(lesson: Path, timeout: int) -> int:
    """Try the tasks of a lesson, tell of each attempt, and leave the results beside it. The exit code."""
    try:
        results = [
            (f"task {one.task}, {one.kind}", one.verdict.partition("\n")[0], one.fault)
            for one in attempted(lesson, timeout)
        ]
    except CommandError as e:
        results = [("tasks", "they cannot be tried", f"{e.what} {e.hint}")]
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
    ElementTree.ElementTree(whole).write(lesson.with_name(f"results-tasks-{lesson.stem}.xml"))
    return 1 if failures else 0


def _has_outputs(notebook: Path) -> bool:
    try:
        cells = json.loads(notebook.read_bytes())["cells"]
        return any(cell.get("outputs") for cell in cells)
    except (ValueError, KeyError, TypeError):
        return True


def _plain(content: bytes) -> bytes:
    """A notebook in UTF-8 without a mark, which is all that nbval reads; what is no text stays as it is."""
    try:
        return decoded(content).encode()
    except ValueError:
        return content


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
