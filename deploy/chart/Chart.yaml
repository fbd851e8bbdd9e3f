apiVersion: v2
name: fairlead
description: Fairlead, a job queue for multi-tenant services, as a sidecar of your app
type: application
# A release writes its own version into both.
version: 1.5.0
appVersion: 1.5.0
kubeVersion: ">=1.29.0-0"   # native sidecars
home: https://github.com/fairlead/fairlead
sources: [https://github.com/fairlead/fairlead]
keywords: [queue, jobs, priority, fairness, multi-tenant, nats, jetstream, sidecar]
