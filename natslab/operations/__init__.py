"""Real deployments: polling them (survey), diagnosing them (doctor), their files, and their metrics."""
