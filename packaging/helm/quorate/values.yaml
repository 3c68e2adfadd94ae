# The manual is docs/kubernetes.md.

# The number of members. Change it with Helm, not with `kubectl scale`.
replicaCount: 3
# The --leader-priority of each pod, by its number, such as [2, 2, 0]. Further pods have settings.leader-priority, or 1.
leaderPriorities: []
# The peer URLs of all pods of another release. New pods of this release then join that cluster as replicas, which never vote.
replicaOf: []
# Allows an upgrade that removes half of the members or more, or that shrinks the cluster after `kubectl scale`.
allowRiskyShrink: false
# The pods run no members, so that commands such as `quorate restore` can work on their volumes. The cluster is down meanwhile.
maintenance: false
# A deleted pod keeps running for nearly this long if the majority needs it. Otherwise it stops within seconds. At least 45.
terminationGracePeriodSeconds: 600

image:
  # Required: where you have pushed the image of the Dockerfile.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Flags of docs/flags.md, without their dashes. The members get them as variables.
settings:
  # The volume is mounted at /data.
  data-dir: /data/quorate
  auto-compaction-retention: 1h
  # `helm install` turns this on for a new cluster, and `helm upgrade` keeps its value. With `helm template`, set it yourself.
  # auto-compaction-before-quota: true
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# A member sizes its heap, caches and queues by the memory limit, which should be at least 256Mi: see docs/capacity.md.
resources:
  requests:
    cpu: 100m
    memory: 256Mi
  limits:
    memory: 2Gi

# Kubernetes allows no change of these after the installation.
persistence:
  # If false, a member loses its data with its pod.
  enabled: true
  size: 8Gi
  # Default: the cluster's default class. "-" means no class.
  storageClass: ""
  # The claims are called NAME-POD.
  name: data
  # For the claims, which get neither commonLabels nor commonAnnotations.
  annotations: {}

# The chart needs TLS, which protects the peer port, and for clients auth.existingSecret or tls.clientCertAuth. This value allows a
# cluster without them, whose data any pod that reaches it can read and change.
insecure: false

auth:
  # A secret with root's password. It enables authentication in a new cluster.
  existingSecret: ""
  passwordKey: password

# TLS for clients and between members. Choose it at the installation.
tls:
  # A secret with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  certManager:
    # Or an issuer that supplies ca.crt, such as {name: my-ca, kind: ClusterIssuer}.
    issuerRef: {}
  # Whether clients need a certificate.
  clientCertAuth: false
  # The key of the secret with the CAs of clients and members. `quorate certs` calls it trusted-ca.crt.
  clientCaKey: ca.crt
  # For a cluster of several releases: a host name in the certificate of each other release.
  peerHostnames: []

# The continuous backup of docs/backup.md. `settings` has its interval and retention.
archive:
  # s3://BUCKET/PREFIX, or file:///DIRECTORY on a volume that all pods share (extraVolumes).
  url: ""
  # A secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and other variables such as AWS_ENDPOINT_URL.
  existingSecret: ""
  # After the loss of all volumes: restore the archive. If false, the members wait.
  restore: true
  # For staging and restore drills: restore the archive of another cluster, and never write to it.
  readOnly: false
  # Public keys of age. `restore` then needs a secret whose key "identity" has a private one.
  recipients: []
  identitySecret: ""
# For example one with a role for the bucket.
serviceAccountName: ""

# Used only without TLS.
joinToken:
  # A secret with the key "token", of 16 characters or more. The default token can be guessed.
  existingSecret: ""

networkPolicy:
  # Opens the peer port only to the members.
  enabled: true
  # The `from` of the client port, and of the metrics port. Empty lists allow all sources.
  clientsFrom: []
  metricsFrom: []
  # For a cluster of several releases: the `from` of the other releases, which may reach the peer port.
  peersFrom: []

# These need the Prometheus operator.
serviceMonitor:
  enabled: false
  # Also creates a PrometheusRule with Quorate's alerts.
  alerts: true
  interval: 15s
  # For the selectors of your Prometheus.
  labels: {}
  # The address at which your team reads the manual.
  runbookUrl: docs/

# The name of the StatefulSet. Default: RELEASE-quorate, or RELEASE if that contains "quorate".
fullnameOverride: ""
# The label app.kubernetes.io/name, by which the chart selects its pods. Default: quorate. Each copy of the chart in one release needs
# its own. Kubernetes allows no change of it after the installation.
selectorName: ""
clusterDomain: cluster.local
service:
  # For clients. Default: the name of the StatefulSet.
  name: ""
  type: ClusterIP
  annotations: {}
  # Gives each member its address. Default: the name of the StatefulSet, with "-headless".
  headlessName: ""

podDisruptionBudget:
  enabled: true

# Whether one node for each member is "preferred" or "required". A podAntiAffinity in `affinity` replaces this.
spreadOverNodes: preferred
affinity: {}
# Default: spread over zones where possible.
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# For all objects of the chart, and for the pods. They are not part of any selector.
commonLabels: {}
# For all objects of the chart, but not for the pods.
commonAnnotations: {}

# Each probe takes initialDelaySeconds, periodSeconds, timeoutSeconds, failureThreshold and successThreshold.
# Default: {periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6}.
livenessProbe: {}
# Default: {periodSeconds: 2, timeoutSeconds: 3, failureThreshold: 3}.
readinessProbe: {}

# OpenShift assigns its own ids, so the chart leaves out the ids 1000 there. Set this if your project may use them.
keepIdsOnOpenShift: false
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
