"""What the verbs stand on: the grammar of a line, flags, results, and sentences for what fails."""
