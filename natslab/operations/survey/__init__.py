"""The survey: polls a whole NATS system through its monitoring reports alone, so external ones work too."""
