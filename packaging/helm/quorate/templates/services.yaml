apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.service" . }}
  {{- include "quorate.metadataWith" (dict "top" . "annotations" .Values.service.annotations) | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379 }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.headless" . }}
  {{- $kept := dict }}
  {{- with include "quorate.compactsBeforeQuota" . }}{{ $kept = dict "compacts-before-quota" . }}{{ end }}
  {{- include "quorate.metadataWith" (dict "top" . "labels" (dict "app.kubernetes.io/component" "members") "annotations" $kept) | nindent 2 }}
spec:
  clusterIP: None
  # Members must find each other to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
    - { name: metrics, port: 2381 }
