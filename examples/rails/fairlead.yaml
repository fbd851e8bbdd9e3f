# The app's one queue, shared fairly between its accounts.

nats:
  embedded: {store_dir: data} # or url: nats://nats:4222

listen:
  socket: run/agent.sock
  probes_http: ""
  dashboard_http: ""

defaults: {preset: recommended}

queues:
  - {name: default, fair_share: {by: turns}}
