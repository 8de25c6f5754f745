"""Benchmarks: worker processes that write and read raw NATS frames as fast as the sockets allow.

The workers import little, because each run starts them again. Only `processes`, which starts
them, runs in the kernel.
"""
