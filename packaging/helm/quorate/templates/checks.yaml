{{- /* Refuses values for which the schema has no rule, or no helpful message. Renders nothing. */ -}}
{{- if not .Values.image.repository }}
  {{- fail "image.repository is missing: build the Dockerfile, push the image, and name it with --set image.repository=NAME" }}
{{- end }}
{{- if and .Values.tls.existingSecret .Values.tls.certManager.issuerRef }}
  {{- fail "set either tls.existingSecret or tls.certManager.issuerRef, not both" }}
{{- end }}
{{- if and .Values.tls.clientCertAuth (not (include "quorate.tlsSecret" .)) }}
  {{- fail "tls.clientCertAuth needs tls.existingSecret or tls.certManager.issuerRef" }}
{{- end }}
{{- if and .Values.joinToken.existingSecret (include "quorate.tlsSecret" .) }}
  {{- fail "remove joinToken.existingSecret: with TLS, members join with their certificate" }}
{{- end }}
{{- with .Values.archive }}
  {{- if and (or .existingSecret .recipients .identitySecret) (not .url) }}
    {{- fail "archive.url is missing" }}
  {{- else if and .recipients .restore (not .identitySecret) }}
    {{- fail "an encrypted archive needs archive.identitySecret to be restored: set that, or archive.restore=false" }}
  {{- end }}
{{- end }}
{{- if eq (include "quorate.service" .) (include "quorate.headless" .) }}
  {{- fail (printf "both services would be called %s: set another service.name" (include "quorate.service" .)) }}
{{- end }}

{{- $own := include "quorate.ownSettings" . | fromYaml }}
{{- range $flag, $_ := .Values.settings }}
  {{- if or (hasKey $own $flag) (regexMatch "^(initial-cluster|discovery|config-file|force-new-cluster)" $flag) }}
    {{- fail (printf "remove settings.%s: it conflicts with the settings that the chart makes" $flag) }}
  {{- else if not (has $flag ($.Files.Get "files/flags.yml" | fromYamlArray)) }}
    {{- fail (printf "settings.%s is no flag of Quorate: see docs/flags.md" $flag) }}
  {{- end }}
{{- end }}

{{- /* `lookup` finds nothing in `helm template`, and `helm rollback` renders nothing. */ -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "quorate.name" .) }}
  {{- $from := int .spec.replicas }}
  {{- $to := int $.Values.replicaCount }}
  {{- if and (le (mul 2 $to) $from) (not $.Values.allowRiskyShrink) }}
    {{- fail (printf "replicaCount %d is no majority of the present %d members. Unless the remaining pods restart within 20 seconds, the cluster would be down until `helm rollback`. To accept that, set allowRiskyShrink=true" $to $from) }}
  {{- end }}
  {{- range (first .spec.template.spec.containers).env }}
    {{- if and (eq .name "ETCD_JOIN") (not (hasPrefix (print (include "quorate.scheme" $) ":") .value)) }}
      {{- fail "this upgrade would turn TLS on or off, so restarted members could not reach the others. Keep the tls values (--reuse-values), or restore a backup into a new release" }}
    {{- end }}
  {{- end }}
{{- end }}
