"""A pytest plugin with which the nbval runs of `natslab test` start sooner."""

from natslab.cli.lazy_imports import skip_iri_validation

skip_iri_validation()
