"""Sphinx's settings for the project that `website.sources` writes."""

from __future__ import annotations

from typing import Any

from pygments.lexers.special import TextLexer
from sphinx import addnodes
from sphinx.application import Sphinx

import natslab
from website import api, sources
from website.line_breaks import add_line_breaks

project = html_title = "natslab"
release = version = natslab.__version__
extensions = ["myst_parser", "sphinx.ext.autodoc", "sphinx_copybutton"]
exclude_patterns = [sources.COPIED]

# Pages are written for GitHub: its anchors, its images, and `--flag` without a typographic dash.
myst_heading_anchors = 6
myst_enable_extensions = ["attrs_block", "deflist", "html_image", "strikethrough"]
smartquotes = False
highlight_language = "text"
suppress_warnings = ["misc.highlighting_failure"]  # examples may be fragments

copybutton_selector = "article div.highlight pre"

autodoc_member_order = "bysource"
python_maximum_signature_line_length = 90
toc_object_entries_show_parents = "hide"

html_theme = "furo"
templates_path = ["templates"]
html_static_path = ["static"]
html_css_files = ["site.css"]
html_js_files = ["navigation.js", "tables.js"]
html_favicon = "static/favicon.svg"
html_copy_source = html_use_index = html_show_copyright = False
pygments_style, pygments_dark_style = "default", "github-dark"


def _convert_docstring(app: Sphinx, kind: str, name: str, obj: Any, options: Any, lines: list[str]) -> None:
    """Replace the `lines` of a docstring with reStructuredText."""
    lines[:] = api.convert_docstring(api.remove_internal_section("\n".join(lines)).split("\n"))


def _shorten_signature(
    app: Sphinx, kind: str, name: str, obj: Any, options: Any, signature: str | None, result: str | None
) -> tuple[str, str | None] | None:
    """Return the shorter signature of a class with its result's annotation; None to change nothing."""
    return (api.shorten_signature(name, signature), result) if kind == "class" and signature else None


def _show_public_paths(app: Sphinx, doctree: Any) -> None:
    """Replace the module before each name in the API reference with its public prefix."""
    for prefix in list(doctree.findall(addnodes.desc_addname)):
        text = api.public_prefix(prefix.astext().removesuffix("."))
        prefix.replace_self(addnodes.desc_addname(text, text))


def _add_player(app: Sphinx, page: str, template: str, context: dict[str, Any], doctree: Any) -> None:
    """Add the stylesheets and the script of cards and recorded views to a lesson's page."""
    if 'class="lesson-note"' in context.get("body", ""):
        app.add_css_file("player.css")
        app.add_css_file("lesson.css")
        app.add_js_file("player.js")


def _add_front_player(app: Sphinx, page: str, template: str, context: dict[str, Any], doctree: Any) -> None:
    """Add the stylesheets and the script of the playground's recording to the page that has it."""
    if 'class="front-recording"' in context.get("body", ""):
        app.add_css_file("player.css")
        app.add_css_file("front-page.css", priority=900)  # after site.css
        app.add_js_file("front-page.js")


def _add_line_breaks(app: Sphinx, page: str, template: str, context: dict[str, Any], doctree: Any) -> None:
    """Let the long names on a page wrap at their punctuation."""
    if "body" in context:
        context["body"] = add_line_breaks(context["body"])


def setup(app: Sphinx) -> None:
    """Register the lexer, the event handlers, and the folder of files to copy."""
    app.add_lexer("diagram", TextLexer)  # a code block that scrolls instead of wrapping
    app.config.html_extra_path = [str(app.srcdir / sources.COPIED)]
    app.connect("autodoc-process-docstring", _convert_docstring)
    app.connect("autodoc-process-signature", _shorten_signature)
    app.connect("doctree-read", _show_public_paths)
    app.connect("html-page-context", _add_player)
    app.connect("html-page-context", _add_front_player)
    app.connect("html-page-context", _add_line_breaks)
