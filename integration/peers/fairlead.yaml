queues:
  - name: jobs
    fair_share: true

capsules:
  - name: jobs
    queues: [jobs]
    concurrency: 10
