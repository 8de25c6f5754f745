"""Challenges: their definition, the grader, and the built-in capstones."""
