"""Feed hand-written events to any view, without a server."""

import msgspec

from natslab.tape.event import Server, Snap
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed


class Replay:
    """A view's state, and a clock that numbers and times the events that are folded into it."""

    def __init__(self, view, *of, servers=("n1",), is_attached=False):
        self.view, self.state = view, view.start(of)
        self.state.is_attached = is_attached
        self.n, self.t = 0, 1.0
        self.add(*(Server(name=name, state="up") for name in servers))

    def add(self, *events, after=0.001):
        """Fold in each event `after` seconds later than the one before."""
        for event in events:
            self.n += 1
            self.t = round(self.t + after, 6)
            event.n, event.t = self.n, event.t or self.t
            self.view.fold(self.state, event)
        return self

    def snap(self, what, data, place="n1", after=0.001):
        return self.add(Snap(what=what, place=place, data=msgspec.to_builtins(data)), after=after)

    def server(self, name, state, after=0.001):
        return self.add(Server(name=name, state=state), after=after)

    def check(self, *facts, timed=False):
        """Check and snapshot the picture, assert that its text names the facts, and return marks by key."""
        self.scene = check(self.view, self.state, timed=timed)
        text = " ".join(self.view.describe(self.state))
        assert mentions(text, *facts), f"{facts} not in {text!r}"
        return keyed(self.scene)

    @property
    def rows(self):
        return self.view.table(self.state).rows

    def column(self, index):
        return [row[index] for row in self.rows]

    @property
    def controls(self):
        """The commands of the buttons under the picture."""
        return [action.line for action in self.view.draw(self.state).controls]
