"""Runs the same tenants on Fairlead and on other queues that offer fairness, and prints a Markdown table."""
