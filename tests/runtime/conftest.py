from tests.kit.external import deployment, shop  # noqa: F401
