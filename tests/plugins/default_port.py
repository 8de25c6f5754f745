"""Keep natslab from looking for the user's NATS on port 4222, where another test may listen at any time."""

import os


def pytest_configure():
    os.environ["NATSLAB_DEFAULT_PORT"] = "0"
