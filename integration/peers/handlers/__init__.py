"""Measures workers whose handlers take time, beside an earlier release and RabbitMQ. See ../README.md."""
