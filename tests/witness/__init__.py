"""Compare what a user reads in the views with what the servers and the clients report; see docs/tests.md."""
