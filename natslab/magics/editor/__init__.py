"""Editor support while a command is typed: completion, checks and hints."""
