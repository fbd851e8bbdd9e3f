nats:
  embedded: {store_dir: data} # or url: nats://nats:4222

listen:
  socket: run/agent.sock
  probes_http: ""
  dashboard_http: ""

defaults: {preset: recommended}

queues:
  - default # Django's default queue
