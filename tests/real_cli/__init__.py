"""Runs the documented command lines under natslab and under the real nats CLI, and compares the outcomes."""
