"""Challenges: the learner brings a whole program or configuration, and its behaviour is graded in stages.

A challenge is one folder (`definition`); those in `builtin/` are the capstones. `grader` runs the stages,
each of which explores a scenario or calls a judge with an `Attempt`, and returns a `grade.Grade`. `workloads`
has helpers for scenarios.
"""
