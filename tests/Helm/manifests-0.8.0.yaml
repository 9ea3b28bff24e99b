# deploy/kubernetes as release 0.8.0 had it, without the comments.
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: raftcluster
  labels:
    app.kubernetes.io/name: raftcluster
data:
  RAFT_CLUSTER: raftcluster
  RAFT_DATA: /data/node
  RAFT_INSECURE: "true"
  RAFT_LISTEN: 0.0.0.0
  RAFT_LOG_FORMAT: json
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: raftcluster
  labels:
    app.kubernetes.io/name: raftcluster
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app.kubernetes.io/name: raftcluster }
---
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
---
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
    - { name: http, port: 8001, targetPort: http }
---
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
    - { name: http, port: 8001, targetPort: http }
---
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
    - { name: http, port: 8001, targetPort: http }
    - { name: peer, port: 7001, targetPort: peer }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: raftcluster
  labels:
    app.kubernetes.io/name: raftcluster
spec:
  serviceName: raftcluster-nodes
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 10
  updateStrategy: { type: RollingUpdate }
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels: { app.kubernetes.io/name: raftcluster }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raftcluster
      annotations:
        checksum/config: "1839fd9acbc07a1c868f5bb3a20d26b821efcd9db4615948be967b0fb42e4c3f"
        prometheus.io/path: /metrics
        prometheus.io/port: "8001"
        prometheus.io/scrape: "true"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 1654
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1654
        runAsNonRoot: true
        runAsUser: 1654
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 45
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: raftcluster }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: raftcluster }
      containers:
        - name: node
          image: "raftcluster-node:0.8.0"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          envFrom:
            - configMapRef: { name: raftcluster }
          env:
            - name: RAFT_NODE
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: RAFT_HTTP
              value: http://$(RAFT_NODE).raftcluster-nodes.$(NAMESPACE).svc:8001
            - name: RAFT_PEER
              value: $(RAFT_NODE).raftcluster-nodes.$(NAMESPACE).svc:7001
            - name: RAFT_JOIN
              value: http://raftcluster.$(NAMESPACE).svc:8001
            - name: RAFT_MEMBERS
              value: raftcluster-0=http://raftcluster-0.raftcluster-nodes.$(NAMESPACE).svc:8001/raftcluster-0.raftcluster-nodes.$(NAMESPACE).svc:7001,raftcluster-1=http://raftcluster-1.raftcluster-nodes.$(NAMESPACE).svc:8001/raftcluster-1.raftcluster-nodes.$(NAMESPACE).svc:7001,raftcluster-2=http://raftcluster-2.raftcluster-nodes.$(NAMESPACE).svc:8001/raftcluster-2.raftcluster-nodes.$(NAMESPACE).svc:7001
            - { name: RAFT_FIRST_START, value: all }
            - { name: RAFT_ENDPOINTS, value: $(RAFT_HTTP) }
          ports:
            - { name: http, containerPort: 8001 }
            - { name: peer, containerPort: 7001 }
          startupProbe:
            httpGet: { path: /livez, port: http, scheme: HTTP }
            failureThreshold: 300
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: { path: /livez, port: http, scheme: HTTP }
            failureThreshold: 3
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTP }
            failureThreshold: 2
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            preStop: { sleep: { seconds: 3 } }
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: { app.kubernetes.io/name: raftcluster }
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: { storage: "10Gi" }
