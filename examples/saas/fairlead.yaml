nats: {url: "nats://nats:4222"} # --dev replaces it with a temporary server

defaults:
  preset: recommended
  plans:
    default: {in_flight: 2}
    pro: {in_flight: 8, weight: 4}
  tenants: {acme: pro}

queues:
  - name: exports
    history: 1h # lets the notice count the parts that are done
    limits: {max_schedules_per_key: 5}

  - {name: webhooks, subscribe: [orders.created]}
  - {name: mail, subscribe: [orders.created], plans: false, tenants: false}
  - {name: audit, subscribe: ["orders.>"], plans: false, tenants: false}
