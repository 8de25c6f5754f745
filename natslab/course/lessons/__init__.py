"""Bets before a run, tasks with a check, and later recall of what was missed. Independent of NATS."""
