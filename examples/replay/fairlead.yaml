# What failed is tried again later, and behind new work.

nats:
  embedded: {store_dir: data} # or url: nats://nats:4222

listen:
  socket: run/agent.sock
  probes_http: ""

defaults: {preset: recommended}

queues:
  - name: invoices
    priority_levels: [urgent, normal, replay]
    default_priority: normal
    retry: {max_attempts: 2, backoff: [0s]} # of a real queue: more attempts, and longer pauses
    dead_letters:
      retry_priority: replay # what is tried again waits for all that is new

capsules:
  - name: billing
    queues: [invoices]
