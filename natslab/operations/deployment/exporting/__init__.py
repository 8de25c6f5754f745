"""Write a lab's servers as files to deploy: server configurations, Compose and Helm values."""
