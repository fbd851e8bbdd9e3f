# Slow, token-metered jobs for several tenants. ./run starts this file with --dev, which brings its own NATS server and sockets.

nats:
  url: nats://nats:4222

queues:
  - name: summaries
    fair_share: {by: cost} # tenants share tokens, however large their jobs are
    plans:
      default: {cost_rate: 600/m, in_flight: 1}
      premium: {cost_rate: 6000/m, in_flight: 2, weight: 3}
    tenants: {acme: premium}
    limits: {max_messages_per_key: 50}
    timeout: 1m
    history: 1h # states, errors and outputs: the application has no database
    app_cancel: true
