"""Diagnosis: pure functions (rules) that turn one poll of monitoring reports into findings."""
