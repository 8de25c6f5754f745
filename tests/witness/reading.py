"""Collect what a user reads in the views, and check it with the patterns in `claims.txt`."""

import functools
import math
import re
from collections import Counter
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple

from natslab.drawing import scene as scenes
from natslab.errors import NatslabError
from tests.witness.facts import Facts, Range, Undecided

NUMBER_WORDS = "one two three four five six seven eight nine ten eleven twelve".split()
DIGITS = r"(?<![\w.#/-])\d+(?:\s\d{3}(?!\d))*(?![\w]|\.\d)"
NUMBER = rf"(?:at least |[≥≈] ?)?(?:{DIGITS}\+?|\b(?:{'|'.join(NUMBER_WORDS)})\b)"
SEQUENCES = rf"{DIGITS}(?:(?: to |, | and ){DIGITS})*"
#: Times, sizes and statistics, which the witness does not measure.
MEASUREMENT = re.compile(r" ?(?:[µm]?s|min|h|[KMG]iB|%|±)(?!\w)")
IGNORANCE = re.compile(r"unknown|not known|unobserved|not (?:been )?(?:seen|observed)|did not see|may be")
SYNONYMS = {
    "both messages": "all 2 messages",
    "its only message": "all 1 message",
    "both replicas": "all 2 replicas",
}
NAMES = ("stream", "consumer", "client", "server", "group", "subject")
SERVER_VIEWS = ("topology", "overview", "servers")
OTHER_VIEWS = ("deadletters", "requests", "journey", "sequence")


class Text(NamedTuple):
    view: str
    stream: str  # the view's filter
    key: str  # of a mark or row; or "summary", or "legend"
    words: str


class Pattern(NamedTuple):
    views: list
    key: str
    template: str
    claim: str


class Falsehood(NamedTuple):
    text: Text
    fact: str
    quote: str
    truth: str

    def __str__(self):
        text = self.text
        place = " ".join(filter(None, [text.view, text.stream, text.key]))
        return f"[{place}] “{self.quote}”: {self.fact} is {self.truth}, in: {text.words[:300]}"


@dataclass
class Verdict:
    falsehoods: list = field(default_factory=list)
    checked: Counter = field(default_factory=Counter)  # view -> numbers and claims
    unchecked: Counter = field(default_factory=Counter)  # (view, a number's surroundings) -> occurrences
    explained: Counter = field(default_factory=Counter)  # stream -> removals with a true cause in its row


@functools.cache
def load_patterns():
    patterns, views = [], []
    for line in Path(__file__).with_name("claims.txt").read_text(encoding="utf-8").splitlines():
        if line.startswith("["):
            views = line.strip("[]").split()
        elif line and not line.startswith("#"):
            key, template, claim = re.fullmatch(r"(?:@(\S+) +)?(.*?)(?: +=> (\S+))?", line).groups("")
            patterns.append(Pattern(views, key, template, claim))
    return patterns


# --- what a user reads


def read_view(lab, name, *filters):
    """Yield a view's summary, its table's rows, and the texts of its picture at both levels of detail."""
    player = lab.view(name, *filters).player  # unlike the view, it does not wait for the tape each time
    make_text = functools.partial(Text, name, filters[0] if filters else "")
    yield make_text("summary", " ".join(filter(None, player.describe())))
    table = player.table()
    for key, row in zip(table.keys, table.rows, strict=True):
        cells = (f"{column}: {cell}" for column, cell in zip(table.columns, row, strict=True) if cell != "")
        yield make_text(f"row:{key}", f"| {' | '.join(cells)} |")
    for detail in (True, False):
        scene = player.scene(detail=detail)
        yield make_text("summary", " ".join(join_runs(runs) for runs in (scene.sentence, scene.note)).strip())
        entries = (f"{entry.count} {entry.word}" for entry in scene.legend if entry.count is not None)
        yield make_text("legend", ", ".join(entries))
        for mark in scenes.walk(scene.marks):
            yield make_text(mark.key, mark.title)
            if isinstance(mark, scenes.Text):
                yield make_text(mark.key, join_runs(mark.runs))


def join_runs(runs):
    return "".join(text for text, _ in runs)


def read_why(lab, *words):
    try:
        answer = lab.run(" ".join(["natslab why", *words])).text()
    except NatslabError:
        return
    for remark in re.split(r"^- ", answer, flags=re.MULTILINE):
        remark = re.split(r"\n\s*(?:Remedy|Lesson|%nats|\d+ more remark)", remark)[0]
        yield Text("why", words[0] if words[1:] else "", "summary", re.sub(r"\s*\n\s*", " ", remark).strip())


def read_all(lab, records):
    """Return the distinct texts of the views that have something to show of the scenario."""
    views = [["flow"], ["routing"], ["queue"], *([name] for name in OTHER_VIEWS)]
    questions = [["--all"]]
    for name in dict.fromkeys([*records.streams, *(name for name, _ in records.former_streams)]):
        views += [["stream", name], ["acks", name]] + [["raft", name]] * (len(records.servers) > 2)
        if name.startswith("KV_"):
            views.append(["kv", name.removeprefix("KV_")])
        last = records.report.streams.get(name, {}).get("state", {}).get("last_seq", 0)
        questions += [[name, str(seq)] for seq in sorted({min(2, last), last} - {0})]
    if len(records.streams) > 1:
        views += [["stream"], ["mirrors"]]
    views += [["queue", queue] for queue in {queue for _, queue in records.subscriptions.values() if queue}]
    views += [[name] for name in SERVER_VIEWS if len(records.servers) > 1]
    for view in views:
        lab.view(*view)  # some views start a source
    lab.settle()
    texts = [text for view in views for text in read_view(lab, *view)]
    texts += [text for question in questions for text in read_why(lab, *question)]
    return [text for text in dict.fromkeys(texts) if text.words]


# --- checking it


def parse_number(text):
    """Return the values that a number allows; None for an estimate."""
    if "≈" in text:
        return None
    digits = re.sub(r"\D", "", text)
    value = int(digits) if digits else NUMBER_WORDS.index(text.split()[-1].lower()) + 1
    return Range(value, math.inf if re.search(r"least|≥|\+", text) else value)


def parse_sequences(text):
    seqs = set()
    for part in re.split(r", | and ", text):
        ends = [int(re.sub(r"\D", "", end)) for end in part.split(" to ")]
        seqs.update(range(ends[0], ends[-1] + 1))
    return seqs


class Checker:
    """Judges texts by one state of the records."""

    def __init__(self, records):
        self.records, self.cache, self.verdict = records, {}, Verdict()
        streams = [*records.former_streams, *records.streams.items()]
        self.owners = {consumer.name: name for name, stream in streams for consumer in stream.all_consumers}
        self.owners |= {consumer: name for name, consumer in records.report.consumers}
        subjects = {subject for _, subject in records.published}
        #: kind of name -> the name as views show it -> the name in the records
        self.names = {
            "stream": {label: name for name, _ in streams for label in (name, name.removeprefix("KV_"))},
            "consumer": {name: name for name in self.owners},
            "client": {name: name for name in records.clients},
            "server": {name: name for name in records.servers},
            "group": {queue: queue for _, queue in records.subscriptions.values() if queue},
            "subject": {label: name for name in subjects for label in (name, name.removeprefix("$KV.CFG."))},
        }
        self.compile = functools.cache(self.compile)

    def compile(self, template):
        """Return a template's regular expression, and the placeholder of each of its groups."""
        placeholders = []

        def expand(match):
            placeholders.append(name := match[1])
            body = r"(?<![\w.])[\w$-]+(?:\.[\w-]+)*(?![\w…]|\.[\w*>])" if name in NAMES else NUMBER
            return f"(?P<p{len(placeholders) - 1}>{SEQUENCES if name == 'seqs' else body})"

        return re.compile(re.sub(r"\{([^}]+)\}", expand, template), re.IGNORECASE), placeholders

    def find_context(self, text):
        """Return the facts about the stream, consumer, message and so on that a text's key and view name."""
        facts = Facts(self.records, self.cache, admits_ignorance=bool(IGNORANCE.search(text.words)))
        streams = set(self.names["stream"].values())
        facts.stream = self.names["stream"].get(text.stream) or (streams.pop() if len(streams) == 1 else "")
        facts.group = self.names["group"].get(text.stream, "")
        tokens = re.split(r"[/@>:|]", text.key)
        for before, token in zip(["", *tokens], tokens, strict=False):
            for kind in NAMES:
                if token in self.names[kind]:
                    setattr(facts, kind, self.names[kind][token])
            if token.isdigit() and (before in self.names["stream"] or before in self.owners):
                facts.seqs = facts.seqs or {int(token)}
        facts.stream = self.owners.get(facts.consumer, facts.stream)
        names = [name for name, stream in self.owners.items() if stream == facts.stream]
        if text.view == "acks" and not facts.consumer and len(names) == 1:
            facts.consumer = names[0]
        return facts

    def check(self, text):
        words = functools.reduce(lambda words, pair: words.replace(*pair), SYNONYMS.items(), text.words)
        context, claimed, judged = self.find_context(text), set(), set()
        for pattern in load_patterns():
            if text.view in pattern.views and re.match(pattern.key, text.key):
                regex, placeholders = self.compile(pattern.template)
                for match in regex.finditer(words):
                    self.check_match(text, context, pattern, match, placeholders, claimed, judged)
        for number in re.finditer(DIGITS, words):
            if number.end() not in judged and not MEASUREMENT.match(words, number.end()):
                self.verdict.unchecked[text.view, self.describe_place(text, words, number)] += 1

    def check_match(self, text, context, pattern, match, placeholders, claimed, judged):
        """Judge a pattern's numbers and claim. `claimed` has the ends of the numbers of earlier patterns."""
        facts, numbers, seq_ends = replace(context), [], []
        for index, name in enumerate(placeholders):
            if (value := match[f"p{index}"]) is None:
                continue
            start, end = match.span(f"p{index}")
            if name in NAMES:
                if value not in self.names[name]:
                    return
                setattr(facts, name, self.names[name][value])
                facts.stream = self.owners[value] if name == "consumer" else facts.stream
            elif name == "seqs":
                facts.seqs = parse_sequences(value)
                seq_ends += [start + number.end() for number in re.finditer(DIGITS, value)]
            else:
                numbers.append((name, value, end - value.endswith("+")))
        for name, value, end in numbers:
            if end not in claimed and name != "#" and self.judge(text, facts, name, match[0], value):
                judged.add(end)
            claimed.add(end)
        if pattern.claim and self.judge(text, facts, pattern.claim, match[0]):
            judged.update(seq_ends)
        claimed.update(seq_ends)

    def judge(self, text, facts, name, quote, number=None):
        """Compare a number or claim with its fact. Return whether the witness could judge it."""
        method, _, argument = name.removesuffix("?").partition(":")
        try:
            truth = getattr(facts, method)(*filter(None, [argument]))
        except Undecided:
            return False
        if truth is None or (number and not (stated := parse_number(number))):
            return False
        is_true = truth
        if number:
            truth = truth if isinstance(truth, Range) else Range(truth, truth)
            truth = Range(0, truth.high) if name.endswith("?") else truth
            is_true = stated.low <= truth.high and truth.low <= stated.high
            if is_true and method == "removed_by" and text.stream and text.key.startswith("row:stream/"):
                self.verdict.explained[facts.stream] += stated.low
        self.verdict.checked[text.view] += 1
        if not is_true:
            self.verdict.falsehoods.append(Falsehood(text, name, quote, str(truth).lower()))
        return True

    def describe_place(self, text, words, number):
        """Return the words around a number, without what differs between scenarios."""
        before, after = words[: number.start()].split()[-2:], words[number.end() :].split()[:2]
        place = " ".join([*before, "#", *after]) if before or after else f"# at {text.key}"
        for kind in NAMES:
            place = re.sub(
                r"[\w.]*\w", lambda m, kind=kind: kind.upper() if m[0] in self.names[kind] else m[0], place
            )
        return re.sub(r"\d+", "N", place)


def check_texts(texts, records):
    checker = Checker(records)
    for text in texts:
        checker.check(text)
    return checker.verdict
