# deploy/helm/generate writes this file from deploy/helm/raftcluster. Don't edit it.
# For clients: any node that is ready. A node forwards what only the leader can do.
apiVersion: v1
kind: Service
metadata:
  name: raftcluster
  labels:
    app.kubernetes.io/name: raftcluster
spec:
  type: ClusterIP
  selector: { app.kubernetes.io/name: raftcluster }
  ports:
    - { name: http, port: 8001, targetPort: http, appProtocol: https }
---
# For clients of tables without a leader: also nodes that know no leader. A pod has one readiness for all services, so
# this one includes pods that start or stop, and clients must try again.
apiVersion: v1
kind: Service
metadata:
  name: raftcluster-leaderless
  labels:
    app.kubernetes.io/name: raftcluster
spec:
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: raftcluster }
  ports:
    - { name: http, port: 8001, targetPort: http, appProtocol: https }
---
# A name for each pod, ready or not. The nodes know each other by these names, which stay while addresses change.
apiVersion: v1
kind: Service
metadata:
  name: raftcluster-nodes
  labels:
    app.kubernetes.io/name: raftcluster
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: raftcluster }
  ports:
    - { name: http, port: 8001, targetPort: http, appProtocol: https }
    - { name: peer, port: 7001, targetPort: peer }
