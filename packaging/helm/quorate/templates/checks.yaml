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
{{- if and .Values.maintenance (not .Values.persistence.enabled) }}
  {{- fail "maintenance needs persistence.enabled: it replaces all pods, whose data would be lost with them. To bring keys back from a backup, use `quorate recover`" }}
{{- end }}
{{- with .Values.archive }}
  {{- if and (or .existingSecret .recipients .identitySecret .readOnly) (not .url) }}
    {{- fail "archive.url is missing" }}
  {{- else if and .readOnly (not .restore) }}
    {{- fail "archive.readOnly needs archive.restore=true: without it, the archive would not be used" }}
  {{- else if and .recipients .restore (not .identitySecret) }}
    {{- fail "an encrypted archive needs archive.identitySecret to be restored: set that, or archive.restore=false" }}
  {{- end }}
{{- end }}
{{- if eq (include "quorate.service" .) (include "quorate.headless" .) }}
  {{- fail (printf "both services would be called %s: set another service.name" (include "quorate.service" .)) }}
{{- end }}
{{- /*
Two copies of the chart in one release need different names, and must not select each other's pods. A copy cannot see the other one.
It cannot choose a new selector by itself either: under `helm template`, the services of a running cluster would lose their pods.
*/ -}}
{{- if and (ne .Chart.Name "quorate") .Values.fullnameOverride (not .Values.selectorName) }}
  {{- fail (printf "set %[1]s.selectorName, so that two copies of this chart in one release do not select each other's pods. For a new cluster, set it to %[2]s. If the StatefulSet %[2]s already exists, set it to quorate, which changes nothing. See \"Several clusters in one release\" in docs/rare-cases.md" .Chart.Name (include "quorate.name" .)) }}
{{- end }}
{{- range $label := list "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/managed-by" "helm.sh/chart" }}
  {{- if hasKey ($.Values.commonLabels | default dict) $label }}
    {{- fail (printf "remove %s from commonLabels: the chart sets this label" $label) }}
  {{- end }}
{{- end }}
{{- if hasKey .Values.settings "replica" }}
  {{- fail "remove settings.replica: install replicas as a release of their own, with replicaOf" }}
{{- end }}
{{- if .Values.replicaOf }}
  {{- $scheme := include "quorate.scheme" . }}
  {{- range .Values.replicaOf }}
    {{- if not (hasPrefix (print $scheme ":") .) }}
      {{- fail (printf "replicaOf has %s, but this release uses %s: give TLS to both releases, or to neither" . $scheme) }}
    {{- end }}
  {{- end }}
  {{- if and (eq $scheme "http") (not .Values.joinToken.existingSecret) }}
    {{- fail "replicaOf needs joinToken.existingSecret, with the token of the other release" }}
  {{- else if and (eq $scheme "https") (not .Values.tls.peerHostnames) }}
    {{- fail "replicaOf needs tls.peerHostnames in both releases, so that they accept each other's certificates" }}
  {{- else if and .Values.networkPolicy.enabled (not .Values.networkPolicy.peersFrom) }}
    {{- fail "replicaOf needs networkPolicy.peersFrom in both releases, so that they reach each other" }}
  {{- end }}
{{- end }}

{{- $own := include "quorate.ownSettings" . | fromYaml }}
{{- range $flag, $_ := .Values.settings }}
  {{- if or (hasKey $own $flag) (regexMatch "^(initial-cluster|discovery|config-file|force-new-cluster)" $flag) }}
    {{- fail (printf "remove settings.%s: it conflicts with the settings that the chart makes" $flag) }}
  {{- else if not (has $flag ($.Files.Get "files/flags.yml" | fromYamlArray)) }}
    {{- fail (printf "settings.%s is no flag of Quorate: see docs/flags.md" $flag) }}
  {{- end }}
{{- end }}

{{- /* A NetworkPolicy does not count as protection, because a network plugin may ignore it. */ -}}
{{- $open := list }}
{{- if not (or .Values.auth.existingSecret .Values.tls.clientCertAuth) }}
  {{- $open = append $open "for clients, set auth.existingSecret or tls.clientCertAuth" }}
{{- end }}
{{- if not (include "quorate.tlsSecret" .) }}
  {{- $open = append $open "for peers, set tls.existingSecret or tls.certManager.issuerRef" }}
{{- end }}
{{- if and $open (not .Values.insecure) .Release.IsUpgrade }}
  {{- fail "other pods could read and change all data of this cluster. If the release has had TLS and users, keep their values. Otherwise add --set insecure=true, which keeps it as it is. An upgrade cannot turn TLS on, and auth.existingSecret enables no authentication in an existing cluster: see docs/secure.md#enable-authentication-users-and-roles" }}
{{- else if and $open (not .Values.insecure) }}
  {{- fail (printf "other pods could read and change all data of this cluster. Either protect it: %s (see \"With TLS and users\" in docs/kubernetes.md). Or accept that with --set insecure=true. If the cluster exists already and is open, only insecure=true keeps it as it is, and a secret enables no authentication" (join "; " $open)) }}
{{- end }}

{{- /* `lookup` finds nothing in `helm template`, and `helm rollback` renders nothing. */ -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "quorate.name" .) }}
  {{- $selectorName := dig "selector" "matchLabels" "app.kubernetes.io/name" "quorate" .spec }}
  {{- if ne $selectorName (include "quorate.selectorName" $) }}
    {{- fail (printf "Kubernetes allows no change of the selector of the StatefulSet %s. Set selectorName to %s, or see \"Several clusters in one release\" in docs/rare-cases.md" .metadata.name $selectorName) }}
  {{- end }}
  {{- $claim := .spec.volumeClaimTemplates | default list | first | default dict }}
  {{- range $key, $value := $.Values.persistence.annotations }}
    {{- if and $claim (ne $value (dig "metadata" "annotations" $key nil $claim | toString)) }}
      {{- fail (printf "Kubernetes allows no change of persistence.annotations in a StatefulSet. Remove %s from them or restore its value, and use `kubectl annotate` on the claims instead" $key) }}
    {{- end }}
  {{- end }}
  {{- $env := dict }}
  {{- range (first .spec.template.spec.containers).env }}{{ $_ := set $env .name .value }}{{ end }}
  {{- $from := $env.ETCD_CLUSTER_SIZE | default .spec.replicas | int }}
  {{- $to := int $.Values.replicaCount }}
  {{- if and (lt (int .spec.replicas) $from) (lt $to $from) (not $.Values.allowRiskyShrink) }}
    {{- fail (printf "the StatefulSet was scaled to %d pods, but the cluster still has %d members, so a restart can cost its majority. Run `kubectl scale statefulset %s --namespace %s --replicas %d`, and wait until the pods are ready. Then repeat this upgrade, in Helm 4 with --force-conflicts" (int .spec.replicas) $from .metadata.name .metadata.namespace $from) }}
  {{- end }}
  {{- if and (le (mul 2 $to) $from) (not $.Values.allowRiskyShrink) }}
    {{- fail (printf "replicaCount %d is no majority of the present %d members. Unless the remaining pods restart within 20 seconds, the cluster would be down until `helm rollback`. To accept that, set allowRiskyShrink=true" $to $from) }}
  {{- end }}
  {{- if and $env.ETCD_JOIN (not (hasPrefix (print (include "quorate.scheme" $) ":") $env.ETCD_JOIN)) }}
    {{- fail "this upgrade would turn TLS on or off, so restarted members could not reach the others. Keep the tls values (--reuse-values), or restore a backup into a new release" }}
  {{- end }}
{{- end }}
