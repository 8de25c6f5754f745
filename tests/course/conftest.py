from tests.kit.terminal import typed  # noqa: F401
