"""The commands that find causes: `doctor`, `why`, `snippet`, `sample`, `explain` and `nats errors`."""
