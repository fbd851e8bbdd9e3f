# The smallest useful agent: a JetStream server inside it, one queue, one capsule. Paths are relative to the folder in
# which the agent is started.

nats:
  embedded:
    store_dir: data
    # listen: 127.0.0.1:4222      # lets other NATS clients publish too, without an agent
  # url: nats://nats:4222         # instead of embedded: a server or cluster of your own

listen:
  socket: run/agent.sock
  probes_http: "" # the default, 127.0.0.1:9464, answers /livez, /readyz and /metrics

defaults: {preset: recommended}

queues:
  - name: orders
    priority_levels: [high, medium, low] # strict: nothing low while anything higher waits
    fair_share:
      by: turns # tenants take turns inside a level, however much one of them sends
      weights: {acme: 3} # acme gets three turns for one of everybody else

capsules:
  - name: primary
    queues: [orders]
    concurrency: 64 # messages in the apps' hands at a time
