# Try it without NATS:  fairlead run --dev --config FILE -- YOUR COMMAND
# In production:        fairlead run --config FILE -- YOUR COMMAND
# Check your changes:   fairlead validate --config FILE

nats:
  url: ${NATS_URL:-nats://127.0.0.1:4222}
  # creds: env:NATS_CREDS            # or the path of a credentials file

queues:
  - name: default
    fair_share: true                 # tenants take turns, so that one backlog does not delay the others
    priority_levels: [high, medium, low]   # a job without a priority is medium
    history: 24h                     # keep ended jobs and their results, for lookups
    plans:
      default: {in_flight: 10}       # the most jobs that one tenant runs at a time, on all workers together
    # storage: {replicas: 3}         # on a cluster of three NATS servers
