"""Clients of a lab, and how they speak JetStream."""
