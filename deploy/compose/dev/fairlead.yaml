# After a change: docker compose restart agent
agent: {id: dev}
nats:
  embedded:
    store_dir: /var/lib/fairlead
    sync_interval: always     # a confirmed job survives a power cut
listen:
  socket: /run/fairlead/agent.sock
  mode: "0660"
  probes_http: ""
  dashboard_http: ":9465"     # compose.yaml publishes it on the host's loopback
dashboard: {anonymous: true}  # for development: looking needs no sign-in
log: {format: text}
defaults: {preset: recommended}
queues:
  - orders                    # the app's CAPSULE in compose.yaml
