defaults: {preset: recommended}
queues:
  - celery # Celery's default queue
