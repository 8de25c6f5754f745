from tests.kit.external import deployment, monitored  # noqa: F401
