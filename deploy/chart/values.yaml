# Your workers: a pod spec, written as if there were no Fairlead. The chart adds the sidecar and makes a Deployment of it.
# Leave it empty if your own chart makes the pods: it adds the sidecar with the template fairlead.inject.
pod: {}
replicas: 2

# The agent's configuration: https://github.com/fairlead/fairlead/blob/main/docs/configuration.md
# Put tenants' names in quotes: Helm turns an unquoted 007 into 7, 010 into 8 and no into false.
config:
  agent: {id: "${POD_NAME}"}
  nats: {url: "nats://nats:4222"}
  listen:
    socket: /run/fairlead/agent.sock
    mode: "0660"
    probes_http: ":9464"
  # Start with these two settings. The chart itself sets no preset, because that would change the queues of existing releases.
  #   defaults: {preset: recommended}
  #   queues: [orders]
  queues: []

# Accepts a NATS without sync_interval: always, on which a power cut can lose confirmed jobs. It applies to agents and setup.
allowUnsynced: false

# How long workers may take to finish their jobs when their pod stops. It sets drain_timeout, the hook and the grace period.
drainSeconds: 30

# Secrets with a file nats.creds. If you name one for setup, a Job creates the streams, and agents need no permission to do so.
credentials:
  agent: ""
  setup: ""
  # A Secret with the key proxy-secret, for a dashboard behind a sign-in proxy. It sets config.dashboard.proxy_secret.
  # Without a proxy, sign in with the link that "fairlead dashboard" prints in the container fairlead.
  dashboard: ""

# A Secret with the URL of your PostgreSQL database. If you name one, the agents turn the rows of its outbox into jobs.
outbox:
  secret: ""
  key: DATABASE_URL

image:
  repository: fairlead
  tag: ""          # the chart's version
  pullPolicy: IfNotPresent
# Secrets for pulling the image, as names or as {name: ...}. The exporter and the setup Job also use pod.imagePullSecrets.
imagePullSecrets: []

# The agent's resources. GOMEMLIMIT is set to 80 % of the memory limit.
resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 512Mi}

# An agent without workers: it exports the queues' metrics even while there are no workers.
exporter: false

# Where the chart's pods may run. The same names under pod replace them for the workers.
nodeSelector: {}
tolerations: []

# Scales the workers with KEDA by the jobs that run or could start now, from zero. This also turns on the exporter.
autoscaling:
  enabled: false
  prometheus: ""   # http://prometheus.monitoring:9090
  messagesPerPod: 10
  min: 0
  max: 10

# Objects of the Prometheus operator, and a ConfigMap that Grafana's sidecar picks up.
monitoring:
  podMonitor: false
  rules: false
  dashboard: false
  labels: {}       # what your Prometheus selects by, for instance {release: prometheus}
