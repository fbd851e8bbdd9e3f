# Jobs with a service level: begun within 100 ms, within 5 minutes, or when there is time.

nats:
  embedded: {store_dir: data} # or url: nats://nats:4222

listen:
  socket: run/agent.sock
  probes_http: ""

defaults: {preset: recommended}

queues:
  - name: jobs
    priority_levels: [interactive, minutes, best_effort]
    default_priority: best_effort # who promises nothing asks for nothing
    starvation_guard: 50 # and still gets one turn in fifty

capsules:
  - name: workers
    queues: [jobs]
    concurrency: 4
