# Three NATS servers in place of the one of compose.yaml, so that the queue gets three replicas. Prepare as compose.yaml says, then:
#
#   export ROUTE_PASSWORD=$(openssl rand -hex 16) COMPOSE_FILE=compose.yaml:compose.cluster.yaml
#   docker compose up

x-routes: &routes
  ROUTE_PASSWORD: '"${ROUTE_PASSWORD:?see the top of compose.cluster.yaml}"'
  ROUTES: '["nats://route:${ROUTE_PASSWORD}@nats:6222", "nats://route:${ROUTE_PASSWORD}@nats-2:6222", "nats://route:${ROUTE_PASSWORD}@nats-3:6222"]'

x-cluster-conf: &cluster-conf {type: bind, source: ./cluster.conf, target: /etc/nats/cluster.conf, read_only: true}

# The servers of a cluster run the stock image.
x-stock: &stock
  image: nats:2.15-alpine
  command: [-c, /etc/nats/cluster.conf]
  read_only: false
  # It runs as root, and must be able to open the volume of an earlier single server.
  cap_add: [DAC_OVERRIDE]
  healthcheck:
    test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8222/healthz"]

x-client: &client
  NATS_URL: nats://nats:4222,nats://nats-2:4222,nats://nats-3:4222

services:
  nats:
    <<: *stock
    environment: {<<: *routes, SERVER_NAME: nats}
    volumes: [*cluster-conf]

  nats-2:
    extends: {file: compose.yaml, service: nats}
    <<: *stock
    environment: {<<: *routes, SERVER_NAME: nats-2}
    volumes: [*cluster-conf, {type: volume, source: nats-2, target: /data}]

  nats-3:
    extends: {file: compose.yaml, service: nats}
    <<: *stock
    environment: {<<: *routes, SERVER_NAME: nats-3}
    volumes: [*cluster-conf, {type: volume, source: nats-3, target: /data}]

  setup:
    environment: *client
    depends_on: {nats-2: {condition: service_healthy}, nats-3: {condition: service_healthy}}

  agent:
    environment: *client

  backup:
    environment: *client

volumes:
  nats-2: {}
  nats-3: {}
