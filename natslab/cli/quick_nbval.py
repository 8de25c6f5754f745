"""A pytest plugin that makes the nbval runs of `natslab test` start faster."""

from natslab.cli.lazy_imports import skip_iri_validation

skip_iri_validation()
