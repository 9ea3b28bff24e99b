# docs/operate/helm.md of the source code explains these values. values.schema.json rejects all others.

image:
  # deploy/node.dockerfile builds the image. Name the registry to which you have pushed it.
  repository: raftcluster-node
  # Empty for the chart's appVersion.
  tag: ""
  # sha256:..., which replaces the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # The names of Secrets.
  pullSecrets: []

# The prefix of all object names. Empty for RELEASE-raftcluster. Changing it creates a different cluster.
fullnameOverride: ""
# Labels for all objects, and for the nodes' pods.
commonLabels: {}

# The number of nodes, 3 to 9, or 1 for tests. Raise it at any time. Remove the last members before you lower it.
replicas: 3
# The value of replicas at the first start, or 0 after a restore. Helm records it; 'helm template' assumes 3.
initialReplicas: null
# Members that you have removed while their pods did not run. The chart notices all other removals.
removedMembers: []
# The initial priorities of the pods in their order, from 0 to 1000: [200, 100, 0]. The highest healthy one leads.
priorities: []

# Nodes that serve reads behind the Service NAME-read, and never vote. Each copies all rows to an emptyDir at its start.
readReplicas:
  count: 0
  # Leaves their number to your autoscaler, and ignores count.
  autoscaled: false
  # Empty for the resources of the other nodes.
  resources: {}

storage:
  # Kubernetes does not let these change after the installation.
  size: 10Gi
  # Empty for the default class.
  className: ""
  # ReadWriteOnce, if the storage driver does not have this mode. Also on Kubernetes 1.30 and 1.31, whose kubelets may
  # not apply fsGroup to it, so that the node can't write.
  accessMode: ReadWriteOncePod

resources:
  requests: { cpu: 500m, memory: 1Gi }
  # A node sizes its caches and budgets by this limit.
  limits: { memory: 2Gi }

# Further options of the nodes, without the hyphens in front: { keep-history: 48h }. See docs/reference/configuration.md.
# With { profile: production }, 'raftctl doctor' checks the production checklist.
options:
  log-format: json

# The chart generates a CA and a token once, and keeps them. Under 'helm template', which can't see them, a Job does that.
# It refuses an upgrade that would replace the pods' existing CA or token. true allows that, and puts new secrets
# into every output of 'helm template'.
generateSecrets: false

tls:
  # TLS for clients, and mutual TLS between the nodes. By default the chart generates a CA and a certificate.
  enabled: true
  # The step between off and on, for a running cluster: nodes accept TLS, but do not require it.
  optional: false
  # More DNS names and IP addresses for the certificate. localhost is for 'kubectl port-forward'.
  extraNames: [localhost]
  # Your own Secret with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  certManager:
    enabled: false
    # The issuer must put ca.crt into the Secret, as CA and Vault issuers do.
    issuerRef: { name: "", kind: Issuer, group: cert-manager.io }

auth:
  # Requires a token from every client. By default the chart generates an administrators' token.
  enabled: true
  # Your own Secret with the key 'token'.
  existingSecret: ""

# Continuous backups to S3. Every node writes a complete set.
archive:
  enabled: false
  # s3://BUCKET/PREFIX
  url: ""
  every: 10s
  backupEvery: 24h
  backupKeep: 7
  # Leaderless tables are only in backups. To save them each hour, set backupEvery: 1h, and
  # options: { backup-increments: 23 }.
  # Public keys of age, to which all files are encrypted.
  recipients: []
  s3:
    # Empty for Amazon's servers.
    endpoint: ""
    # Allows an endpoint that begins with http://.
    allowHttp: false
    region: us-east-1
    # A Secret with the key 'credentials', in AWS's format.
    existingSecret: ""
    # Uses the role of the pod instead; see serviceAccountName.
    ambient: false

# Starts no node, but a Job that restores the first node's volume from archive.url. Turn it off when the Job is complete.
restore:
  enabled: false
  # RFC 3339. Empty for the newest revision.
  toTime: ""
  # One of the cluster's incarnations ("histories") that 'raftctl backup list' shows, if there are several.
  history: ""
  # A Secret with age's private keys under the key 'identity', for an encrypted archive.
  identitySecret: ""

# Sign-in by JWT: docs/develop/sign-in.md.
signIn:
  # The hosts and networks from which nodes may fetch the issuers' keys.
  allow: []
  # Definitions by name, as 'raftctl issuer create' takes them. A Job applies them after each install and upgrade.
  issuers: {}

# Objects of the Prometheus Operator.
monitoring:
  # Labels by which your Prometheus selects both objects.
  labels: {}
  serviceMonitor:
    enabled: false
    interval: 15s
    # A Secret whose key 'token' has a token with the role monitor. Empty for NAME-monitor.
    tokenSecret: ""
    # The peers that the network policy admits for it.
    from:
      - namespaceSelector: {}
        podSelector:
          matchLabels: { app.kubernetes.io/name: prometheus }
  prometheusRule:
    # The rules cover all clusters, so turn this on in one release for each Prometheus.
    enabled: false

service:
  type: ClusterIP
  annotations: {}

networkPolicy:
  enabled: true
  # The peers that may connect to the HTTP port, besides the nodes.
  clients:
    - namespaceSelector: {}
      podSelector:
        matchLabels: { raftcluster.client: "true" }

# Each of these is 'required' or 'preferred'.
spread:
  hosts: required
  zones: preferred

# These apply to the nodes and to the Jobs.
nodeSelector: {}
tolerations: []
priorityClassName: ""
serviceAccountName: ""
serviceAccount:
  # Creates that account, or one with the cluster's name.
  create: false
  # Such as eks.amazonaws.com/role-arn, for archive.s3.ambient.
  annotations: {}
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1654
  runAsGroup: 1654
  fsGroup: 1654
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }

# These apply to the nodes alone.
# A podAntiAffinity here replaces that of spread.hosts.
affinity: {}
# Fields of the probes to override, as in liveness: { failureThreshold: 6 }.
probes: { startup: {}, liveness: {}, readiness: {} }
disruptionBudget: { enabled: true, maxUnavailable: 1 }
podAnnotations: {}
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
