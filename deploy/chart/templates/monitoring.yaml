{{- with .Values.monitoring }}
{{- if .podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $.Release.Name }}-fairlead
  labels: {{ toYaml .labels | nindent 4 }}
spec:
  selector:
    matchLabels: {fairlead: {{ quote $.Release.Name }}}
  podMetricsEndpoints:
    - port: fairlead
      relabelings:
        - {targetLabel: job, replacement: fairlead}
{{- end }}
{{- if .rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $.Release.Name }}-fairlead
  labels: {{ toYaml .labels | nindent 4 }}
spec: {{ $.Files.Get "files/rules.yaml" | nindent 2 }}
{{- end }}
{{- if .dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.Release.Name }}-fairlead-dashboard
  labels: {grafana_dashboard: "1"}
data:
  fairlead.json: {{ $.Files.Get "files/dashboard.json" | toJson }}
{{- end }}
{{- end }}
