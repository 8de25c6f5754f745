"""Explain refused logins by repeating the server's checks; it says only "Authorization Violation"."""
