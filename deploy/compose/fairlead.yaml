# The agent's file. Who signs in, and where the password lies, comes from compose.yaml, so that setup can use it too.
agent: {id: "${AGENT_ID:-orders}"}
nats:
  url: ${NATS_URL:-nats://nats:4222}
  user: ${NATS_USER}
  password_file: /run/secrets/nats_password
listen:
  socket: /run/fairlead/agent.sock
  probes_http: ":9464"
  dashboard_http: ":9465"     # compose.yaml publishes both on the host's loopback
x-defaults: &defaults
  priority_levels: [high, medium, low]
  fair_share: &fair_share {by: time, spare_slots: true, slow_start: true, storage: true}
  history: 24h
  retry: {max_attempts: 12, backoff: [5s, 15s, 1m, 5m, 15m, 30m, 1h, 2h, 4h, 8h]}
  unknown_kind_grace: 15m
  steps: true
  dead_letters: {overflow: ring}
  limits: &limits {max_bytes: 1GiB, max_schedules_per_key: 1000}   # NATS reserves each size. One tenant can use about half of it
  storage: &storage
    journal_bytes: 1GiB
    delayed_bytes: 1GiB
    dead_letter_bytes: 256MiB
    history_bytes: 256MiB
    step_bytes: 256MiB
    schedule_bytes: 64MiB
queues:
  # A further queue is one line. To extend a shared block, merge that block too:
  # - {name: imports, <<: *defaults, limits: {<<: *limits, in_flight: 5}}
  - name: orders              # the app's CAPSULE in compose.yaml
    <<: *defaults
