{{/* Kubernetes appends 11 characters to the name of a StatefulSet for a label of at most 63. */}}
{{- define "quorate.name" -}}
{{- $name := contains "quorate" .Release.Name | ternary .Release.Name (print .Release.Name "-quorate") -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "quorate.service" -}}
{{- .Values.service.name | default (include "quorate.name" .) -}}
{{- end -}}

{{- define "quorate.headless" -}}
{{- .Values.service.headlessName | default (print (include "quorate.name" .) "-headless") -}}
{{- end -}}

{{/* The host of a member is POD.DOMAIN. */}}
{{- define "quorate.domain" -}}
{{ include "quorate.headless" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* Empty without TLS. */}}
{{- define "quorate.tlsSecret" -}}
{{- if .Values.tls.certManager.issuerRef -}}
{{ include "quorate.name" . }}-tls
{{- else -}}
{{ .Values.tls.existingSecret | default "" }}
{{- end -}}
{{- end -}}

{{- define "quorate.scheme" -}}
{{ include "quorate.tlsSecret" . | empty | ternary "http" "https" }}
{{- end -}}

{{- define "quorate.selectorName" -}}
{{ .Values.selectorName | default "quorate" }}
{{- end -}}

{{- define "quorate.selector" -}}
app.kubernetes.io/name: {{ include "quorate.selectorName" . | toYaml }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* The metadata besides the name. */}}
{{- define "quorate.metadata" -}}
{{ include "quorate.metadataWith" (dict "top" .) }}
{{- end -}}

{{/* The same with the object's own "labels" and "annotations", which override the common ones. "top" is the chart's context. */}}
{{- define "quorate.metadataWith" -}}
namespace: {{ .top.Release.Namespace | quote }}
labels:
  {{- include "quorate.selector" .top | nindent 2 }}
  app.kubernetes.io/managed-by: {{ .top.Release.Service }}
  helm.sh/chart: {{ .top.Chart.Name }}-{{ .top.Chart.Version | replace "+" "_" }}
  {{- with mergeOverwrite (dict) (.top.Values.commonLabels | default dict) (.labels | default dict) }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with mergeOverwrite (dict) (.top.Values.commonAnnotations | default dict) (.annotations | default dict) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}
