# Premium tenants get more, free ones enough, and nobody everything.

agent:
  drain_timeout: 1s # the script holds messages when it ends; leave it out elsewhere

nats:
  embedded: {store_dir: data} # or url: nats://nats:4222

listen:
  socket: run/agent.sock
  probes_http: ""

defaults: {preset: recommended}

queues:
  - name: renders
    fair_share: {by: turns}
    plans: # in_flight: of one tenant at once, over all agents
      default: {in_flight: 4}
      premium: {in_flight: 8, weight: 3}
    tenants: {acme: premium, globex: premium} # all others have the default one
    limits: {max_messages_per_key: 100} # one tenant's backlog

capsules:
  - name: renderers
    queues: [renders]
    concurrency: 20
