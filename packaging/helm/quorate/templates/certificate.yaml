{{- if .Values.tls.certManager.issuerRef -}}
{{- $service := include "quorate.service" . -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "quorate.name" . }}
  {{- include "quorate.metadata" . | nindent 2 }}
spec:
  secretName: {{ include "quorate.tlsSecret" . }}
  issuerRef: {{- toYaml .Values.tls.certManager.issuerRef | nindent 4 }}
  privateKey:
    algorithm: ECDSA
  usages: [digital signature, server auth, client auth]
  dnsNames:
    - "*.{{ include "quorate.domain" . }}"
    - {{ $service }}
    - {{ $service }}.{{ .Release.Namespace }}
    - {{ $service }}.{{ .Release.Namespace }}.svc
    - {{ $service }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
    # For `kubectl port-forward`.
    - localhost
{{- end }}
