"""Atomic writes and bounded readers."""

from __future__ import annotations

import gzip
import json
import os
import random
from pathlib import Path
from typing import Any

import pytest
import yaml

from natslab._util import files
from natslab._util.files import MAX_DEPTH, LimitError, load_json, load_yaml
from tests.kit.disk import full_disk, snapshot
from tests.kit.systems import posix_only, root_only


def test_interrupted_write_keeps_the_old_file(tmp_path: Path) -> None:
    path = tmp_path / "a"
    files.write_atomic(path, "old", 0o600)
    with pytest.raises(KeyboardInterrupt), files.rewriting(path) as out:  # noqa: PT012
        out.write(b"new")
        raise KeyboardInterrupt
    assert path.read_text() == "old"
    assert list(tmp_path.iterdir()) == [path]


@posix_only
def test_write_keeps_links_and_permissions(tmp_path: Path) -> None:
    path, link = tmp_path / ("😀" * 60), tmp_path / "link"
    files.write_atomic(path, "old", 0o600)
    link.symlink_to(path)
    files.write_atomic(link, "é")
    assert link.is_symlink()
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == ("é".encode(), 0o600)


def test_write_error_names_the_target(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError) as raised:
        files.write_atomic(tmp_path / "missing" / "a", "")
    assert raised.value.filename == str(tmp_path / "missing" / "a")


def test_read_stops_at_the_size_limit(tmp_path: Path) -> None:
    (tmp_path / "a").write_bytes(b"12345")
    assert files.read_bytes(tmp_path / "a", 5) == b"12345"
    for path in filter(Path.exists, (tmp_path / "a", Path("/dev/zero"))):
        with pytest.raises(LimitError):
            files.read_bytes(path, 4)


@pytest.mark.parametrize("load", [load_json, load_yaml])
@pytest.mark.parametrize(("opening", "closing"), [("[", "]"), ('{"a": ', "}")])
def test_nesting_limit_is_exact(load: Any, opening: str, closing: str) -> None:
    assert load(opening * MAX_DEPTH + "1" + closing * MAX_DEPTH)
    for depth in (MAX_DEPTH + 1, 100_000):
        with pytest.raises(LimitError):
            load(opening * depth + "1" + closing * depth)


def chain(first: str, link: str, length: int) -> str:
    """Return YAML in which each anchor refers to the previous one, written as `*` in `link`."""
    return f"a0: &a0 {first}\n" + "".join(
        f"a{n + 1}: &a{n + 1} {link.replace('*', f'*a{n}')}\n" for n in range(length)
    )


@pytest.mark.parametrize(
    "text",
    [
        chain("[]", "[*, *]", 18),
        chain("{k: v}", "{<<: [*, *]}", 40),
        chain("x" * 100_000, "[*, *]", 5),
        chain("[x]", "[*]", MAX_DEPTH),
        "a: &a [*a]",
        "a: 1" + ":1" * 100_000,
        "#" * (files.MAX_YAML_SIZE + 1),
    ],
    ids=["doubling", "merges", "long text", "deep", "cycle", "base 60", "size"],
)
def test_yaml_expansion_is_refused(text: str) -> None:
    with pytest.raises(LimitError):
        load_yaml(text)


@pytest.mark.parametrize("text", ["!!bool maybe", "!!timestamp x", "!!int ''", "2024-13-45"])
def test_bad_yaml_value_is_a_value_error(text: str) -> None:
    with pytest.raises(ValueError, match=r"."):
        load_yaml(text)


def test_documents_within_the_limits_load_unchanged() -> None:
    rng = random.Random(1)
    for _ in range(50):
        values: list[Any] = [1, "[{", None, 2.5]
        for _ in range(8):  # shared children become aliases
            children = rng.choices(values, k=rng.randrange(3))
            values.append(rng.choice([children, {f"k{n}": child for n, child in enumerate(children)}]))
        assert load_yaml(yaml.safe_dump(values)) == load_json(json.dumps(values)) == values


@pytest.mark.parametrize("hard_links", [True, False])
@pytest.mark.parametrize("fatal_call", range(3))
def test_interrupt_between_renames_restores_all_files(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, fatal_call: int, hard_links: bool
) -> None:
    for name in ("changed", "removed", "last"):
        (tmp_path / name).write_text(name)
    before, calls, replace = snapshot(tmp_path), iter(range(99)), os.replace

    def interrupted(source: Path, target: Path) -> None:
        if next(calls) == fatal_call:
            raise KeyboardInterrupt
        replace(source, target)

    def no_link(*args: object, **options: object) -> None:
        raise PermissionError

    def write() -> None:
        with files.writing_together() as batch:
            batch.write(tmp_path / "changed", "1")
            batch.remove(tmp_path / "removed")
            batch.write(tmp_path / "new", "2")
            batch.write(tmp_path / "last", "3")

    monkeypatch.setattr(os, "replace", interrupted)
    if not hard_links:
        monkeypatch.setattr(os, "link", no_link)
    with pytest.raises(KeyboardInterrupt):
        write()
    assert snapshot(tmp_path) == before
    write()
    assert {p.name: p.read_text() for p in tmp_path.iterdir()} == {"changed": "1", "new": "2", "last": "3"}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_append_after_a_torn_line_writes_utf8(tmp_path: Path, encoding: str) -> None:
    path = tmp_path / "log"
    path.write_bytes("öne\ncafé".encode(encoding)[:-1])
    files.append_line(path, "twö", "header")
    first, torn, last = path.read_bytes().removeprefix(b"\xef\xbb\xbf").splitlines()
    assert (first.decode(), torn[:3], last.decode()) == ("öne", b"caf", "twö")
    assert list(tmp_path.iterdir()) == [path]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_text_with_a_byte_order_mark_is_decoded(encoding: str) -> None:
    assert files.decode_text("\ufeffa\r\nthé 🍵".encode(encoding)) == "a\r\nthé 🍵"


@pytest.mark.parametrize(
    ("content", "line"),
    [
        ("a\r\nb\r\nthé".encode("cp1252"), 3),
        ("a\nb".encode("utf-16")[:-1], 2),
        *(("a\nb".encode(encoding), 1) for encoding in ("utf-16-le", "utf-16-be")),
        *(("\ufeffa\nb".encode(encoding), 1) for encoding in ("utf-32-le", "utf-32-be")),
    ],
)
def test_other_encodings_are_refused_with_the_line(content: bytes, line: int) -> None:
    with pytest.raises(files.EncodingError, match=f"line {line} .*UTF-8"):
        files.decode_text(content)


@posix_only
def test_append_on_a_full_disk_is_rolled_back(tmp_path: Path) -> None:
    path = tmp_path / "log"
    files.append_line(path, "one", "header")
    with pytest.raises(OSError, match="too large"), full_disk(20):
        files.append_line(path, "x" * 50)
    assert path.read_text() == "header\none\n"


def test_gunzip_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "MAX_GUNZIP_SIZE", 100)
    assert files.gunzip(gzip.compress(bytes(100))) == bytes(100)
    with pytest.raises(LimitError):
        files.gunzip(gzip.compress(bytes(60)) * 2)
    with pytest.raises(ValueError, match="damaged"):
        files.gunzip(gzip.compress(bytes(100))[:-9])


@posix_only
def test_an_endless_device_is_refused_early() -> None:
    with pytest.raises(LimitError, match="than 1 MB"):
        files.read_bytes(Path("/dev/zero"))


@root_only
def test_a_file_that_root_rewrites_keeps_its_owner(tmp_path: Path) -> None:
    path = tmp_path / "lesson"
    path.write_text("old")
    os.chown(path, 1234, 2345)
    files.write_atomic(path, "new")
    assert (path.stat().st_uid, path.stat().st_gid) == (1234, 2345)
