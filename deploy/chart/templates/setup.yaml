{{- define "fairlead.setup" -}}
spec:
  backoffLimit: 10   # NATS may come later
  template:
    spec:
      restartPolicy: OnFailure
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
        - name: setup
          image: {{ include "fairlead.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args: [setup, --config, /etc/fairlead/fairlead.yaml]
          env:
            - {name: POD_NAME, value: setup}
            {{- if .Values.allowUnsynced }}
            - {name: FAIRLEAD_ALLOW_UNSYNCED, value: "1"}
            {{- end }}
          resources: {{ toYaml $.Values.resources | nindent 12 }}
          securityContext: {{ include "fairlead.locked" $ | nindent 12 }}
          volumeMounts:
            - {name: config, mountPath: /etc/fairlead, readOnly: true}
            - {name: nats, mountPath: /run/secrets/nats, readOnly: true}
      volumes:
        - name: config
          configMap: {name: {{ $.Release.Name }}-fairlead}
        - name: nats
          secret: {secretName: {{ quote .Values.credentials.setup }}, defaultMode: 0400}
{{- end }}

{{- if .Values.credentials.setup }}
{{- $spec := include "fairlead.setup" . }}
{{- $hash := print $spec (include "fairlead.config" .) | sha256sum | trunc 8 }}
# Creates the streams and the bucket. A Job's pod template is immutable, so any change to it or to the file makes a new Job.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "fairlead.name" (list .Release.Name (print "fairlead-setup-" $hash)) }}
{{ $spec }}
{{- end }}
