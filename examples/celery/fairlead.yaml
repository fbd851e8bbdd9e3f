queues:
  - name: celery # Celery's default queue
    fair_share: {by: time, spare_slots: true} # as fairlead init writes it
