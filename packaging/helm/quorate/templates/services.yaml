apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.service" . }}
  {{- include "quorate.metadata" . | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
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
  {{- include "quorate.metadata" . | nindent 2 }}
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  # Members must find each other to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
    - { name: metrics, port: 2381 }
