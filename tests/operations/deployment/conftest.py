from tests.kit.deployment_files import read, start, write  # noqa: F401
