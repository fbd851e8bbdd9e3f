# Documents of many tenants, in costly steps. ./run starts this file with --dev, which brings its own NATS server and sockets.

nats:
  url: nats://nats:4222

defaults: {preset: recommended}

queues:
  - name: documents
    fair_share: {by: turns, spare_slots: false} # jobs give way instead
    steps: {give_way: 300ms} # about one step
    limits:
      # The model allows 14,000 tokens in 5 seconds. README.md derives these three numbers from that quota.
      cost_rate: 2000/s
      cost_burst: 1200
      in_flight: 4
      max_messages_per_key: 50
    plans:
      default: {cost_rate: 100000/d} # for each tenant
    retry: {backoff: [1s]}
    timeout: 1m
    history: 1h # states and outputs: the application has no database
