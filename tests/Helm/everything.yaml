# Every optional value that goes with the others. Many texts would be numbers or booleans without their quotes.
image: { repository: "registry.example:5000/raftcluster-node", tag: "1.10", pullPolicy: Always, pullSecrets: ["123"] }
replicas: 5
storage: { size: 1Ti, className: "no", accessMode: ReadWriteOnce }
options:
  keep-history: 48h
  idempotency-keys: 3000000
  etcd-metrics: true
  site: "007"
  audit-log: '/data/a: "b" # $(RAFT_NODE) {{ c }}'
tls:
  extraNames: [raft.example.com, "no"]
  certManager: { enabled: true, issuerRef: { name: "true", kind: ClusterIssuer } }
auth: { existingSecret: "1e3" }
archive:
  enabled: true
  url: "s3://vault/a, $(RAFT_NODE)"
  recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
  s3: { endpoint: "https://s3.example.com", region: "1", existingSecret: "null" }
signIn:
  allow: [id.example, 10.0.0.0/8]
  issuers:
    shop: { issuer: "https://id.example", audience: raft, rules: [{ role: write, on: ["notes/{sub}/"] }] }
    "1": { issuer: "https://id.example/1", audience: raft, rules: [{ role: read, "on": [catalog] }] }
monitoring:
  labels: { release: "1", app.kubernetes.io/instance: prometheus }
  serviceMonitor: { enabled: true, tokenSecret: "off" }
  prometheusRule: { enabled: true }
service: { type: LoadBalancer, annotations: { example.com/internal: "true" } }
networkPolicy: { clients: [{ ipBlock: { cidr: 10.1.0.0/16 } }] }
spread: { hosts: preferred, zones: required }
nodeSelector: { fast: "yes" }
tolerations: [{ key: store, operator: Exists }]
priorityClassName: system-cluster-critical
serviceAccountName: "42"
serviceAccount: { create: true, annotations: { example.com/role: "1" } }
commonLabels: { team: "no" }
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{ matchExpressions: [{ key: fast, operator: Exists }] }]
probes: { startup: { initialDelaySeconds: 5 } }
disruptionBudget: { maxUnavailable: 2 }
podAnnotations: { note: "a: b" }
podLabels: { tier: "1" }
extraEnv: [{ name: RAFT_SITE_TOKENS, value: /sites/tokens }]
extraVolumes: [{ name: sites, secret: { secretName: sites } }]
extraVolumeMounts: [{ name: sites, mountPath: /sites }]
