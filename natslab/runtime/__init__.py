"""What a user starts or attaches to: `Lab` with its servers and programs, `Attached`, and their `Session`."""
