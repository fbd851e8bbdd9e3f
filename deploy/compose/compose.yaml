# NATS, an app, and the agent beside the app. For development without passwords, see dev/. From this folder:
#
#   for user in agent setup backup; do printf %s "$(openssl rand -hex 16)" > $user.password; done; chmod 600 *.password
#   export UID GID=$(id -g) AGENT_PASSWORD=$(cat agent.password) SETUP_PASSWORD=$(cat setup.password) BACKUP_PASSWORD=$(cat backup.password)
#   docker load -i ../../dist/fairlead_*_image_amd64.tar     # from make release
#   docker compose up
#   docker compose exec agent fairlead publish orders --priority high --key acme 'an order'
#   docker compose exec agent fairlead dashboard             # prints a link that signs you in
name: fairlead

x-fairlead: &fairlead
  image: fairlead
  # The file of a password belongs to who runs Compose, and is mounted as it is. Only its owner may read it, so the agent is its owner.
  user: "${UID:-1000}:${GID:-1000}"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  # Fairlead's own server, which keeps jobs that a single stock server can lose: see docs/nats.md. It runs as the user 65532,
  # who must be able to read nats.conf. docs/deploy-reference.md has the step for a volume of the stock image.
  nats:
    image: fairlead
    command: [nats-server, -c, /etc/nats/nats.conf]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      AGENT_PASSWORD: ${AGENT_PASSWORD:?see the top of compose.yaml}
      SETUP_PASSWORD: ${SETUP_PASSWORD:?see the top of compose.yaml}
      # NATS needs a password for each user. Without its own, backup gets that of setup, which may do more.
      BACKUP_PASSWORD: ${BACKUP_PASSWORD:-${SETUP_PASSWORD}}
    volumes:
      - {type: bind, source: ./nats.conf, target: /etc/nats/nats.conf, read_only: true}
      - {type: volume, source: nats, target: /data}
    healthcheck:
      test: [CMD, /usr/local/bin/fairlead, health, --nats-monitor, "127.0.0.1:8222"]
      interval: 2s
      timeout: 2s
      retries: 30

  # Makes the streams once, with an identity that may, and ends.
  setup:
    <<: *fairlead
    command: [setup, --config, /etc/fairlead/fairlead.yaml]
    environment: {NATS_USER: setup}
    secrets: [{source: setup_password, target: nats_password}]
    configs: [{source: fairlead, target: /etc/fairlead/fairlead.yaml}]
    depends_on: {nats: {condition: service_healthy}}
    healthcheck: {disable: true}
    restart: "no"

  agent:
    <<: *fairlead
    command: [run, --config, /etc/fairlead/fairlead.yaml, --no-setup]
    # In /state, the agent remembers which store it has used. So it notices if NATS comes back empty.
    environment: {NATS_USER: agent, STATE_DIRECTORY: /state}
    secrets: [{source: agent_password, target: nats_password}]
    configs: [{source: fairlead, target: /etc/fairlead/fairlead.yaml}]
    volumes:
      - {type: volume, source: socket, target: /run/fairlead}
      - {type: volume, source: state, target: /state}
    ports: ["127.0.0.1:9464:9464", "127.0.0.1:9465:9465"]
    depends_on: {setup: {condition: service_completed_successfully}}
    # Longer than the agent's drain_timeout, so that apps can settle.
    stop_grace_period: 50s
    restart: unless-stopped

  # Saves all streams into ./backups/NAME, with an identity that cannot change a job. It runs only when you ask for it:
  #
  #   mkdir -p backups; docker compose run --rm backup /backups/NAME
  backup:
    <<: *fairlead
    profiles: [backup]
    entrypoint: [/usr/local/bin/fairlead, backup, create, --config, /etc/fairlead/fairlead.yaml]
    environment: {NATS_USER: backup}
    secrets: [{source: backup_password, target: nats_password}]
    configs: [{source: fairlead, target: /etc/fairlead/fairlead.yaml}]
    volumes: [{type: bind, source: ./backups, target: /backups}]
    depends_on: {nats: {condition: service_healthy}}
    healthcheck: {disable: true}
    restart: "no"

  # Your app: it only needs the volume with the socket.
  app:
    image: curlimages/curl:8.16.0
    user: "${UID:-1000}:${GID:-1000}"
    entrypoint: [/bin/sh, /worker.sh]
    environment: {CAPSULE: orders, SOCKET: /run/fairlead/agent.sock}
    configs: [{source: worker, target: /worker.sh}]
    volumes: [{type: volume, source: socket, target: /run/fairlead}]
    depends_on: {agent: {condition: service_healthy}}
    read_only: true
    tmpfs: [/tmp]
    stop_grace_period: 30s
    restart: unless-stopped

# The socket's folder is in memory, and belongs to who runs the agent.
volumes:
  nats: {}
  state: {}
  socket:
    driver_opts: {type: tmpfs, device: tmpfs, o: "size=1m,mode=0750,uid=${UID:-1000},gid=${GID:-1000}"}

configs:
  fairlead: {file: ./fairlead.yaml}
  worker: {file: ./worker.sh}

secrets:
  agent_password: {file: ./agent.password}
  setup_password: {file: ./setup.password}
  backup_password: {file: ./backup.password}
