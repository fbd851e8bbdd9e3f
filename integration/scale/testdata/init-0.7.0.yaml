# Try it without NATS:  fairlead run --dev --config FILE -- YOUR COMMAND
# In production:        fairlead run --config FILE -- YOUR COMMAND
# Check your changes:   fairlead validate --config FILE

nats:
  url: ${NATS_URL:-nats://127.0.0.1:4222}
  # creds: env:NATS_CREDS            # or the path of a credentials file

queues:
  - name: default
    fair_share: {storage: true}      # tenants take turns, and one tenant cannot fill the queue's storage
    priority_levels: [high, medium, low]   # a job without a priority is medium
    history: 24h                     # keep ended jobs and their results, for lookups
    timeout: 30m                     # an attempt that takes longer fails
    retry: {max_attempts: 12, backoff: [5s, 15s, 1m, 5m, 15m, 30m, 1h, 2h, 4h, 8h]}   # retries last about a day
    unknown_kind_grace: 15m          # a new kind of job waits for the deploy that brings its handler
    # steps: true                    # let jobs store steps, and resume where they stopped
    plans:
      default: {in_flight: 10}       # the most jobs that one tenant runs at a time, on all workers together
    # NATS reserves these sizes, at most 640 MiB together. One tenant can use about half of each.
    limits: {max_bytes: 256MiB}      # the jobs
    storage:
      # replicas: 3                  # on a cluster of three NATS servers
      journal_bytes: 64MiB
      delayed_bytes: 64MiB
      dead_letter_bytes: 64MiB
      history_bytes: 128MiB
      step_bytes: 64MiB
