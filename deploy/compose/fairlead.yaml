# The agent's file. Who signs in, and where the password lies, comes from compose.yaml, so that setup can use it too.
agent: {id: "${AGENT_ID:-orders}"}
nats:
  url: ${NATS_URL:-nats://nats:4222}
  user: ${NATS_USER}
  password_file: /run/secrets/nats_password
listen:
  socket: /run/fairlead/agent.sock
  probes_http: ":9464"
  dashboard_http: ":9465"     # compose.yaml publishes both on the host's loopback
defaults: {preset: recommended}
queues:
  - orders                    # the app's CAPSULE in compose.yaml
