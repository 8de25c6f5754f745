"""Commands for key-value buckets, object stores and counters."""
