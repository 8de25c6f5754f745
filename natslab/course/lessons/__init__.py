"""Lessons as files: predictions, tasks, learners' copies, progress and search. Independent of NATS."""
