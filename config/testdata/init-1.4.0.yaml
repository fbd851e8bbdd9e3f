# Try it without NATS:  fairlead run --dev --config FILE -- YOUR COMMAND
# In production:        fairlead run --config FILE -- YOUR COMMAND
# Check your changes:   fairlead validate --config FILE

nats:
  url: ${NATS_URL:-nats://127.0.0.1:4222}
  # creds: env:NATS_CREDS          # or the path of a credentials file

# The settings of every queue that has "<<: *defaults".
x-defaults: &defaults
  # Tenants share the workers' time. One tenant cannot fill the queue's storage.
  # Once a second tenant has had a job, a tenant whose jobs hang also leaves slots free.
  fair_share: &fair_share {by: time, spare_slots: true, slow_start: true, storage: true}
  priority_levels: [high, medium, low]   # a job without a priority is medium
  history: 24h                     # keep ended jobs and their results, for lookups
  # To search, read and rerun done jobs, keep their payloads too. Replace the line above with the next one.
  # It keeps fewer jobs, and each may be as large as a Celery task with a mail of 8 KB.
  # history: {max_age: 24h, max_jobs: 10000, max_payload: 16KiB}
  retry: {max_attempts: 12, backoff: [5s, 15s, 1m, 5m, 15m, 30m, 1h, 2h, 4h, 8h]}   # retries last about a day
  unknown_kind_grace: 15m          # a new kind of job waits for the deploy that brings its handler
  steps: true                      # let jobs store steps, and resume where they stopped
  dead_letters: {overflow: ring}   # when failed jobs fill their room, those older than a week are dropped
  # app_cancel: single             # let apps cancel one job at a time, and not only operators
  # timeout: 30m                   # a run that takes longer fails, whatever limit its framework has
  # plans:
  #   default: {in_flight: 10}     # the most jobs that one tenant runs at a time, on all workers together
  # These sizes are upper limits, 3904 MiB together for each queue. They set no disk space aside, but must fit
  # into an external NATS's storage limit. One tenant can use about half of each.
  limits: &limits
    max_bytes: 1GiB                # the jobs
    max_schedules_per_key: 1000    # let apps set this many schedules for each tenant
  storage: &storage
    # replicas: 3                  # the default for a new queue on a NATS cluster
    journal_bytes: 1GiB
    delayed_bytes: 1GiB
    dead_letter_bytes: 256MiB
    history_bytes: 256MiB
    step_bytes: 256MiB
    schedule_bytes: 64MiB

queues:
  # A further queue is one line:
  # - {name: emails, <<: *defaults}
  # A queue's own setting replaces the whole shared one. To extend limits, storage or fair_share, merge that block too:
  # - {name: imports, <<: *defaults, limits: {<<: *limits, in_flight: 5}}
  - name: default
    <<: *defaults
