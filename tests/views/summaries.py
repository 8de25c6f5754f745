"""A view's sentences, for assertions on the facts that they name."""

from tests.views.pictures import check


def summary(view, state, *, timed=False):
    """Return the sentence and the note. The picture is checked too, which records their exact text."""
    check(view, state, timed=timed)
    return " ".join(view.describe(state)).strip()
