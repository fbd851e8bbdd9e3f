{{- if or .Values.exporter .Values.autoscaling.enabled }}
{{- $name := include "fairlead.name" (list .Release.Name "fairlead-exporter") }}
# An agent that no app asks for work. Its numbers are those of the whole queues.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: {{ $name }}, fairlead: {{ quote .Release.Name }}}
      annotations: {fairlead/config: {{ include "fairlead.config" . | sha256sum | trunc 16 | quote }}}
    spec:
      automountServiceAccountToken: false
      {{- with include "fairlead.pullSecrets" (list . .Values.pod) | fromJsonArray }}
      imagePullSecrets: {{ toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{ toYaml . | nindent 8 }}
      {{- end }}
      securityContext: {fsGroup: 65532}
      containers:
        - {{- include "fairlead.container" . | nindent 10 }}
      {{- include "fairlead.volumes" . | nindent 6 }}
{{- end }}
