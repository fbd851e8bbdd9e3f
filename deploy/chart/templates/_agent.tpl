{{- /* The file that agents and the setup read. */ -}}
{{- define "fairlead.config" -}}
{{- $config := deepCopy .Values.config -}}
{{- $_ := set $config "agent" (mustMergeOverwrite (dict "drain_timeout" (printf "%ds" (int .Values.drainSeconds))) ($config.agent | default dict)) -}}
{{- if .Values.credentials.agent }}{{ $_ := set $config.nats "creds" "/run/secrets/nats/nats.creds" }}{{ end -}}
{{- if .Values.credentials.dashboard -}}
  {{- $_ := required "credentials.dashboard needs config.dashboard.user_header" ($config.dashboard).user_header -}}
  {{- $_ := set $config.dashboard "proxy_secret" "env:DASHBOARD_PROXY_SECRET" -}}
{{- else if ($config.dashboard).user_header -}}
  {{- fail "config.dashboard.user_header needs credentials.dashboard, which keeps the proxy's secret out of the ConfigMap" -}}
{{- end -}}
{{- if (.Values.outbox).secret -}}
  {{- if $config.outbox }}{{ fail "outbox.secret sets config.outbox: remove config.outbox" }}{{ end -}}
  {{- $_ := set $config "outbox" (dict "url" "env:OUTBOX_URL") -}}
{{- else if $config.outbox -}}
  {{- fail "set outbox.secret instead of config.outbox, which keeps the database's URL out of the ConfigMap" -}}
{{- end -}}
{{- toYaml $config -}}
{{- end -}}

{{- define "fairlead.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}

{{- /* What each container of Fairlead may do: nothing but its work. */ -}}
{{- define "fairlead.locked" -}}
runAsNonRoot: true
runAsUser: 65532
runAsGroup: 65532
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
seccompProfile: {type: RuntimeDefault}
{{- end -}}

{{- define "fairlead.container" -}}
name: fairlead
image: {{ include "fairlead.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
args: [run, --config, /etc/fairlead/fairlead.yaml{{ if .Values.credentials.setup }}, --no-setup{{ end }}]
env:
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  {{- if .Values.allowUnsynced }}
  - {name: FAIRLEAD_ALLOW_UNSYNCED, value: "1"}
  {{- end }}
  {{- with .Values.credentials.dashboard }}
  - name: DASHBOARD_PROXY_SECRET
    valueFrom: {secretKeyRef: {name: {{ quote . }}, key: proxy-secret}}
  {{- end }}
  {{- with (.Values.outbox).secret }}
  - name: OUTBOX_URL
    valueFrom: {secretKeyRef: {name: {{ quote . }}, key: {{ quote ($.Values.outbox.key | default "DATABASE_URL") }}}}
  {{- end }}
  {{- include "fairlead.memoryEnv" . | nindent 2 }}
ports:
  - {name: fairlead, containerPort: 9464}
# Your app starts when the file is right and the sockets are there; NATS need not be.
startupProbe:
  httpGet: {path: /livez, port: fairlead}
  periodSeconds: 1
  failureThreshold: 60
# Never /readyz here: a restart does not bring NATS back.
livenessProbe:
  httpGet: {path: /livez, port: fairlead}
  periodSeconds: 10
  timeoutSeconds: 5
readinessProbe:
  httpGet: {path: /readyz, port: fairlead}
  periodSeconds: 5
  timeoutSeconds: 2
# Runs when the pod is told to end: the agent takes nothing more, and your app settles what it has.
lifecycle:
  preStop:
    exec: {command: [/usr/local/bin/fairlead, drain, --wait, {{ .Values.drainSeconds }}s]}
resources: {{ toYaml .Values.resources | nindent 2 }}
securityContext: {{ include "fairlead.locked" . | nindent 2 }}
volumeMounts:
  - {name: fairlead-socket, mountPath: /run/fairlead}
  - {name: fairlead-config, mountPath: /etc/fairlead, readOnly: true}
  {{- if .Values.credentials.agent }}
  - {name: fairlead-nats, mountPath: /run/secrets/nats, readOnly: true}
  {{- end }}
{{- end -}}

{{- define "fairlead.volumes" -}}
volumes:
  - name: fairlead-socket
    emptyDir: {medium: Memory, sizeLimit: 1Mi}
  - name: fairlead-config
    configMap: {name: {{ .Release.Name }}-fairlead}
  {{- with .Values.credentials.agent }}
  # With fsGroup the kubelet makes its files 0440: the agent refuses credentials that others can read.
  - name: fairlead-nats
    secret: {secretName: {{ quote . }}, defaultMode: 0400}
  {{- end }}
{{- end -}}

{{- /*
fairlead.inject adds the sidecar to a pod template, in this chart or in yours:
  template: {{ include "fairlead.inject" (list .Subcharts.fairlead (include "orders.pod" . | fromYaml)) | nindent 4 }}
Your containers get the socket and FAIRLEAD_SOCKET. What you have written stays; the grace period becomes long enough.
*/ -}}
{{- define "fairlead.inject" -}}
{{- $chart := index . 0 -}}
{{- $pod := deepCopy (index . 1) -}}
{{- $spec := $pod.spec -}}
{{- range concat ($spec.initContainers | default list) $spec.containers -}}
  {{- $_ := set . "volumeMounts" (append (.volumeMounts | default list) (dict "name" "fairlead-socket" "mountPath" "/run/fairlead")) -}}
  {{- $_ := set . "env" (append (.env | default list) (dict "name" "FAIRLEAD_SOCKET" "value" "unix:///run/fairlead/agent.sock")) -}}
{{- end -}}
{{- /* A native sidecar: it starts before your containers, and ends after them. */ -}}
{{- $sidecar := set (include "fairlead.container" $chart | fromYaml) "restartPolicy" "Always" -}}
{{- $_ := set $spec "initContainers" (prepend ($spec.initContainers | default list) $sidecar) -}}
{{- $_ := set $spec "volumes" (concat ($spec.volumes | default list) (include "fairlead.volumes" $chart | fromYaml).volumes) -}}
{{- with include "fairlead.pullSecrets" (list $chart $spec) | fromJsonArray }}{{ $_ := set $spec "imagePullSecrets" . }}{{ end -}}
{{- /* The group that may use the socket. Your containers are in it, whoever they run as. */ -}}
{{- $_ := set $spec "securityContext" (mustMergeOverwrite (dict "fsGroup" 65532) ($spec.securityContext | default dict)) -}}
{{- /* The drain, and time for what is given back after it. */ -}}
{{- $_ := set $spec "terminationGracePeriodSeconds" (max (add $chart.Values.drainSeconds 30) ($spec.terminationGracePeriodSeconds | default 0)) -}}
{{- $metadata := $pod.metadata | default dict -}}
{{- $_ := set $metadata "labels" (mustMergeOverwrite (dict "fairlead" $chart.Release.Name) ($metadata.labels | default dict)) -}}
{{- $_ := set $metadata "annotations" (mustMergeOverwrite (dict "fairlead/config" (include "fairlead.config" $chart | sha256sum | trunc 16)) ($metadata.annotations | default dict)) -}}
{{- $_ := set $pod "metadata" $metadata -}}
{{- toYaml $pod -}}
{{- end -}}
