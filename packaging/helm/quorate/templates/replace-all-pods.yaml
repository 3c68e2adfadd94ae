{{- /*
Replaces all pods at once if an upgrade begins or ends the maintenance, or corrects a release whose pods cannot start, for example
because of a wrong secret or image. Kubernetes would replace only the last pod and wait until it is ready, which needs the other
pods. So this hook has the name of the StatefulSet:

1. Helm deletes the StatefulSet to make room for the hook. That deletes the pods, but not their claims.
2. Helm creates the hook, which has no pods, and deletes it again.
3. The upgrade creates the StatefulSet, which starts all pods with the new values.

Pods count as stuck only if none of them has ever been ready, because a member that has served may hold the last copy of the data.
*/ -}}
{{- $name := include "quorate.name" . }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $claim := (.spec.volumeClaimTemplates | default list | first | default dict) | dig "metadata" "name" "" }}
{{- $keepsData := and
  (eq $claim ($.Values.persistence.enabled | ternary $.Values.persistence.name ""))
  (eq .spec.serviceName (include "quorate.headless" $))
  (eq (dig "persistentVolumeClaimRetentionPolicy" "whenDeleted" "Retain" .spec) "Retain") }}
{{- $isStuck := and .spec.replicas .status.replicas (not .status.readyReplicas) }}
{{- range $i := until (empty $isStuck | ternary 0 (max .spec.replicas .status.replicas) | int) }}
  {{- $since := dict }}
  {{- range lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $i) | dig "status" "conditions" list }}
    {{- $_ := set $since .type .lastTransitionTime }}
  {{- end }}
  {{- /* The kubelet sets both conditions when it accepts the pod. */}}
  {{- if gt (get $since "Ready") (get $since "Initialized") }}{{ $isStuck = false }}{{ end }}
{{- end }}
{{- $wasInMaintenance := (first .spec.template.spec.containers).command | default list | has "sleep" }}
{{- if and $keepsData (or $isStuck (ne $wasInMaintenance ($.Values.maintenance | default false))) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed" }}
  {{- include "quorate.metadataWith" (dict "top" $ "annotations" $hook) | nindent 2 }}
spec:
  replicas: 0
  {{- pick .spec "serviceName" "selector" "template" "volumeClaimTemplates" | toYaml | nindent 2 }}
{{- end }}
{{- end }}
