"""Play the playground as a page does, beside a witness that does not use the tape."""

import contextlib
import functools
import json
import subprocess
import sys
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor

import natslab
from natslab.course.playground import apps
from natslab.course.playground.playground import Playground
from tests.kit.waiting import TIMEOUT, wait_until

#: A cluster can need several elections, each of up to 9 s, and then has to catch up.
RECOVERY = 4 * TIMEOUT


@contextlib.contextmanager
def playing(level):
    playground = Playground(level)
    try:
        yield playground
    finally:
        playground.stop()


def get_controls(playground):
    return {control.key: control for control in playground.build_panel().controls}


def list_counts(playground):
    """Return the counts, also in level 1, whose panel leaves them to the picture."""
    return playground.build_panel().counts or playground.game.score.list_counts()


def get_counts(playground):
    return {count.label: count.value for count in list_counts(playground)}


def use(playground, *steps):
    """Use each control, given as "KEY" or "KEY=VALUE", which must be on offer."""
    for key, _, value in (step.partition("=") for step in steps):
        assert key in get_controls(playground)
        playground.use(key, value)


def type_in(playground, line):
    """Type a line, wait until its command has returned, and return its entry."""
    entry = playground.type([line])
    assert entry.returned.wait(RECOVERY), line
    return entry


def wait(playground, condition):
    """Wait for a condition while attending the playground, and return its value."""
    return wait_until(
        lambda: playground.game and condition(), RECOVERY, 0.02, lambda: str(playground.build_panel())
    )


def run_under_nbval(notebook, check, folder):
    """Assert that a notebook is valid, and passes with the cell `check` at its end."""
    import nbformat  # the site's tests import this module in a browser, which lacks it

    nbformat.validate(notebook)
    notebook["cells"].append(nbformat.v4.new_code_cell(check))
    (folder / "shop.ipynb").write_text(json.dumps(notebook), encoding="utf-8")
    command = [sys.executable, "-m", "pytest", "--nbval", "--nbval-current-env", "shop.ipynb"]
    result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout


def run_together(function, arguments):
    """Call `function` with each argument at the same time, because games mostly wait."""
    with ThreadPoolExecutor(len(arguments)) as pool:
        futures = {argument: pool.submit(function, argument) for argument in arguments}
    errors = {argument: error for argument, future in futures.items() if (error := future.exception())}
    for argument, error in errors.items():
        error.add_note(f"with {argument}")
    if errors:
        raise ExceptionGroup(f"failed: {list(errors)}", list(errors.values()))


class Witness:
    """The orders that one lab's clients have sent and handled, recorded without the tape."""

    def __init__(self):
        self.taken, self.unconfirmed, self.retried, self.interrupted = set(), set(), set(), set()
        self.handled = Counter()
        self.acked_first = set()
        self.longest = 0.0  # packing time
        self.in_hand = []  # (client, number)


def install_witnesses(monkeypatch):
    """Wrap the shop's code, and return a function that gives the witness of a playground's present lab."""
    witnesses, sending, working, pack = defaultdict(Witness), natslab.sending, natslab.working, apps.pack

    @contextlib.contextmanager
    def witness_sending(client, number):
        witness = witnesses[client.hub]
        witness.unconfirmed.add(number)
        witness.taken.add(number)
        with sending(client, number) as report_retry:
            yield lambda: (witness.retried.add(number), report_retry())
        witness.unconfirmed.remove(number)

    def witness_working(order, seconds):
        witness = witnesses[order._client.hub]
        witness.longest = max(witness.longest, seconds)
        return working(order, seconds)

    @functools.wraps(pack)  # controls show lines of its source
    async def witness_pack(order, packer):
        witness, number = witnesses[order._client.hub], int(order.data)
        witness.in_hand.append(entry := (order._client.label, number))
        if order.is_acked:
            witness.acked_first.add(number)
        try:
            await pack(order, packer)
            witness.handled[number] += 1
        except BaseException:
            witness.interrupted.add(number)
            raise
        finally:
            witness.in_hand.remove(entry)

    async def witness_read(order):
        witnesses[order._client.hub].handled[int(order.data)] += 1

    monkeypatch.setattr(natslab, "sending", witness_sending)
    monkeypatch.setattr(natslab, "working", witness_working)
    monkeypatch.setattr(apps, "pack", witness_pack)
    monkeypatch.setattr(apps, "read_order", witness_read)
    return lambda playground: witnesses.setdefault(playground.lab.hub, Witness())
