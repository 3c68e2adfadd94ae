{{- if not (or (include "quorate.tlsSecret" .) .Values.joinToken.existingSecret) -}}
# A random token would change with each rendering. This one only keeps releases apart.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "quorate.name" . }}-join
  {{- include "quorate.metadata" . | nindent 2 }}
data:
  token: {{ print "not-a-secret." (include "quorate.domain" .) | b64enc }}
{{- end }}
