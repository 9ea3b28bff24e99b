# The values from which 'generate' makes deploy/kubernetes. Those files can hold no secret, and must keep working for
# clusters that earlier releases of them have started. So they have neither TLS nor tokens.
tls: { enabled: false }
auth: { enabled: false }
podAnnotations:
  prometheus.io/scrape: "true"
  prometheus.io/port: "8001"
  prometheus.io/path: /metrics
