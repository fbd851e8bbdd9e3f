nats:
  embedded: {store_dir: data} # or url: nats://nats:4222

listen:
  socket: run/agent.sock
  probes_http: ""
  dashboard_http: ""

queues:
  - name: default # Django's default queue
    fair_share: true
    priority_levels: [high, medium, low]
    history: 24h # for get_result
