{{/* Takes the user's timings and the defaults. The defaults are not in values.yaml, which `helm upgrade --reuse-values` ignores. */}}
{{- define "quorate.probeTimings" -}}
{{- $timings := merge (dict) (first . | default dict) (last .) -}}
{{- range $name := list "initialDelaySeconds" "periodSeconds" "timeoutSeconds" "failureThreshold" "successThreshold" }}
{{- with get $timings $name }}
{{ $name }}: {{ int . }}
{{- end }}
{{- end }}
{{- end -}}
