"""Has a worker and a sender for each system.

CI does not install the other queues' SDKs, so its type checker takes their names for Any, and checks only the code around them.
"""
