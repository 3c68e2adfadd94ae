{{- $selector := dict "matchLabels" (include "quorate.selector" . | fromYaml) -}}
{{- /* OpenShift assigns ids from the range of the project, and refuses the id of the image. */ -}}
{{- $podSecurity := .Values.podSecurityContext | default dict -}}
{{- if and (.Capabilities.APIVersions.Has "security.openshift.io/v1") (not .Values.keepIdsOnOpenShift) -}}
  {{- range $id := list "runAsUser" "runAsGroup" "fsGroup" -}}
    {{- if eq (get $podSecurity $id | int) 1000 }}{{ $podSecurity = omit $podSecurity $id }}{{ end -}}
  {{- end -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "quorate.name" . }}
  {{- include "quorate.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ include "quorate.headless" . }}
  # No member is ready until a majority runs. An update replaces one pod at a time, from the last to the first, even if an earlier
  # pod is not ready. The member in the deleted pod then keeps running while the majority needs it (--stop-wait).
  podManagementPolicy: Parallel
  selector: {{- toYaml $selector | nindent 4 }}
  template:
    metadata:
      labels: {{- merge (dict) $selector.matchLabels .Values.podLabels (.Values.commonLabels | default dict) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      # A service called "etcd" would add ETCD_* variables.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ if .Values.maintenance }}1{{ else }}{{ include "quorate.graceSeconds" . }}{{ end }}
      securityContext: {{- toYaml $podSecurity | nindent 8 }}
      {{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if not (hasKey .Values.affinity "podAntiAffinity") }}
        {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
        podAntiAffinity:
          {{- if eq .Values.spreadOverNodes "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- toYaml $term | nindent 16 }}
          {{- end }}
        {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {{- toYaml $selector | nindent 12 }}
        {{- end }}
      containers:
        - name: quorate
          image: "{{ .Values.image.repository }}:{{ include "quorate.text" (.Values.image.tag | default .Chart.AppVersion) }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- if .Values.maintenance }}
          command: [sleep, infinity]
          {{- else if .Values.leaderPriorities }}
          # All pods have the same variables, so a shell chooses the priority by the number of the pod.
          command:
            - sh
            - -c
            - |
              case "$POD_NAME" in
                {{- range $number, $priority := .Values.leaderPriorities }}
                *-{{ $number }}) export ETCD_LEADER_PRIORITY={{ int $priority }} ;;
                {{- end }}
              esac
              exec quorate
          {{- else }}
          command: [quorate]
          {{- end }}
          env: {{- include "quorate.environment" . | nindent 12 }}
          {{- with (.Values.archive).existingSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          {{- if not .Values.maintenance }}
          # A member also answers /livez while it reads its data or waits for others, so it needs no startup probe.
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            {{- include "quorate.probeTimings" (list .Values.livenessProbe (dict "periodSeconds" 10 "timeoutSeconds" 10 "failureThreshold" 6)) | trim | nindent 12 }}
            # A member that hangs is of no use to the majority.
            terminationGracePeriodSeconds: 45
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            {{- include "quorate.probeTimings" (list .Values.readinessProbe (dict "periodSeconds" 2 "timeoutSeconds" 3 "failureThreshold" 3)) | trim | nindent 12 }}
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          {{- if semverCompare ">=1.33-0" .Capabilities.KubeVersion.Version }}
          # The size of the heap is fixed when the process starts.
          resizePolicy:
            - { resourceName: cpu, restartPolicy: NotRequired }
            - { resourceName: memory, restartPolicy: RestartContainer }
          {{- end }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - { name: {{ .Values.persistence.name }}, mountPath: /data }
            - { name: secrets, mountPath: /etc/quorate, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: secrets
          projected:
            sources:
              - secret:
                  {{- with include "quorate.tlsSecret" . }}
                  name: {{ quote . }}
                  items:
                    - { key: tls.crt, path: tls.crt }
                    - { key: tls.key, path: tls.key }
                    - { key: ca.crt, path: ca.crt }
                    - { key: {{ quote $.Values.tls.clientCaKey }}, path: trusted-ca.crt }
                  {{- else }}
                  name: {{ .Values.joinToken.existingSecret | default (print (include "quorate.name" .) "-join") | quote }}
                  items:
                    - { key: token, path: token }
                  {{- end }}
              {{- with .Values.auth.existingSecret }}
              - secret:
                  name: {{ quote . }}
                  items:
                    - { key: {{ quote $.Values.auth.passwordKey }}, path: root-password }
              {{- end }}
              {{- with (.Values.archive).identitySecret }}
              - secret:
                  name: {{ quote . }}
                  items:
                    - { key: identity, path: archive-identity }
              {{- end }}
        - { name: tmp, emptyDir: {} }
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if not .Values.persistence.enabled }}
        - { name: {{ .Values.persistence.name }}, emptyDir: {} }
  {{- else }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: {{ .Values.persistence.name }}
        {{- with .Values.persistence.annotations }}
        annotations: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        volumeMode: Filesystem
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ eq . "-" | ternary "" . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
  {{- end }}
