"""The ledger: what each consumer has done with each message, reconciled with the server's reports."""
