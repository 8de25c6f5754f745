"""Systems whose names a seed chooses. Together, the modules of this package show every view."""

import importlib
import pkgutil

from tests.gallery.recording import System


def list_seeded():
    modules = (importlib.import_module(f"{__name__}.{each.name}") for each in pkgutil.iter_modules(__path__))
    return [value for module in modules for value in vars(module).values() if isinstance(value, System)]
