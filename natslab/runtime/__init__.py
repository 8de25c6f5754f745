"""The objects that users start or attach to: `Lab`, its servers and programs, `Attached` and `Session`."""
