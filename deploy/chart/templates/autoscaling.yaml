{{- with .Values.autoscaling }}
{{- if .enabled }}
{{- $queues := list }}
{{- range $.Values.config.queues }}{{ if kindIs "map" . }}{{ $queues = append $queues .name }}{{ else }}{{ $queues = append $queues . }}{{ end }}{{ end }}
{{- $which := printf "{namespace=%q, queue=~%q}" $.Release.Namespace (join "|" $queues) }}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: {{ quote $.Release.Name }}
spec:
  scaleTargetRef: {name: {{ quote $.Release.Name }}}
  minReplicaCount: {{ .min }}
  maxReplicaCount: {{ .max }}
  triggers:
    - type: prometheus
      metadata:
        serverAddress: {{ required "autoscaling.prometheus: say where Prometheus is" .prometheus }}
        # Each agent tells of the whole queue: the largest answer of each level counts, not their sum.
        # Between two starts under a rate nothing is runnable, so a backlog behind a rate counts as one job and keeps a worker.
        # The same goes for a tenant that is slowed at its share of storage.
        # The last line counts each queue without figures as one job: unknown is not empty.
        query: >-
          sum(max by (queue, priority) (fairlead_in_flight_messages{{ $which }}))
          + (sum(
          max by (queue, priority) (fairlead_runnable_messages{{ $which }})
          unless on (queue) (fairlead_paused{{ $which }} == 1 unless ignoring (queue) fairlead_broker_connected == 0)
          ) or vector(0))
          + (count(
          max by (queue) (fairlead_held_back_messages{{ trimSuffix "}" $which }}, reason=~"rate|cost_rate|storage"}) > 0
          unless on (queue) fairlead_paused{{ $which }} == 1
          ) or vector(0))
          + {{ len $queues }} - count(count by (queue) (fairlead_in_flight_messages{{ $which }}))
        # If no queue has figures, the result is empty. KEDA then reports an error and keeps the workers.
        ignoreNullValues: "false"
        threshold: {{ .messagesPerPod | quote }}
{{- end }}
{{- end }}
