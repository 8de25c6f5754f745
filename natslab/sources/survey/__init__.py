"""The survey of a whole NATS by its monitoring reports alone, so that it works on one that is not ours."""
