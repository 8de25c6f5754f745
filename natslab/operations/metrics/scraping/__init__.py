"""Prometheus metrics from the reports of any NATS, and the alerting rules over them."""
