# The values from which 'generate' makes deploy/kubernetes. To run without TLS or tokens, turn them off here, and run
# it again. A running cluster changes in steps: docs/operate/helm.md.
tls: { enabled: true }
auth: { enabled: true }
podAnnotations:
  prometheus.io/scrape: "true"
  prometheus.io/port: "8001"
  prometheus.io/path: /metrics
  # Without TLS, this is http.
  prometheus.io/scheme: https
