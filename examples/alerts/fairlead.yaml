# Alerts of all services, worked through by severity.

nats:
  embedded: {store_dir: data} # or url: nats://nats:4222

listen:
  socket: run/agent.sock
  probes_http: ""

defaults: {preset: recommended}

queues:
  - name: alerts
    priority_levels: [critical, error, warning, info] # strict: no warning while an error waits
    default_priority: info
    fair_share: {by: turns} # by service: one that floods does not bury the others of its severity
    ttl: 1h # an alert that nobody looked at for an hour is history
    limits: {max_messages: 10000, overflow: ring} # in a flood the oldest info goes, never a critical one for it

capsules:
  - name: pager
    queues: [alerts]
    concurrency: 10
