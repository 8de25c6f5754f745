"""Commands for lessons: bets, tasks, progress, the clinic and live classes."""
