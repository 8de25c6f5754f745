"""`%natslab` commands that manage the lab: start and stop, faults, links, recordings."""
