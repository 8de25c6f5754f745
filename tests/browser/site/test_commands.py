"""Every command and every kind of mark works in the built site, which lacks parts of natslab."""

import contextlib
import re

import pytest
from playwright.sync_api import expect

from natslab import CommandError
from natslab.commands.catalogue import load_all
from natslab.commands.common.registry import NATS, NATSLAB
from natslab.course.playground.command_rules import parse_typed
from natslab.course.playground.sandbox import EXAMPLES
from tests.browser.site.live import ORDER, SLOW

pytestmark = [pytest.mark.browser, pytest.mark.gate, pytest.mark.timeout(900)]

CRASH = re.compile(r"not installed|failed with \w+|Traceback")
#: What the commands' examples refer to.
SETUP = (
    "nats stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults",
    "nats stream add HITS --subjects hits --allow-counter --defaults",
    "nats consumer add ORDERS billing --pull --ack explicit --wait 10s --max-deliver 4 --defaults",
    "nats pub orders.eu.new tea --count 20 -J",
    "nats kv add CONFIG --history 5",
    "nats kv put CONFIG user.sue red",
    "nats object add FILES",
)
#: Commands that take away what others need. They come last, in this order.
DESTRUCTIVE = re.compile(
    r"step-down|balance|seal|evacuate|peer-remove|rescue|purge| rm|cut|hold|freeze|ldm|term|kill"
)


def list_allowed():
    """Return the example of each command that the sandbox allows, by the command's words."""
    load_all()
    examples = {}
    for root in (NATS, NATSLAB):
        for path, verb in root.walk():
            line = verb.example.partition("\n")[0].lstrip("%")
            with contextlib.suppress(CommandError):
                parse_typed(line)
                examples[" ".join((root.name, *path))] = line
    order = DESTRUCTIVE.pattern.split("|")

    def rank(words):
        return order.index(match[0]) if (match := DESTRUCTIVE.search(words)) else -1

    return {words: examples[words] for words in sorted(examples, key=rank)}


#: Types lines into the command line, and stops each command that has not ended after `patience` milliseconds.
TYPE_ALL = """async (root, [lines, patience]) => {
  const [field, strip] = ['.pg-footer input', '.pg-strip'].map(css => root.querySelector(css));
  const until = async condition => { while (!condition()) await new Promise(done => setTimeout(done, 10)); };
  const hasEnded = () => strip.dataset.state !== 'running';
  const results = [];
  for (const line of lines) {
    field.value = line;
    field.dispatchEvent(new Event('input', { bubbles: true }));
    field.dispatchEvent(new KeyboardEvent('keydown', { key: 'Enter', bubbles: true }));
    await until(() => strip.querySelector('code').textContent === line);
    const end = performance.now() + patience;
    await until(() => hasEnded() || performance.now() > end);
    results.push([strip.dataset.state, strip.textContent + root.querySelector('.pg-results').textContent]);
    if (!hasEnded()) {
      [...strip.querySelectorAll('button')].find(button => button.textContent === 'Stop').click();
      await until(hasEnded);
    }
  }
  return results;
}"""


def type_all(visitor, lines, patience=500):
    """Return the state and the text of each line's result."""
    return dict(zip(lines, visitor.root.evaluate(TYPE_ALL, [list(lines), patience]), strict=True))


def list_crashes(results):
    return [text for _, text in results.values() if CRASH.search(text)]


def test_every_allowed_command_runs(visitor):
    visitor.open("servers=3&run=natslab+status&v=1")
    assert {state for state, _ in type_all(visitor, SETUP, SLOW).values()} == {"done"}
    lines = [*list_allowed().values(), "natslab why", "natslab why --json", "natslab --help", "nats --help"]
    lines.insert(0, "nats schema info io.nats.jetstream.api.v1.stream_configuration")
    results = type_all(visitor, lines)
    assert not list_crashes(results)
    assert sum(state != "failed" for state, _ in results.values()) > len(lines) / 2
    assert "failed" not in {results[line][0] for line in (lines[0], *lines[-4:])}


def test_a_typo_in_any_word_of_a_command_is_refused_without_a_crash(visitor):
    paths = [words.split() for words in list_allowed()]
    prefixes = {(*path[:end],) for path in paths for end in range(1, len(path) + 1)}
    typos = sorted(" ".join(words) + words[-1][-1] for words in prefixes)
    results = type_all(
        visitor.open("level=sandbox"), [*typos, "hello", "nats kill n1", "natslab class"], SLOW
    )
    assert not list_crashes(results)
    assert [line for line, (state, _) in results.items() if state != "failed"] == []
    assert "stream?" in results["nats streamm"][1] and "natslab kill" in results["nats kill n1"][1]
    field = visitor.root.get_by_role("combobox", name="Command line")
    field.fill("natslab k")
    field.press("Tab")
    expect(field).to_have_value("natslab kill ", timeout=SLOW)


#: Clicks one mark of each kind, also in the views that they open, and returns what the page then shows.
CLICK_ALL = """async root => {
  const pause = ms => new Promise(done => setTimeout(done, ms));
  const until = async condition => { while (!condition()) await pause(20); };
  const find = css => root.querySelector(`${css}:not([hidden])`);
  const kindOf = mark => mark.dataset.key.split('/')[0] + ' ' + mark.getAttribute('class');
  const shown = {};
  const clickMarks = async part => {
    for (;;) {
      await until(() => root.querySelector('.nl-world [data-key]'));
      const marks = [...root.querySelectorAll('.nl-world [role=button][data-key], .nl-flights [data-key]')];
      const mark = marks.find(each => !(part + kindOf(each) in shown));
      if (!mark) return;
      const kind = part + kindOf(mark), { x, y, width, height } = mark.getBoundingClientRect();
      const centre = { clientX: x + width / 2, clientY: y + height / 2 };
      mark.dispatchEvent(new MouseEvent('click', { bubbles: true, ...centre }));
      await pause(150);
      find('.nl-why')?.click();
      await until(() => !find('.nl-output > pre')?.textContent.startsWith('runs') || !find('.nl-output'));
      const popovers = ['.nl-output', '.nl-card', '.nl-menu', '.pg-strip'];
      shown[kind] = popovers.map(css => find(css)?.innerText ?? '').join(' ');
      if (!part && find('.pg-back')) {
        await clickMarks(kind + ' > ');
        find('.pg-back').click();
        await until(() => !find('.pg-back'));
      }
    }
  };
  await clickMarks('');
  return shown;
}"""


def test_every_kind_of_mark_answers_a_click(visitor):
    lines = [line for example in EXAMPLES for line in example.commands]
    type_all(visitor.open("servers=3&run=natslab+status&v=1"), dict.fromkeys(lines), 1000)
    shown = visitor.root.evaluate(CLICK_ALL)
    for level in (1, 3):
        # A new page would have to start Python again.
        visitor.root.locator(".pg-levels button").nth(level - 1).click()
        if level == 1:
            visitor.button("Discard and go on").click()
        expect(visitor.root).to_have_attribute("data-level", str(level), timeout=SLOW)
        visitor.page.locator(ORDER).first.wait_for(state="attached", timeout=SLOW)
        shown |= visitor.root.evaluate(CLICK_ALL)
    assert not [text for text in shown.values() if CRASH.search(text)]
    assert any("%natslab why ORDERS" in text for text in shown.values())
    assert any(" > " in kind for kind in shown) and any("Lesson" in text for text in shown.values())


def test_a_change_of_level_asks_before_it_discards_a_sandbox(visitor):
    visitor.open("level=sandbox").type("nats stream add KEPT --subjects kept --defaults")
    levels = visitor.root.locator(".pg-levels button")
    levels.first.click()
    visitor.button("Stay").click()
    visitor.type("nats stream info KEPT")
    expect(visitor.root.locator(".pg-strip")).to_have_attribute("data-state", "done")
    with visitor.page.expect_event("dialog") as asked:
        visitor.page.evaluate("setTimeout(() => location.reload())")
    asked.value.dismiss()
    levels.first.click()
    visitor.button("Discard and go on").click()
    expect(visitor.root).to_have_attribute("data-level", "1", timeout=SLOW)
    levels.nth(4).click()
    expect(visitor.root).to_have_attribute("data-level", "5", timeout=SLOW)
