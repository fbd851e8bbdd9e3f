nats: {embedded: {store_dir: data}}
defaults: {preset: recommended}
queues:
  - name: embeddings
    history: 1h
    retry: {max_attempts: 3, backoff: [1s]}
