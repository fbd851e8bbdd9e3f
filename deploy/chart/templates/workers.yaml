{{- if .Values.pod }}
{{- $labels := dict "app.kubernetes.io/name" .Release.Name }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ toYaml $labels | nindent 4 }}
spec:
  {{- if not .Values.autoscaling.enabled }}
  replicas: {{ .Values.replicas }}
  {{- end }}
  selector:
    matchLabels: {{ toYaml $labels | nindent 6 }}
  template: {{ include "fairlead.inject" (list . (dict "metadata" (dict "labels" $labels) "spec" .Values.pod)) | nindent 4 }}
{{- end }}
