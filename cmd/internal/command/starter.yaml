# Try it without NATS:  fairlead run --dev --config FILE -- YOUR COMMAND
# See every setting:    fairlead validate --expand --config FILE
nats:
  url: ${NATS_URL:-nats://127.0.0.1:4222}

defaults:
  preset: recommended   # fair shares, three priorities, steps, schedules, and a day of retries and of history
  # timeout: 30m        # a run that takes longer fails
  # history: {max_jobs: 10000, max_payload: 16KiB}   # keep payloads, to search and rerun done jobs

queues:
  - default
