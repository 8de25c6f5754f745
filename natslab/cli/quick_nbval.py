"""A pytest plugin that makes the nbval runs of `natslab test` faster."""

import gc

from natslab.cli.lazy_imports import skip_iri_validation

skip_iri_validation()
gc.set_threshold(100_000)


def pytest_configure() -> None:
    """Keep nbval from pretty-printing every kernel message, pictures included, for its debug log."""
    from nbval import kernel

    kernel.pformat = lambda message: message
