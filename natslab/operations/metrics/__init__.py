"""Prometheus metrics of a lab or attached NATS: an endpoint, a dashboard and alerting rules."""

from natslab.operations.metrics.handle import Metrics

__all__ = ["Metrics"]
