from tests.kit.external import deployment, monitored, shop  # noqa: F401
