# deploy/helm/generate writes this file from deploy/helm/raftcluster. Don't edit it.
# Only nodes reach the peer port. This works where the network enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: raftcluster
  labels:
    app.kubernetes.io/name: raftcluster
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: raftcluster }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: raftcluster }
      ports:
        - { port: http }
        - { port: peer }
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              raftcluster.client: "true"
      ports:
        - { port: http }
