"""An IPython shell inside the test's process."""

from IPython.core.interactiveshell import InteractiveShell
from traitlets.config import Config

#: With history, IPython writes to the developer's own database from a thread that outlives the shell.
WITHOUT_HISTORY = Config({"HistoryManager": {"enabled": False}})


def ipython():
    """The shell of this process. End with `InteractiveShell.clear_instance()`."""
    return InteractiveShell.instance(config=WITHOUT_HISTORY)
