# Every setting there is, none at its default if it can be helped.
agent:
  id: orders-7f9c
  drain_timeout: 31s
  poll_interval: 300ms
nats:
  url: [nats://a:4222, nats://b:4222]
  prefix: stage
  creds: /run/secrets/app.creds
  tls: {ca: /run/tls/ca.pem, cert: /run/tls/tls.crt, key: /run/tls/tls.key}
listen:
  socket: /run/app/a.sock
  mode: "0600"
  admin_socket: /run/app/ops.sock
  probes_http: :9464
  dashboard_http: ""
  allow_uids: [1000, 1001]
  allow_gids: [20]
coordination: {bucket: team, heartbeat_interval: 1s, stale_after: 5s, lease_ttl: 8s}
log: {level: debug, format: text}
metrics: {top_keys: 20}
readiness: {broker: false}
outbox: {url: env:DATABASE_URL}
queues:
  - name: critical
    priority_levels: [high, medium, low]
    fair_share: true
    limits: {max_messages: 7, overflow: ring}
    dead_letters: {evicted: true}
  - name: orders
    revision: 4
    priority_levels: 3
    default_priority: 2
    starvation_guard: 10
    fair_share: {enabled: true, storage: true, weights: {acme: 3, "b.c": 0.125, "": 0.001}, key_from: {header: X-Tenant}}
    single_active_consumer: true
    limits: {max_messages: 100000, max_bytes: 1GiB, max_messages_per_key: 500, max_retrying: 900, max_payload: 1MiB, overflow: reject, in_flight: 20, rate: 100/s}
    plans: {default: {in_flight: 2, rate: 1000/h, burst: 10}, premium: {weight: 2.5, in_flight: 10}}
    tenants: {acme: premium}
    retry: {max_attempts: 7, backoff: [1s, 1m30s], jitter: 0.5}
    dead_letters: {enabled: true, max_age: 48h, retry_priority: 2, evicted: false, overflow: ring, min_age: 24h}
    ack_wait: 20s
    unknown_kind_grace: 14m
    ttl: 1h
    dedup_window: 5m
    compress: {algorithm: gzip, min_bytes: 2KiB}
    concurrency_per_key: 1
    ordered_keys: true
    sources:
      - {stream: EVENTS, subject: "events.*.>", key: "{{wildcard(1)}}", priority: 1}
    schedules:
      - {name: nightly, cron: 30 2 * * 1-5, timezone: Europe/Berlin, key: acme, data: "{\"report\": true}"}
      - name: often
        every: 10m
        data: |
          two
          lines
    storage: {type: memory, replicas: 3, compression: none, delayed_bytes: 2MiB, dead_letter_bytes: 3MiB}
capsules:
  - name: primary
    queues: [critical, orders]
    order: turns
    concurrency: 12
    lease: 61s
    consumer_priority: -10
    failing_after: 7
    single_active_consumer: false
