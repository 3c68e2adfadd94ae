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

{{- define "quorate.selector" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* The metadata besides the name. It ends with the labels, so that a template can add some. */}}
{{- define "quorate.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "quorate.selector" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
  helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end -}}
