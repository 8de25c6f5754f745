"""What all commands share: parsing, flags, connections, results and error messages."""
