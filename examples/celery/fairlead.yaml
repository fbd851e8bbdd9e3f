queues:
  - name: celery # Celery's default queue
    fair_share: true
