"""Jobs: commands that keep running in the background, such as subscriptions and responders."""
