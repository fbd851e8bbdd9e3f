# For development: an agent built from this checkout, with NATS inside it, and a small worker. From this folder:
#
#   docker compose up
#   docker compose exec agent fairlead publish orders --priority high --key acme 'an order'
#
# The dashboard is at http://127.0.0.1:9465/. For a separate NATS with passwords, see ../compose.yaml.
name: fairlead-dev

services:
  agent:
    build: {context: ../../.., dockerfile: deploy/compose/dev/Dockerfile}
    command: [run, --config, /etc/fairlead/fairlead.yaml]
    configs: [{source: fairlead, target: /etc/fairlead/fairlead.yaml}]
    volumes:
      - {type: volume, source: socket, target: /run/fairlead}
      - {type: volume, source: jobs, target: /var/lib/fairlead}
    ports: ["127.0.0.1:9465:9465"]
    healthcheck:
      test: [CMD, fairlead, health]
      interval: 2s
      retries: 30
    # Longer than the agent's drain_timeout.
    stop_grace_period: 50s

  # Replace this with your app. It needs the socket's volume and group.
  app:
    image: curlimages/curl:8.16.0
    entrypoint: [/bin/sh, /worker.sh]
    environment: {CAPSULE: orders, SOCKET: /run/fairlead/agent.sock}
    configs: [{source: worker, target: /worker.sh}]
    volumes: [{type: volume, source: socket, target: /run/fairlead}]
    group_add: ["65532"]
    depends_on: {agent: {condition: service_healthy}}

volumes:
  socket: {}
  jobs: {}

configs:
  fairlead: {file: ./fairlead.yaml}
  worker: {file: ../worker.sh}
