"""Level 5: the learner designs the system, and the same sale tests it each time."""
