"""The CLI's body templates."""

from __future__ import annotations

import re
import time

import pytest

from natslab.commands.common.body_templates import Template
from natslab.errors import CommandError


@pytest.mark.parametrize("sign", ["{{Count}}", "{{.Count}}", "{{ Count }}", "{{ .Count }}", "{{Cnt}}"])
def test_count_with_and_without_the_dot(sign: str) -> None:
    assert Template(f"n {sign}!").render(7) == "n 7!"


def test_time_placeholders() -> None:
    before = int(time.time())
    assert before <= int(Template("{{Unix}}").render(1)) <= before + 5
    assert before * 10**9 <= int(Template("{{UnixNano}}").render(1))
    assert re.fullmatch(r"\d{1,2}:\d\d[AP]M", Template("{{Time}}").render(1))
    assert re.fullmatch(
        r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(Z|[+-]\d\d:\d\d)", Template("{{TimeStamp}}").render(1)
    )


def test_ids_differ() -> None:
    template = Template("{{ID}}")
    assert len({template.render(i) for i in range(100)}) == 100
    assert not template.is_constant


def test_random_placeholder_respects_length_bounds() -> None:
    sizes = {len(Template("{{Random 10 20}}").render(i)) for i in range(300)}
    assert sizes == set(range(10, 21))
    assert len(Template("{{ Random 5 5 }}").render(1)) == 5
    assert Template("{{Random 3 9}}").render(1).isalnum()
    assert Template("{{Random 0 0}}").render(1) == ""


@pytest.mark.parametrize(
    ("text", "want"),
    [
        ('{{printf "%03d" Count}}', "007"),
        ('{{ printf "%s/%-3d|100%%" .Request .Cnt }}', "hi/7  |100%"),
        ('{{printf "%x %v" Count Count}}', "7 7"),
    ],
)
def test_printf_formats(text: str, want: str) -> None:
    assert Template(text, request=True).render(7, "hi") == want


def test_random_has_a_limit() -> None:
    with pytest.raises(CommandError, match="8 MiB"):
        Template("{{Random 1 99999999999}}")


def test_request_placeholder_needs_a_request() -> None:
    assert Template("got {{Request}}", request=True).render(0, "hi") == "got hi"
    assert Template("got {{.Request}}", request=True).render(0, "{{Count}}") == "got {{Count}}"
    template = Template("got {{Request}}")
    assert template.render(0) == "got {{Request}}"
    assert template.unknown == ["{{Request}}"]


@pytest.mark.parametrize(
    "text",
    [
        "{{wildcard(1)}}",
        "{{Nope}}",
        "{{Random a b}}",
        "{{Random 1}}",
        "{{Count 3}}",
        '{{printf "%d" Time}}',
        '{{printf "%d" Nope}}',
        '{{printf "%d"}}',
        '{{printf "%.2f" Count}}',
        "{{printf}}",
        "{{}}",
        "{Count}",
        "{{1}}",
    ],
)
def test_unknown_placeholders_are_left_unchanged(text: str) -> None:
    assert Template(text).render(1) == text


def test_counting_fast_path_matches_render() -> None:
    for text in ("n {{Count}}", "100% of {{.Count}} and {{Cnt}}", "é {{Count}}", "plain"):
        template = Template(text)
        form = template.count_format()
        assert form is not None
        holes = form.replace(b"%%", b"").count(b"%d")
        assert (form % ((7,) * holes)).decode() == template.render(7)
    assert Template("{{Count}} {{ID}}").count_format() is None


def test_only_plain_text_is_constant() -> None:
    assert Template("hello").is_constant
    assert not Template("{{Count}}").is_constant


@pytest.mark.parametrize(
    "text",
    [
        "{{Random 1 5000000}}" * 2,
        "{{Random 1 " + "9" * 5000 + "}}",
        '{{printf "%-999999999999d" Count}}',
        "{{Request}}" * 9,
    ],
    ids=["repeated", "digits", "width", "request"],
)
def test_expansion_is_limited(text: str) -> None:
    with pytest.raises(CommandError, match="8 MiB"):
        Template(text, request=True).render(1, "x" * 2**20)
