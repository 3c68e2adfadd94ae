{{/* A value as text. Helm reads the numbers of a file as floats, and would print 8e+09. */}}
{{- define "quorate.text" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end -}}

{{/* The URLs of all members. The argument is (list CONTEXT PORT). */}}
{{- define "quorate.urls" -}}
{{- $top := first . -}}
{{- range $i := until (int $top.Values.replicaCount) -}}
{{ if $i }},{{ end }}{{ include "quorate.scheme" $top }}://{{ include "quorate.name" $top }}-{{ $i }}.{{ include "quorate.domain" $top }}:{{ last $ }}
{{- end -}}
{{- end -}}

{{/* With --reuse-values, a release of an earlier chart lacks this value. */}}
{{- define "quorate.graceSeconds" -}}
{{ .Values.terminationGracePeriodSeconds | default 600 | int }}
{{- end -}}

{{/* The flags that follow from the other values. */}}
{{- define "quorate.ownSettings" -}}
{{- $scheme := include "quorate.scheme" . -}}
{{- $domain := include "quorate.domain" . -}}
name: $(POD_NAME)
{{- if .Values.replicaOf }}
join: {{ join "," .Values.replicaOf | quote }}
replica: true
{{- else }}
join: {{ include "quorate.urls" (list . 2380) }}
cluster-size: {{ .Values.replicaCount }}
{{- end }}
# The rest of the grace period is for handing over the leadership and finishing requests.
stop-wait: {{ sub (include "quorate.graceSeconds" .) 25 }}s
listen-client-urls: {{ $scheme }}://0.0.0.0:2379
listen-peer-urls: {{ $scheme }}://0.0.0.0:2380
listen-metrics-urls: http://0.0.0.0:2381
advertise-client-urls: {{ $scheme }}://$(POD_NAME).{{ $domain }}:2379
initial-advertise-peer-urls: {{ $scheme }}://$(POD_NAME).{{ $domain }}:2380
{{- if eq $scheme "https" }}
cert-file: /etc/quorate/tls.crt
key-file: /etc/quorate/tls.key
peer-cert-file: /etc/quorate/tls.crt
peer-key-file: /etc/quorate/tls.key
peer-trusted-ca-file: /etc/quorate/ca.crt
peer-client-cert-auth: true
# Other certificates of the same CA, such as those of clients, must not pass as members.
peer-cert-allowed-hostname: {{ include "quorate.name" . }}-0.{{ $domain }}{{ range .Values.tls.peerHostnames }},{{ . }}{{ end }}
{{- else }}
join-token-file: /etc/quorate/token
{{- end }}
{{- if .Values.tls.clientCertAuth }}
trusted-ca-file: /etc/quorate/trusted-ca.crt
client-cert-auth: true
{{- end }}
{{- if .Values.auth.existingSecret }}
root-password-file: /etc/quorate/root-password
{{- end }}
{{- with .Values.archive }}
{{- if .url }}
archive: {{ quote .url }}
archive-restore: {{ .restore }}
{{- if .readOnly }}
archive-read-only: true
{{- end }}
{{- with .recipients }}
archive-recipient: {{ join "," . }}
{{- end }}
{{- if .identitySecret }}
archive-identity-file: /etc/quorate/archive-identity
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
The value of --auto-compaction-before-quota if the user gives none, or nothing. It is no default in values.yaml, because an upgrade
would then drop the history of an existing cluster. So an upgrade keeps the value of the StatefulSet, and only an installation
without earlier volumes turns it on. In `helm template` every release looks new, but `lookup` then returns not even an empty list.
*/}}
{{- define "quorate.compactsBeforeQuota" -}}
{{- $variable := "ETCD_AUTO_COMPACTION_BEFORE_QUOTA" -}}
{{- $isGiven := hasKey .Values.settings "auto-compaction-before-quota" -}}
{{- range .Values.extraEnv }}{{ if eq .name $variable }}{{ $isGiven = true }}{{ end }}{{ end -}}
{{- if not $isGiven -}}
  {{- $name := include "quorate.name" . -}}
  {{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- if $existing -}}
    {{- range (first $existing.spec.template.spec.containers).env }}{{ if eq .name $variable }}{{ .value }}{{ end }}{{ end -}}
  {{- else if .Release.IsUpgrade -}}
    {{- /* An upgrade has failed after replace-all-pods.yaml had deleted the StatefulSet. */ -}}
    {{- lookup "v1" "Service" .Release.Namespace (include "quorate.headless" .) | dig "metadata" "annotations" "compacts-before-quota" "" -}}
  {{- else if and .Release.IsInstall (not .Values.replicaOf) -}}
    {{- $claims := lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" -}}
    {{- $isNew := not (empty $claims) -}}
    {{- $pattern := printf "^%s-%s-[0-9]+$" .Values.persistence.name $name -}}
    {{- range $claims.items }}{{ if regexMatch $pattern .metadata.name }}{{ $isNew = false }}{{ end }}{{ end -}}
    {{- if $isNew }}true{{ end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* All settings are variables, so that the commands of `kubectl exec` have them too. */}}
{{- define "quorate.environment" -}}
- name: POD_NAME
  valueFrom:
    fieldRef:
      apiVersion: v1
      fieldPath: metadata.name
{{- range $flag, $value := merge (include "quorate.ownSettings" . | fromYaml) .Values.settings }}
- name: ETCD_{{ $flag | upper | replace "-" "_" }}
  value: {{ include "quorate.text" $value | quote }}
{{- end }}
{{- with include "quorate.compactsBeforeQuota" . }}
- name: ETCD_AUTO_COMPACTION_BEFORE_QUOTA
  value: {{ quote . }}
{{- end }}
- name: ETCDCTL_ENDPOINTS
  value: {{ include "quorate.urls" (list . 2379) }}
{{- if include "quorate.tlsSecret" . }}
- name: ETCDCTL_CACERT
  value: /etc/quorate/ca.crt
{{- end }}
{{- if .Values.tls.clientCertAuth }}
- name: ETCDCTL_CERT
  value: /etc/quorate/tls.crt
- name: ETCDCTL_KEY
  value: /etc/quorate/tls.key
{{- end }}
{{- if .Values.auth.existingSecret }}
- name: ROOT_PASSWORD
  valueFrom:
    secretKeyRef:
      name: {{ .Values.auth.existingSecret | quote }}
      key: {{ .Values.auth.passwordKey | quote }}
- name: ETCDCTL_USER
  value: root:$(ROOT_PASSWORD)
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end -}}
