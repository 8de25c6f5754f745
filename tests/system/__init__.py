"""Tests that also run under Wine, in a copy of this folder: none may be skipped or import from `tests`."""
