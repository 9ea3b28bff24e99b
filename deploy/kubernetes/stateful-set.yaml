# deploy/helm/generate writes this file from deploy/helm/raftcluster. Don't edit it.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: raftcluster
  labels:
    app.kubernetes.io/name: raftcluster
spec:
  serviceName: raftcluster-nodes
  replicas: 3
  # A node is ready when it knows a leader, so the first one can't wait to be ready before the second starts.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  # One pod at a time, each until it is ready. A leader that stops hands over first.
  updateStrategy: { type: RollingUpdate }
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels: { app.kubernetes.io/name: raftcluster }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raftcluster
      annotations:
        checksum/config: "59010363e50bda38cbd7821fb74a6cb1b90cf1ef1bb5dbe0ad82ffa4b931e10e"
        prometheus.io/path: /metrics
        prometheus.io/port: "8001"
        prometheus.io/scheme: https
        prometheus.io/scrape: "true"
    spec:
      automountServiceAccountToken: false
      # Variables of services could begin with RAFT_, and a node rejects options that it does not know.
      enableServiceLinks: false
      securityContext:
        fsGroup: 1654
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1654
        runAsNonRoot: true
        runAsUser: 1654
        seccompProfile:
          type: RuntimeDefault
      # 3 s before the stop, three steps of 5 s at most, and the disk.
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
              value: https://$(RAFT_NODE).raftcluster-nodes.$(NAMESPACE).svc:8001
            - name: RAFT_PEER
              value: $(RAFT_NODE).raftcluster-nodes.$(NAMESPACE).svc:7001
            - name: RAFT_JOIN
              value: https://raftcluster.$(NAMESPACE).svc:8001
            # These nodes start a cluster if all of them are empty, until the ConfigMap has RAFT_FIRST_START=never.
            - name: RAFT_MEMBERS
              value: raftcluster-0=https://raftcluster-0.raftcluster-nodes.$(NAMESPACE).svc:8001/raftcluster-0.raftcluster-nodes.$(NAMESPACE).svc:7001,raftcluster-1=https://raftcluster-1.raftcluster-nodes.$(NAMESPACE).svc:8001/raftcluster-1.raftcluster-nodes.$(NAMESPACE).svc:7001,raftcluster-2=https://raftcluster-2.raftcluster-nodes.$(NAMESPACE).svc:8001/raftcluster-2.raftcluster-nodes.$(NAMESPACE).svc:7001
            - { name: RAFT_TLS_CERT, value: /etc/raftcluster/tls/tls.crt }
            - { name: RAFT_TLS_KEY, value: /etc/raftcluster/tls/tls.key }
            - { name: RAFT_TLS_CA, value: /etc/raftcluster/tls/ca.crt }
            # The CA may sign other certificates too. Only those that cover this name pass for a node's.
            - name: RAFT_TLS_NAME
              value: raftcluster-0.raftcluster-nodes.$(NAMESPACE).svc
            - { name: RAFT_ADMIN_TOKEN_FILE, value: /etc/raftcluster/admin/token }
            - { name: RAFT_INSECURE, value: "false" }
            # For raftctl, with 'kubectl exec'.
            - { name: RAFT_ENDPOINTS, value: $(RAFT_HTTP) }
            - { name: RAFT_CA, value: $(RAFT_TLS_CA) }
            - { name: RAFT_TOKEN_FILE, value: $(RAFT_ADMIN_TOKEN_FILE) }
          ports:
            - { name: http, containerPort: 8001 }
            - { name: peer, containerPort: 7001 }
          # The probes need no token. A node listens once its data is open, which may take minutes with a long log.
          startupProbe:
            httpGet: { path: /livez, port: http, scheme: HTTPS }
            failureThreshold: 300
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: { path: /livez, port: http, scheme: HTTPS }
            failureThreshold: 3
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            failureThreshold: 2
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            # Clients still come until the services have dropped the pod.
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
            - { name: tls, mountPath: /etc/raftcluster/tls, readOnly: true }
            - { name: admin, mountPath: /etc/raftcluster/admin, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: tls, secret: { secretName: "raftcluster-tls" } }
        - { name: admin, secret: { secretName: "raftcluster-admin" } }
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: { app.kubernetes.io/name: raftcluster }
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: { storage: "10Gi" }
