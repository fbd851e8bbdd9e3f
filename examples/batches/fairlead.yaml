nats: {embedded: {store_dir: data}}
queues:
  - name: embeddings
    fair_share: true
    history: 1h
    retry: {max_attempts: 3, backoff: [1s]}
