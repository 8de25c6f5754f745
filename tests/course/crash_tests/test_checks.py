"""A task's check can restart the learner's function, crash it at each step, and interleave another writer."""

import asyncio
import textwrap

import nats
import pytest

from natslab.course import crash_tests
from tests.kit.waiting import TIMEOUT

IMPORTS = (
    "import asyncio, collections, dataclasses, enum, functools, itertools, sqlite3, types, typing, nats\n"
)
#: Ways to remember in memory. Each `first` returns whether this process has not been called before.
MEMORIES = {
    "set": "seen = set()\ndef first(): return 1 not in seen and not seen.add(1)",
    "global": "n = 0\ndef first():\n global n\n n += 1\n return n == 1",
    "new global": "def first(): return globals().setdefault('x', new := object()) is new",
    "nested": "state = {'a': ([],)}\ndef first(): return not (state['a'][0] or state['a'][0].append(1))",
    "helper": "log = []\ndef add(): log.append(1)\ndef first(): return [add() for _ in 'a'] and log == [1]",
    "default": "def first(log=[], *, more=[]): return not (log or more or log.append(1) or more.append(1))",
    "attribute": "def first():\n first.n += 1\n return first.n == 1\nfirst.n = 0",
    "closure": "def g():\n n = 0\n def f():\n  nonlocal n\n  n += 1\n  return n == 1\n return f\nfirst = g()",
    "class": "class A:\n n = 0\n @classmethod\n def f(c):\n  c.n += 1\n  return A.n == 1\nfirst = A.f",
    "subclass": "class A:\n log = []\n def f(self): self.log.append(1)\nclass B(A):\n @property\n"
    " def p(self): return super().f() or self.log == [1]\ndef first(): return B().p",
    "instance": "@dataclasses.dataclass\nclass A:\n n: int = 0\n def f(self):\n  self.n += 1\n"
    "  return self.n == 1\nfirst = A().f",
    "generic": "class A(typing.Generic[typing.AnyStr]):\n a = []\n"
    "def first(): return not A.a.append(1) and A.a == [1]",
    "namespace": "s = types.SimpleNamespace(a=[])\ndef first(): return not (s.a or s.a.append(1))",
    "counter": "c = collections.Counter()\ndef first(): return not c.update('a') and c['a'] == 1",
    "count": "c = itertools.count(1)\ndef first(): return next(c) == 1",
    "cache": "@functools.cache\ndef get(): return []\ndef first(): return not (get() or get().append(1))",
    "partial": "first = functools.partial(lambda log: not (log or log.append(1)), [])",
    "database": "db = sqlite3.connect(':memory:')\ndb.execute('create table t (a unique)')\n"
    "def first(): return db.execute('insert or ignore into t values (1)').rowcount == 1",
}


def cell(source, **names):
    """Run source as a notebook does, and return its variables."""
    names["__name__"] = "__main__"
    exec(IMPORTS + textwrap.dedent(source), names)
    return names


@pytest.mark.parametrize("kind", MEMORIES)
def test_restart_empties_the_memory(kind):
    original = cell(MEMORIES[kind])["first"]
    first, second = crash_tests.restart(original), crash_tests.restart(original)
    assert [first(), first(), second(), crash_tests.restart(original)(), original()] == [
        True,
        False,
        *[True] * 3,
    ]


def test_restart_keeps_the_outside_world_and_one_memory_for_a_process(tmp_path):
    names = cell(
        """
        mails, drafts = [], []
        db = sqlite3.connect(path)
        db.execute("create table t (a)")
        class Refused(Exception): pass
        Colour = enum.Enum("Colour", "RED", module="__main__")
        def send_mail(): mails.append(1)
        def write():
            with db: db.execute("insert into t values (1)")
            drafts.append(send_mail())
        def read(): return len(drafts), db.execute("select sum(a) from t").fetchone()[0], Refused, Colour.RED
        """,
        path=tmp_path / "db",
    )
    for count in 1, 2:
        write, read = crash_tests.restart((names["write"], names["read"]), keep=[names["send_mail"]])
        write()
        assert read() == (1, count, names["Refused"], names["Colour"].RED)
    assert names["mails"] == [1, 1] and not names["drafts"]


def test_function_from_a_file_that_ipython_has_run_is_restarted_too():
    names = cell(MEMORIES["set"])
    del names["__name__"]  # as %run does
    assert [crash_tests.restart(names["first"])() for _ in range(2)] == [True, True]


def run_with_js(lab, test):
    async def main():
        async with await nats.connect(**lab.login) as nc:
            return await test(nc.jetstream())

    return asyncio.run(main())


SEND = "await js.publish('out', key.encode())"
SEND_WITH_ID = "await js.publish('out', key.encode(), headers={'Nats-Msg-Id': key})"
SEND_ASYNC = SEND_WITH_ID.replace("publish", "publish_async")


@pytest.mark.parametrize(
    ("body", "counts"),
    [
        (f"{SEND_WITH_ID}\nmark(key)", {1}),
        (f"if key not in seen:\n seen.add(key)\n {SEND}\nmark(key)", {1, 2}),
        (f"{SEND_ASYNC}\nawait js.publish_async_completed()\nmark(key)", {1}),
        (f"while js._nc.is_connected:\n try: {SEND_WITH_ID}; break\n except: pass\nmark(key)", {1}),
        (f"mark(key)\n{SEND_WITH_ID}", {0, 1}),
        (f"try: {SEND}\nfinally: mark(key)", {1, 2}),
        (f"try: {SEND}\nexcept BaseException: pass\nawait asyncio.to_thread(mark, key)", {1, 2}),
        (f"await asyncio.wait([asyncio.ensure_future({SEND[6:]})])\nmark(key)", {1, 2}),
    ],
    ids=["right", "in memory", "async", "bare except", "marks first", "finally", "catches all", "in a task"],
)  # fmt: skip
def test_crash_strikes_around_every_step(lab, body, counts):
    async def test(js):
        await js.add_stream(name="OUT", subjects=["out"])
        marked, stored, points = set(), set(), []

        def mark(key):
            crash_tests.step("marked it")
            marked.add(key)

        source = "seen = set()\nasync def forward(key):\n" + textwrap.indent(body, "    ")
        forward = cell(source, js=js, mark=mark)["forward"]
        for crash in crash_tests.crashes():
            await js.purge_stream("OUT")
            await crash(crash_tests.restart(forward)(key := str(crash.number)))
            if key not in marked:
                await asyncio.wait_for(crash_tests.restart(forward)(key), TIMEOUT)
            await js.publish("out", b"last")
            stored.add((await js.stream_info("OUT")).state.messages - 1)
            points.append((crash.struck, crash.point))
        return stored, points

    stored, points = run_with_js(lab, test)
    assert stored == counts
    assert [struck for struck, _ in points] == [True, True, True, False] and len(set(points)) == 4


def test_each_message_of_a_labs_own_client_is_one_step(lab):
    async def main():
        nc, points = await lab.connect("learner"), []

        async def send():
            await nc.publish("out")
            await nc.publish("$JS.ACK.JOBS.crew.1.1.1.1.0")

        for crash in crash_tests.crashes():
            await crash(send())
            points.append(crash.point)
        await nc.close()
        return points

    points = asyncio.run(main())
    assert len(points) == len(set(points)) == 5


def test_crash_rolls_back_an_open_transaction(tmp_path):
    source = """
        db = sqlite3.connect(path)
        db.execute("create table t (a)")
        async def write():
            db.execute("insert into t values (1)")
            step("committed")
            db.commit()
    """
    names = cell(source, path=tmp_path / "db", step=crash_tests.step)

    async def main():
        await next(crash_tests.crashes())(crash_tests.restart(names["write"])())
        await crash_tests.restart(names["write"])()

    asyncio.run(main())
    assert names["db"].execute("select count(*) from t").fetchone() == (1,)


# Not kv.keys(): nats-py finds none if the consumer's info overtakes its deliveries.
GET_THEN_PUT = """try: await kv.get(key); return False
except nats.js.errors.KeyNotFoundError: await kv.put(key, b""); return True"""
LOCKING = f"""
while True:
    try: await kv.create("lock", b""); break
    except nats.js.errors.KeyWrongLastSequenceError: await asyncio.sleep(0.05)
try:
{textwrap.indent(GET_THEN_PUT, "    ")}
finally: await kv.delete("lock")"""


@pytest.mark.parametrize(
    ("body", "winners"),
    [
        ("try: return bool(await kv.create(key, b''))\nexcept nats.js.errors.Error: return False", {1}),
        (GET_THEN_PUT, {1, 2}),
        ("async with lock:\n" + textwrap.indent(GET_THEN_PUT, "    "), {1, 2}),
        (LOCKING, {1}),
    ],
    ids=["create", "get then put", "lock in memory", "lock in the bucket"],
)
def test_other_writer_acts_before_every_step(lab, body, winners):
    async def test(js):
        kv = await js.create_key_value(bucket="SEATS")
        source = "lock = asyncio.Lock()\nasync def book(key):\n" + textwrap.indent(body, "    ")
        book, results = cell(source, kv=kv)["book"], []
        for interleave in crash_tests.interleavings():
            key = f"seat{interleave.number}"
            results.append(await interleave(crash_tests.restart(book)(key), crash_tests.restart(book)(key)))
        return results

    results = run_with_js(lab, test)
    assert {sum(result) for result in results} == winners
    assert (results[0], results[-1]) == ([False, True], [True, False])


@pytest.mark.parametrize("points", [crash_tests.crashes, crash_tests.interleavings])
def test_errors_and_hangs_reach_the_check(points):
    async def fail():
        raise KeyError

    async def run(coroutine):
        others = [asyncio.sleep(0)] if points is crash_tests.interleavings else []
        await next(points(timeout=0.1))(coroutine, *others)

    async def main():
        with pytest.raises(KeyError):
            await run(fail())
        with pytest.raises(TimeoutError):
            await run(asyncio.Event().wait())
        assert asyncio.all_tasks() == {asyncio.current_task()}

    asyncio.run(main())
