"""Force `if` conditions of natslab to false, one at a time, and report whether a test notices.

    python -m tests.mutations --seed 7 --count 40             a sample of the whole package
    python -m tests.mutations --count 10 natslab/tools/bench  a sample of a folder or file
    python -m tests.mutations natslab/loop.py:120 natslab/loop.py:131 --tests 'tests/test_loop.py -k cancel'

Without --tests, the data of `make coverage` selects the tests that entered the condition's body, so it must
come from the same source. The mutations are made in a temporary copy of the project.
"""

import argparse
import ast
import os
import random
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

import coverage

ROOT = Path(__file__).parents[1]
#: For each mutation, at most this many tests run, then whole files, then lessons: the nearest first.
MAX_TESTS, MAX_FILES, MAX_LESSONS = 150, 4, 2
PYTEST = [sys.executable, "-m", "pytest", "-p", "no:nbval", "-p", "no:cacheprovider", "-xq", "--tb=no"]
PYTEST += ["-m", "not soak", "--timeout", "90"]


@dataclass(frozen=True)
class Condition:
    path: Path  # relative to the project
    node: ast.If
    function: ast.AST  # the innermost function around it; at the top level, the node itself

    def __str__(self):
        return f"{self.path}:{self.node.lineno}"

    def forced_to_false(self, source):
        """Return the bytes of the source file with this condition disabled, and the same line numbers."""
        lines, test = source.splitlines(keepends=True), self.node.test
        start = sum(map(len, lines[: test.lineno - 1])) + test.col_offset
        end = sum(map(len, lines[: test.end_lineno - 1])) + test.end_col_offset
        # The condition is still evaluated, so a name that it assigns with := exists.
        return source[:start] + b"((" + source[start:end] + b") and False)" + source[end:]


def conditions(target):
    """The conditions in a folder, a file, or at FILE:LINE. Guards of imports and scripts are left out."""
    name, _, line = target.partition(":")
    for path in sorted((ROOT / name).rglob("*.py")) or [ROOT / name]:
        nodes = list(ast.walk(ast.parse(path.read_bytes())))
        functions = (node for node in nodes if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef))
        enclosing = {inner: function for function in functions for inner in ast.walk(function)}
        for node in nodes:
            if not isinstance(node, ast.If) or (line and node.lineno != int(line)):
                continue
            if not re.match("TYPE_CHECKING|__name__ ==", ast.unparse(node.test)):
                yield Condition(path.relative_to(ROOT), node, enclosing.get(node, node))


def covering_commands(condition, data):
    """Commands that run the tests and lessons which entered the body of the condition."""
    by_line = data.contexts_by_lineno(str(ROOT / condition.path))
    # Python 3.11 reports no lines for a while after a cancellation is thrown into a coroutine. So if no test
    # seems to enter the body, those that enter the function are tried.
    for node in (condition.node.body[0], condition.function):
        first = node.body[0] if node is condition.function else node  # the `def` line runs on import
        lines = range(first.lineno, node.end_lineno + 1)
        contexts = {context for line in lines for context in by_line.get(line, ()) if "::" in context}
        if contexts:
            break
    # In a child process, the context is PYTEST_CURRENT_TEST: a test's id and its phase.
    names = {re.sub(r" \((setup|call|teardown)\)$", "", context.split("|")[0]) for context in contexts}
    tests = sorted(name for name in names if name.startswith("tests/"))
    lessons = sorted({name.partition("::")[0] for name in names if ".ipynb::" in name} - {*tests})
    lessons = [name for name in lessons if (ROOT / "natslab/notebooks" / name).exists()]
    words = set(re.findall(r"[a-z]{2,}", str(condition.path.with_suffix(""))))
    sizes = Counter(test.partition("::")[0] for test in tests)

    def distance(file):
        slow = file.startswith(("tests/browser", "tests/notebooks", "tests/chaos"))
        return slow, -len(words & set(re.findall(r"[a-z]{2,}", file))), -sizes[file], file

    files = sorted(sizes, key=distance)
    tests.sort(key=lambda test: files.index(test.partition("::")[0]))
    # A whole file also has the tests that assert what a shared fixture or a cache computed earlier.
    selections = [selection for selection in (tests[:MAX_TESTS], files[:MAX_FILES]) if selection]
    return [[*PYTEST, *selection] for selection in selections] + [
        [sys.executable, "-m", "natslab", "test", name] for name in lessons[:MAX_LESSONS]
    ]


def run(command, copy, condition=None):
    """Run a command in the copy of the project, with the condition forced to false if there is one."""
    environment = {**os.environ, "PYTHONPATH": str(copy)}
    if condition:
        (copy / condition.path).write_bytes(condition.forced_to_false((ROOT / condition.path).read_bytes()))
    try:
        return subprocess.run(command, cwd=copy, env=environment, capture_output=True, text=True)
    finally:
        if condition:
            shutil.copyfile(ROOT / condition.path, copy / condition.path)


def verdict(condition, commands, copy):
    """Return "caught" and the failing test, or why the mutation went unnoticed."""
    for command in commands:
        result = run(command, copy, condition)
        if result.returncode == 0:
            continue
        failed = re.findall(r"^(?:FAILED|ERROR) (tests/\S+?(?:\[.*?\])?)(?: - .*)?$", result.stdout, re.M)
        culprit = [*PYTEST, failed[0]] if failed else command
        if run(culprit, copy).returncode != 0:
            return f"UNDECIDED: {culprit[-1]} also fails without the mutation"
        if run(culprit, copy, condition).returncode == 0 and run(command, copy, condition).returncode == 0:
            return f"UNDECIDED: {culprit[-1]} failed only once"
        return f"caught by {culprit[-1]}"
    return "SURVIVED" if commands else "SURVIVED: no test runs its function"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("targets", nargs="*", default=["natslab"], metavar="PATH[:LINE]")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--count", type=int, default=40, help="size of the sample (default 40)")
    parser.add_argument("--tests", help="pytest arguments that select the tests to run")
    options = parser.parse_args()
    candidates = [condition for target in options.targets for condition in conditions(target)]
    if not candidates:
        parser.error("no `if` statement is there")
    data = coverage.CoverageData(os.environ.get("COVERAGE_FILE", ROOT / "build" / "coverage" / "data"))
    data.read()
    if not options.tests and not data.measured_files():
        parser.error("run `make coverage` first, or name the tests with --tests")
    sample = random.Random(options.seed).sample(candidates, min(options.count, len(candidates)))
    caught = 0
    with tempfile.TemporaryDirectory(prefix="mutations-") as folder:
        ignored = shutil.ignore_patterns(".git", ".venv*", ".*_cache", "node_modules", "build", "dist")
        copy = shutil.copytree(ROOT, Path(folder, "project"), ignore=ignored)
        for condition in sample:
            chosen = options.tests and [[*PYTEST, *shlex.split(options.tests)]]
            result = verdict(condition, chosen or covering_commands(condition, data), copy)
            caught += result.startswith("caught")
            print(f"{condition}  if {ast.unparse(condition.node.test)[:80]}\n    {result}", flush=True)
    print(f"{caught} of {len(sample)} caught (seed {options.seed}, {len(candidates)} conditions)")


if __name__ == "__main__":
    main()
