"""The workers. Each takes an agent's socket and its number of handlers, and reports as internal/benchworker describes."""
