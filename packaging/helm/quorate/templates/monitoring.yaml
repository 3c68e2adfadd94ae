{{- $monitor := .Values.serviceMonitor -}}
{{- if $monitor.enabled -}}
{{- /* The alerts count members by job, so each release needs its own. */ -}}
{{- $job := print .Release.Namespace "/" (include "quorate.name" .) -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "quorate.name" . }}
  {{- include "quorate.metadataWith" (dict "top" . "labels" $monitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "quorate.selector" . | nindent 6 }}
      app.kubernetes.io/component: members
  endpoints:
    - port: metrics
      interval: {{ $monitor.interval }}
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ $job }} }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- if $monitor.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "quorate.name" . }}
  {{- include "quorate.metadataWith" (dict "top" . "labels" $monitor.labels) | nindent 2 }}
spec:
  {{- .Files.Get "files/alerts.yml" | replace "@JOB@" $job | replace "DOCS/" $monitor.runbookUrl | nindent 2 }}
{{- end }}
{{- end }}
