"""Commands that connect a lab with deployment files: `js apply` and `natslab generate`."""
