{{- /*
fairlead.name joins a release's name and a suffix: (list .Release.Name "fairlead-exporter").
The result fits a label's value, as a Job's name must too. A name that fits stays as it is, because selectors are immutable.
A longer one is cut, and a hash keeps releases with a common prefix apart.
*/ -}}
{{- define "fairlead.name" -}}
{{- $release := index . 0 -}}
{{- $suffix := printf "-%s" (index . 1) -}}
{{- if gt (add (len $release) (len $suffix)) 63 -}}
  {{- $suffix = printf "-%s%s" (sha256sum $release | trunc 6) $suffix -}}
  {{- $release = trunc (sub 63 (len $suffix) | int) $release | trimAll ".-" -}}
{{- end -}}
{{- printf "%s%s" $release $suffix | quote -}}
{{- end -}}

{{- /* fairlead.pullSecrets merges the chart's imagePullSecrets with those of a pod spec, as JSON: (list $chart $spec). */ -}}
{{- define "fairlead.pullSecrets" -}}
{{- $spec := index . 1 | default dict -}}
{{- $all := list -}}
{{- range concat ($spec.imagePullSecrets | default list) ((index . 0).Values.imagePullSecrets | default list) -}}
  {{- $all = append $all (ternary . (dict "name" (toString .)) (kindIs "map" .)) -}}
{{- end -}}
{{- uniq $all | toJson -}}
{{- end -}}
