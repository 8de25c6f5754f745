"""Authorization in a lab: why a rule refused, what a server allows, what a client needs."""
