{{- /* fairlead.bytes converts a Kubernetes quantity such as 256Mi, 0.5G or 3e8 to bytes. */ -}}
{{- define "fairlead.bytes" -}}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) -}}
{{- $number := trimSuffix $unit (toString .) -}}
{{- if not (and (hasKey $units $unit) (regexMatch `^\+?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][-+]?[0-9]+)?$` $number)) -}}
  {{- fail (printf "resources.limits.memory: %v is not a quantity such as 256Mi or 1G" .) -}}
{{- end -}}
{{- mulf $number (get $units $unit) | int64 -}}
{{- end -}}

{{- /*
fairlead.memoryEnv sets GOMEMLIMIT to 80 % of the container's limit. The rest is for memory that Go does not count:
the program's code, socket buffers, and the preStop hook, which runs in the same container.
*/ -}}
{{- define "fairlead.memoryEnv" -}}
{{- with ((.Values.resources).limits).memory | default 0 | include "fairlead.bytes" | int64 -}}
- name: GOMEMLIMIT
  value: "{{ div (mul . 80) 100 }}"
{{- else -}}
# Only the kubelet knows the limit: a LimitRange's default, or the node's memory. Reading its MiB as MB gives 95 %.
- name: MEMORY_LIMIT_MIB
  valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}
- name: GOMEMLIMIT
  value: "$(MEMORY_LIMIT_MIB)000000"
{{- end -}}
{{- end -}}
