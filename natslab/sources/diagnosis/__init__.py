"""Diagnosis: pure rules that turn a round of monitoring reports into findings. A rule is one function."""
