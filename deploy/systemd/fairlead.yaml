# For /etc/fairlead/fairlead.yaml. After a change: systemctl reload fairlead
nats:
  url: nats://127.0.0.1:4222
  creds: ${CREDENTIALS_DIRECTORY:-/etc/fairlead}/nats.creds   # systemd says where it has put it
listen:
  socket: /run/fairlead/agent.sock
  mode: "0660"                                                # for members of group fairlead
log: {format: text}                                           # journald has the rest
queues:
  - name: orders
    priority_levels: [high, medium, low]
    fair_share: {storage: true}
    retry: {max_attempts: 12, backoff: [5s, 15s, 1m, 5m, 15m, 30m, 1h, 2h, 4h, 8h]}
    unknown_kind_grace: 15m
    dead_letters: {overflow: ring}
    limits: {max_bytes: 1GiB}   # NATS reserves each size. One tenant can use about half of it
    storage:
      journal_bytes: 1GiB
      delayed_bytes: 1GiB
      dead_letter_bytes: 256MiB
      history_bytes: 256MiB
      step_bytes: 256MiB
