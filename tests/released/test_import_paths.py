"""Every module of the releases since 5f1054a can be imported, and is the one at its current path.

The lists leave out programs, modules for one operating system, and the internals of `natslab.tools.snippets`.
"""

import importlib.util
import pkgutil
import subprocess
import sys

import pytest

import natslab
from natslab.runtime.session import DEFAULT_SESSION
from tests.released.checks import RELEASED

# In a new process, so that the former path is the first to be imported.
CHECK = """
import collections, importlib, sys
names = sys.stdin.read().split()
for name in names:
    module = importlib.import_module(name)
    assert module is sys.modules[module.__name__] and module.__spec__.name == module.__name__, name
    package, _, last = name.rpartition(".")
    if package:
        exec(f"from {package} import {last}", {})
modules = {id(module): module for name, module in sys.modules.items() if name.startswith("natslab")}
loads = collections.Counter(module.__file__ for module in modules.values())
assert max(loads.values()) == 1, loads.most_common(3)
print(len(names))
"""


@pytest.mark.slow
@pytest.mark.parametrize("release", ["5f1054a", "40e101f", "0a38ab6", "c03f565", "062f5b5"])
def test_every_released_module_is_importable_and_loaded_once(release):
    names = (RELEASED / release / "modules.txt").read_text()
    result = subprocess.run([sys.executable, "-c", CHECK], input=names, text=True, capture_output=True)
    assert result.stdout.split() == [str(len(names.split()))], result.stderr


def test_a_moved_package_gives_the_same_class():
    from natslab.servers.clients.client import Client as FormerClient

    from natslab.clients.client import Client

    assert FormerClient is Client


def test_a_module_that_never_existed_is_not_found():
    with pytest.raises(ModuleNotFoundError):
        import natslab.servers.clients.never  # noqa: F401
    assert importlib.util.find_spec("natslab.peers.never") is None


@pytest.mark.slow
def test_a_former_path_leads_to_the_files_and_can_be_run(tmp_path):
    code = (
        "import importlib.util, pkgutil; print(importlib.util.find_spec('natslab.checks').origin); "
        "print(len(pkgutil.get_data('natslab.learning', 'search.toml')))"
    )
    origin, size = subprocess.check_output([sys.executable, "-c", code], text=True).splitlines()
    assert origin == importlib.util.find_spec("natslab.course.crash_tests").origin
    assert int(size) == len(pkgutil.get_data("natslab.course.lessons", "search.toml"))
    subprocess.run([sys.executable, "-m", "natslab.exercises.shop"], check=True, cwd=tmp_path)


@pytest.mark.slow
def test_labs_follows_the_default_session():
    labs = natslab.labs
    assert (labs.lab, labs.attached, labs.opened, labs.remote(), labs.chosen()) == (None,) * 5
    with natslab.Lab.up() as lab:
        assert labs.lab is labs.current() is labs.target() is labs.shown() is DEFAULT_SESSION.lab is lab
    assert not hasattr(labs, "never")
