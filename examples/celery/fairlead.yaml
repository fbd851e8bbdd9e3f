queues:
  - name: celery # Celery's default queue
    fair_share: {by: time, spare_slots: true, slow_start: true} # as fairlead init writes it
