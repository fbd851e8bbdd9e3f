# A ledger whose entries are booked in order by one worker, with a second worker on standby.

nats:
  embedded: {store_dir: data} # or url: nats://nats:4222

listen:
  socket: run/agent.sock
  probes_http: ""

defaults: {preset: recommended}

queues:
  - name: ledger
    single_active_consumer: true

capsules:
  - {name: main, queues: [ledger], consumer_priority: 10}
  - {name: standby, queues: [ledger], consumer_priority: 1}
