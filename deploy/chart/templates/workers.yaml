{{- if .Values.pod }}
{{- $labels := dict "app.kubernetes.io/name" .Release.Name }}
{{- $pod := deepCopy .Values.pod }}
{{- range $name, $value := pick .Values "nodeSelector" "tolerations" }}
  {{- if and $value (not (hasKey $pod $name)) }}{{ $_ := set $pod $name $value }}{{ end }}
{{- end }}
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
  template: {{ include "fairlead.inject" (list . (dict "metadata" (dict "labels" $labels) "spec" $pod)) | nindent 4 }}
{{- end }}
