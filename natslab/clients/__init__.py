"""natslab's instrumented nats-py clients, and its JetStream, WebSocket and MQTT clients."""
