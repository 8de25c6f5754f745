"""Metrics as a person holds them: an endpoint for Prometheus, a dashboard, rules to take home."""

from natslab.metrics.handle import Metrics

__all__ = ["Metrics"]
