"""The Markdown in the questions, answers and hints on cards."""

import pytest

from natslab.commands.common import card


@pytest.mark.parametrize(
    ("text", "markup"),
    [
        ("a **b c**, *d* and `<e>`.", "a <strong>b c</strong>, <em>d</em> and <code>&lt;e&gt;</code>."),
        ("**not `a*`** or `*b*`", "<strong>not <code>a*</code></strong> or <code>*b*</code>"),
        ("* matches one token", "* matches one token"),
        ("`unclosed <b>", "`unclosed &lt;b&gt;"),
        ("temp.*.* or *.new or a.*", "temp.*.* or *.new or a.*"),
        ("2**53 or 2**64", "2**53 or 2**64"),
    ],
)
def test_cards_convert_inline_markdown_and_keep_other_asterisks(text, markup):
    assert card.inline_markdown(text) == markup
