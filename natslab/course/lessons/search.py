"""Ranked full-text search over the sections of the lessons, with SQLite's FTS5.

FTS5 stems the words and scores each term with BM25. search.toml has the synonyms, stop words and weights.
The web site has no Python, so website/static/ranking.js repeats the ranking on the data of `Index.export`;
tests/test_site.py checks that both give the same results.
"""

from __future__ import annotations

import contextlib
import functools
import re
import sqlite3
import threading
import tomllib
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any

from natslab.course.lessons import lessons, notebook_file, outline
from natslab.course.lessons.passages import Passage, plain_text, read_passages
from natslab.errors import CommandError
from natslab.explain.catalogue import find_code

SETTINGS = tomllib.loads(Path(__file__).with_name("search.toml").read_text(encoding="utf-8"))
_WEIGHTS, _LIMITS = SETTINGS["weights"], SETTINGS["limits"]
_COLUMNS: dict[str, float] = SETTINGS["columns"]
_STOP_WORDS = frozenset(SETTINGS["stop_words"].split())
_WHOLE_WORDS = frozenset(SETTINGS["whole_words"].split())

_WORD = re.compile(r"[^\W_]+")
_CAMEL_CASE = re.compile(r"(?<=[a-z])(?=[A-Z])")
_ERROR_CODE = re.compile(r"\b10\d{3}\b")

Term = tuple[str, ...]  # the stems of a word, or of adjacent words


@dataclass(frozen=True)
class Hit:
    """A lesson that matches a question, with its best section."""

    lesson: str  # two digits
    section: str  # the heading as plain text; the lesson's title for its introduction
    title: str  # of the lesson
    file: str  # the lesson's file name
    cell: str  # the id of the cell with the section's heading
    excerpt: str  # plain text
    highlights: list[tuple[int, int]]  # the start and end of each matching word in the excerpt
    score: float  # higher is better; comparable only within one search


@dataclass(frozen=True)
class _Document:
    """One row of the index: a section, with its lines of text for each column."""

    file: str
    title: str
    section: str
    cell: str
    weight: float
    lines: dict[str, list[str]]


def search(
    question: str, folder: Path | None = None, limit: int = 10, problems: list[str] | None = None
) -> list[Hit]:
    """Return the lessons that best match a question, keywords or an error message; [] if none does.

    With `folder`, it searches that folder's lessons, including those that a teacher added; otherwise all of
    natslab's. No character has a special meaning. The first call builds an index in memory, which is kept
    until a lesson changes. Damaged files are skipped and described in `problems`. Raises CommandError.
    """
    problems = [] if problems is None else problems
    paths = lessons.catalogue(folder)
    versions = []
    for name in paths if folder is None else lessons.lesson_names(folder, problems):
        with contextlib.suppress(KeyError, OSError):  # removed meanwhile
            status = paths[name].stat()
            versions.append((paths[name].absolute(), status.st_mtime_ns, status.st_size))
    index, damaged = _load_index(tuple(versions))
    problems += [f"{name} is damaged, so it was not searched." for name in damaged]
    return index.search(question, limit)


@functools.lru_cache(maxsize=2)
def _load_index(versions: tuple[tuple[Path, int, int], ...]) -> tuple[Index, list[str]]:
    """Return the index of these (path, time of change, size), and the names of the damaged files."""
    passages, damaged = {}, []
    for path, changed, size in versions:
        try:
            passages[path.name] = _load_lesson(path, changed, size)
        except (OSError, ValueError, CommandError):
            damaged.append(path.name)
    return Index(passages), damaged


@functools.lru_cache(maxsize=256)
def _load_lesson(path: Path, changed: int, size: int) -> list[Passage]:
    """Return the passages of a file; the other arguments only key the cache. Raises if it is damaged."""
    return read_lesson(path.name, notebook_file.read(path))


def read_lesson(name: str, notebook: dict[str, Any]) -> list[Passage]:
    """Return the passages of the lesson with the file name `name`. Raises CommandError for a bad mark."""
    return read_passages(notebook, outline.title_of(name, {"cells": []}))


class Index:
    """An FTS5 index in memory over the passages of lessons, given by file name. Threads may share it.

    Raises CommandError if Python's SQLite lacks FTS5.
    """

    def __init__(self, passages: Mapping[str, list[Passage]]) -> None:
        self._documents = [row for name, parts in passages.items() for row in _make_documents(name, parts)]
        self._lock = threading.Lock()
        self._db = sqlite3.connect(":memory:", check_same_thread=False)
        try:
            self._db.executescript(
                f"CREATE VIRTUAL TABLE sections USING fts5({','.join(_COLUMNS)}, content='', tokenize=ascii);"
                "CREATE VIRTUAL TABLE words USING fts5(word, tokenize='porter ascii');"
                "CREATE VIRTUAL TABLE stems USING fts5vocab(words, instance);"
            )
        except sqlite3.OperationalError as e:
            raise CommandError(
                f"The search needs SQLite's FTS5 extension, which this Python lacks ({e}).",
                "Use a Python from python.org, conda-forge or uv.",
            ) from None
        rows = [[_words(" ".join(doc.lines[name])) for name in _COLUMNS] for doc in self._documents]
        self._stems = self._stem({word for row in rows for words in row for word in words})
        self._db.executemany(
            f"INSERT INTO sections(rowid, {', '.join(_COLUMNS)}) VALUES (?{', ?' * len(_COLUMNS)})",
            (
                [number, *(" ".join(map(self._stems.__getitem__, words)) for words in row)]
                for number, row in enumerate(rows)
            ),
        )
        self._db.commit()
        self._synonyms: dict[Term, list[Term]] = {}
        for group in SETTINGS["synonyms"]:
            typed, arrow, found = group.rpartition("->")
            targets = [self._to_term(text) for text in found.split(",")]
            for term in [self._to_term(text) for text in typed.split(",")] if arrow else targets:
                self._synonyms.setdefault(term, []).extend(other for other in targets if other != term)

    def __del__(self) -> None:
        """Close the database."""
        self._db.close()

    def search(self, question: str, limit: int = 10) -> list[Hit]:
        """Return up to `limit` lessons that match the question, the best first."""
        with self._lock:
            concepts = [
                {term: {row: weight * score for row, score in self._score(term)} for term, weight in terms}
                for terms in self._parse(question)
            ]
        totals: dict[int, float] = {}
        matched: Counter[int] = Counter()
        for concept in concepts:  # each counts once, by its best alternative
            for row in {row for scores in concept.values() for row in scores}:
                best = max(scores.get(row, 0) for scores in concept.values())
                totals[row] = totals.get(row, 0) + self._documents[row].weight * best
                matched[row] += 1
        for row, count in matched.items():
            totals[row] *= (count / len(concepts)) ** _WEIGHTS["coverage"]
        rows_by_file: dict[str, list[int]] = {}
        for row in sorted(totals, key=lambda row: (-totals[row], row)):
            rows_by_file.setdefault(self._documents[row].file, []).append(row)
        ranked = [
            (sum(w * totals[row] for w, row in zip(_WEIGHTS["best_sections"], rows, strict=False)), rows[0])
            for rows in rows_by_file.values()
        ]
        ranked.sort(key=lambda entry: -entry[0])
        return [self._make_hit(row, total, concepts) for total, row in ranked[: max(limit, 0)]]

    def export(self) -> dict[str, Any]:
        """Return the settings, sections, stems and synonyms as JSON data, for a search without Python."""
        return {
            "settings": SETTINGS,
            "documents": [dict(vars(document)) for document in self._documents],
            "stems": sorted(self._stems.items()),
            "synonyms": [
                [" ".join(term), [" ".join(other) for other in others]]
                for term, others in self._synonyms.items()
            ],
        }

    def _stem(self, words: Iterable[str]) -> dict[str, str]:
        """Return the stem of each word. FTS5 offers its stemmer only through a table."""
        stems = {word: word for word in words}
        distinct = [word for word in stems if word.isascii()]  # the stemmer would cut a character's bytes
        self._db.execute("INSERT INTO words VALUES (?)", [" ".join(distinct)])
        stems |= {distinct[at]: stem for stem, at in self._db.execute("SELECT term, offset FROM stems")}
        self._db.rollback()
        return stems

    def _to_term(self, text: str) -> Term:
        """Return the stems of a text's words, without stop words."""
        words = _words(text)
        unknown = [word for word in words if word not in self._stems]
        stems = self._stem(unknown) if unknown else {}
        return tuple(self._stems.get(word) or stems[word] for word in words)

    def _parse(self, question: str) -> Iterator[list[tuple[Term, float]]]:
        """Yield the weighted alternatives for each word, pair of words and known phrase of a question."""
        question = question[: _LIMITS["question_length"]]
        for pattern, replacement in SETTINGS["replacements"]:
            question = re.sub(pattern, replacement, question)
        stems = self._to_term(question)[: _LIMITS["question_words"]]
        concepts: dict[Term, list[tuple[Term, float]]] = {(stem,): [((stem,), 1)] for stem in stems}
        concepts |= {pair: [(pair, _WEIGHTS["adjacent_words"])] for pair in pairwise(stems)}
        for start in range(len(stems)):
            for end in range(start + 1, len(stems) + 1):
                for synonym in self._synonyms.get(stems[start:end], []):
                    concepts.setdefault(stems[start:end], []).append((synonym, _WEIGHTS["synonym"]))
        if stems and not self._score(stems[-1:]):  # the last word may not be complete yet
            prefix = _words(question)[len(stems) - 1]
            words = sorted(
                (word for word in self._stems if word.startswith(prefix)), key=lambda w: (len(w), w)
            )
            completions = list(dict.fromkeys(self._stems[word] for word in words))[: _LIMITS["completions"]]
            concepts[stems[-1:]] += [((stem,), _WEIGHTS["completion"]) for stem in completions]
        yield from concepts.values()

    def _score(self, term: Term) -> list[tuple[int, float]]:
        """Return the row and BM25 score of each section that has the term."""
        weights = ", ".join(map(str, _COLUMNS.values()))
        query = f"SELECT rowid, -bm25(sections, {weights}) FROM sections WHERE sections MATCH ?"
        return self._db.execute(query, [f'"{" ".join(term)}"']).fetchall()

    def _make_hit(self, row: int, score: float, concepts: list[dict[Term, dict[int, float]]]) -> Hit:
        """Return the hit for a section. Its excerpt begins with the line that has the best of the terms."""
        document = self._documents[row]
        matches = [
            {f" {' '.join(term)} ": scores[row] for term, scores in concept.items() if row in scores}
            for concept in concepts
        ]
        best, excerpt = -1.0, ""
        for column, weight in SETTINGS["excerpts"].items():
            lines = document.lines[column]
            for number, line in enumerate(lines):
                stems = f" {' '.join(self._stems[word] for word in _words(line))} "
                value = 0.0
                for terms in matches:
                    value += weight * max((terms[term] for term in terms if term in stems), default=0)
                if value > best + 1e-9:
                    best, excerpt = value, " ".join(lines[number : number + 2]) if column == "prose" else line
        wanted = {stem for terms in matches for term in terms for stem in term.split()}
        excerpt = _shorten(excerpt, next(self._find(excerpt, wanted), (0, 0))[0])
        return Hit(
            lesson=document.file[:2],
            section=document.section,
            title=document.title,
            file=document.file,
            cell=document.cell,
            excerpt=excerpt,
            highlights=list(self._find(excerpt, wanted)),
            score=round(score, 3),
        )

    def _find(self, text: str, stems: set[str]) -> Iterator[tuple[int, int]]:
        """Yield the start and end of each word in `text` that has one of the stems."""
        for match in _WORD.finditer(text):
            if any(self._stems.get(word) in stems for word in _split_word(match[0])):
                yield match.span()


def split_excerpt(hit: Hit) -> list[str]:
    """Return a hit's excerpt in pieces, of which every second one is a matching word."""
    bounds = [0, *(bound for span in hit.highlights for bound in span), len(hit.excerpt)]
    return [hit.excerpt[start:end] for start, end in pairwise(bounds)]


def _make_documents(name: str, passages: list[Passage]) -> Iterator[_Document]:
    """Yield the rows of the lesson with the file name `name`."""
    title = plain_text(passages[0].title)
    for passage in passages:
        section, weight = (
            plain_text(passage.title),
            _WEIGHTS["introduction"] if passage is passages[0] else 1.0,
        )
        for pattern, factor in SETTINGS["sections"].items():
            weight *= factor if re.search(pattern, f"{name}#{section}") else 1
        # natslab rewords the server's errors, but users search for the original.
        codes = dict.fromkeys(_ERROR_CODE.findall(" ".join([*passage.errors, *passage.prose])))
        entries = filter(None, (find_code(int(code)) for code in codes))
        originals = [f"{text} ({e.code})" for e in entries for text in (*e.texts, *e.common_texts)[:1]]
        lines = {
            "lesson": [title],
            "headings": [heading for heading in passage.headings if heading != title],
            "prose": passage.prose,
            "errors": [*passage.errors, *originals],
            "code": passage.code,
        }
        yield _Document(name, title, section, passage.cell, weight, lines)


def _words(text: str) -> list[str]:
    """Return the words of a text in lower case, without stop words."""
    return [word for written in _WORD.findall(text) for word in _split_word(written)]


@functools.lru_cache(maxsize=20_000)
def _split_word(written: str) -> tuple[str, ...]:
    """Return the parts of a word such as "MaxAckPending" in lower case, without stop words."""
    parts = [written] if written.lower() in _WHOLE_WORDS else _CAMEL_CASE.split(written)
    words = (part.lower() for part in parts if len(part) <= _LIMITS["word_length"])
    return tuple(word for word in words if word not in _STOP_WORDS)


def _shorten(text: str, position: int) -> str:
    """Return whole words of `text` that fit an excerpt and include `position`, with ellipses for the rest."""
    length = _LIMITS["excerpt_length"]
    if len(text) > length and position > length // 2:
        text = "…" + text[text.rfind(" ", 0, position - length // 4) + 1 :]
    return text if len(text) <= length else text[:length].rsplit(" ", 1)[0] + "…"
