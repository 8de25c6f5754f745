"""Authorization in a lab: explain violations, test what a server allows, derive what a client needs."""
