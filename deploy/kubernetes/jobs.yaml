# deploy/helm/generate writes this file from deploy/helm/raftcluster. Don't edit it.
# Pods that have all lost their volumes must not start another cluster. This Job forbids that once the first one exists.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: raftcluster-mark
  labels:
    app.kubernetes.io/name: raftcluster
  annotations: { argocd.argoproj.io/sync-wave: "0" }
---
# A rendering that can't see the Secrets would replace them. So this Job creates those that are missing.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: raftcluster-secrets
  labels:
    app.kubernetes.io/name: raftcluster
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: raftcluster-mark
  labels:
    app.kubernetes.io/name: raftcluster
  annotations: { argocd.argoproj.io/sync-wave: "0" }
rules:
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: ["raftcluster"] }
  - { apiGroups: [""], resources: [configmaps], verbs: [patch], resourceNames: ["raftcluster"] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: raftcluster-secrets
  labels:
    app.kubernetes.io/name: raftcluster
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
rules:
  # Kubernetes can't limit 'create' to names.
  - { apiGroups: [""], resources: [secrets], verbs: [create] }
  - apiGroups: [""]
    resources: [secrets]
    verbs: [patch]
    resourceNames: [raftcluster-admin, raftcluster-ca, raftcluster-tls]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: raftcluster-mark
  labels:
    app.kubernetes.io/name: raftcluster
  annotations: { argocd.argoproj.io/sync-wave: "0" }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: raftcluster-mark }
subjects: [{ kind: ServiceAccount, name: raftcluster-mark }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: raftcluster-secrets
  labels:
    app.kubernetes.io/name: raftcluster
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: raftcluster-secrets }
subjects: [{ kind: ServiceAccount, name: raftcluster-secrets }]
---
# It is not a hook, because some tools leave hooks out.
apiVersion: batch/v1
kind: Job
metadata:
  # A Job can't change, so other values give it another name.
  name: raftcluster-mef365cd2
  labels:
    app.kubernetes.io/name: raftcluster
    app.kubernetes.io/component: mark
  annotations: { argocd.argoproj.io/sync-wave: "0" }
spec:
  template:
    metadata:
      # A sidecar would keep the Job from ending.
      labels: { app.kubernetes.io/name: raftcluster-mark, sidecar.istio.io/inject: "false" }
    spec:
      automountServiceAccountToken: true
      enableServiceLinks: false
      restartPolicy: Never
      securityContext:
        fsGroup: 1654
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1654
        runAsNonRoot: true
        runAsUser: 1654
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: raftcluster-mark
      containers:
        - name: mark
          image: "raftcluster-node:0.8.0"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          command: [sh, -c]
          args:
            - |
              # The beginning of the other scripts, which templates/_jobs.tpl runs in the nodes' image, of any release. That image has
              # OpenSSL, but neither kubectl nor curl.
              set -eu
              umask 077
              cd "$$(mktemp -d)"
              case $$KUBERNETES_SERVICE_HOST in
                *:*) server="[$$KUBERNETES_SERVICE_HOST]:$$KUBERNETES_SERVICE_PORT" ;;
                *) server=$$KUBERNETES_SERVICE_HOST:$$KUBERNETES_SERVICE_PORT ;;
              esac
              # call METHOD PATH [JSON]: succeeds with 2xx, fails with 404, and ends the script otherwise.
              call() {
                type=application/json body=$${3-}
                [ "$$1" != PATCH ] || type=application/merge-patch+json
                printf '%s %s HTTP/1.0\r\nAuthorization: Bearer %s\r\nContent-Type: %s\r\nContent-Length: %s\r\n\r\n%s' \
                  "$$1" "$$2" "$$(cat "$$ACCOUNT/token")" $$type "$$(printf %s "$$body" | wc -c)" "$$body" \
                  | timeout 60 openssl s_client -quiet -connect "$$server" -CAfile "$$ACCOUNT/ca.crt" -verify_return_error \
                    -servername kubernetes.default.svc -verify_hostname kubernetes.default.svc >response 2>errors || true
                case $$(head -n 1 response) in
                  HTTP/1.?\ 2*) ;;
                  HTTP/1.?\ 404*) return 1 ;;
                  *) echo "$$1 $$2 has failed:" >&2 && cat errors response >&2 && exit 1 ;;
                esac
              }
              # Waits until the cluster exists, and then forbids another. A container reads the ConfigMap at each start, and tools
              # that apply the chart leave a key alone that it does not have.
              nodes=/apis/apps/v1/namespaces/$$NAMESPACE/statefulsets/$$NAME
              until call GET "$$nodes" && grep -q '"readyReplicas": *[1-9]' response; do
                sleep 2
              done
              call PATCH "/api/v1/namespaces/$$NAMESPACE/configmaps/$$NAME?fieldManager=raftcluster-mark" \
                '{"data":{"RAFT_FIRST_START":"never"}}'
              echo "The cluster exists. From now on, a pod with an empty volume can only join it."
          env:
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - { name: ACCOUNT, value: /var/run/secrets/kubernetes.io/serviceaccount }
            - { name: NAME, value: "raftcluster" }
          resources:
            requests: { cpu: 50m, memory: 32Mi }
            limits: { memory: 128Mi }
          volumeMounts: [{ name: tmp, mountPath: /tmp }]
      volumes: [{ name: tmp, emptyDir: { medium: Memory } }]
---
# It is not a hook, because some tools leave hooks out.
apiVersion: batch/v1
kind: Job
metadata:
  # A Job can't change, so other values give it another name.
  name: raftcluster-sef365cd2
  labels:
    app.kubernetes.io/name: raftcluster
    app.kubernetes.io/component: secrets
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
spec:
  template:
    metadata:
      # A sidecar would keep the Job from ending.
      labels: { app.kubernetes.io/name: raftcluster-secrets, sidecar.istio.io/inject: "false" }
    spec:
      automountServiceAccountToken: true
      enableServiceLinks: false
      restartPolicy: Never
      securityContext:
        fsGroup: 1654
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1654
        runAsNonRoot: true
        runAsUser: 1654
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: raftcluster-secrets
      containers:
        - name: secrets
          image: "raftcluster-node:0.8.0"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          command: [sh, -c]
          args:
            - |
              # The beginning of the other scripts, which templates/_jobs.tpl runs in the nodes' image, of any release. That image has
              # OpenSSL, but neither kubectl nor curl.
              set -eu
              umask 077
              cd "$$(mktemp -d)"
              case $$KUBERNETES_SERVICE_HOST in
                *:*) server="[$$KUBERNETES_SERVICE_HOST]:$$KUBERNETES_SERVICE_PORT" ;;
                *) server=$$KUBERNETES_SERVICE_HOST:$$KUBERNETES_SERVICE_PORT ;;
              esac
              # call METHOD PATH [JSON]: succeeds with 2xx, fails with 404, and ends the script otherwise.
              call() {
                type=application/json body=$${3-}
                [ "$$1" != PATCH ] || type=application/merge-patch+json
                printf '%s %s HTTP/1.0\r\nAuthorization: Bearer %s\r\nContent-Type: %s\r\nContent-Length: %s\r\n\r\n%s' \
                  "$$1" "$$2" "$$(cat "$$ACCOUNT/token")" $$type "$$(printf %s "$$body" | wc -c)" "$$body" \
                  | timeout 60 openssl s_client -quiet -connect "$$server" -CAfile "$$ACCOUNT/ca.crt" -verify_return_error \
                    -servername kubernetes.default.svc -verify_hostname kubernetes.default.svc >response 2>errors || true
                case $$(head -n 1 response) in
                  HTTP/1.?\ 2*) ;;
                  HTTP/1.?\ 404*) return 1 ;;
                  *) echo "$$1 $$2 has failed:" >&2 && cat errors response >&2 && exit 1 ;;
                esac
              }
              # Creates the Secrets of a cluster that are missing, and never replaces a CA or a token.
              secrets=/api/v1/namespaces/$$NAMESPACE/secrets
              # Argo CD would delete a Secret that an earlier chart has rendered, because this one renders none.
              kept='"helm.sh/resource-policy":"keep","argocd.argoproj.io/sync-options":"Prune=false,Delete=false",
                "argocd.argoproj.io/compare-options":"IgnoreExtraneous"'
              exists() { call PATCH "$$secrets/$$1" "{\"metadata\":{\"annotations\":{$$kept}}}"; }
              field() { sed -n "s|.*\"$$1\":\"\([^\"]*\)\".*|\1|p" response; }
              entry() { printf '"%s":"%s"' "$$1" "$$(openssl base64 -A <"$$2")"; }
              # create NAME TYPE DATA [ANNOTATION]
              create() {
                call POST "$$secrets" "{\"type\":\"$$2\",\"data\":{$$3},
                  \"metadata\":{\"name\":\"$$1\",\"labels\":$$LABELS,\"annotations\":{$$kept$${4:+,$$4}}}}"
                echo "Created the Secret $$1."
              }
              certify() {
                openssl req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc "$$@" 2>errors \
                  || { cat errors >&2 && exit 1; }
              }
              if [ -n "$${ADMIN_SECRET-}" ] && ! exists "$$ADMIN_SECRET"; then
                openssl rand -hex 24 | tr -d '\n' >token
                create "$$ADMIN_SECRET" Opaque "$$(entry token token)"
              fi
              [ -n "$${TLS_SECRET-}" ] || exit 0
              if exists "$$NAME-ca"; then
                field tls.crt | openssl base64 -d -A >ca.crt
                field tls.key | openssl base64 -d -A >ca.key
              fi
              stored=false
              if exists "$$TLS_SECRET"; then
                [ "$$(field checksum/names)" != "$$CHECKSUM" ] || exit 0
                stored=true
              fi
              if [ ! -e ca.crt ]; then
                if $$stored; then
                  echo "The Secret $$TLS_SECRET needs a new certificate, but its CA, the Secret $$NAME-ca, is missing." >&2
                  exit 1
                fi
                certify -keyout ca.key -out ca.crt -days 7300 -subj "/CN=$$NAME CA" \
                  -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign,digitalSignature
                create "$$NAME-ca" kubernetes.io/tls "$$(entry tls.crt ca.crt),$$(entry tls.key ca.key)"
              fi
              certify -keyout tls.key -out tls.crt -days 1825 -subj "/CN=$$NAME" -CA ca.crt -CAkey ca.key \
                -addext basicConstraints=critical,CA:FALSE -addext keyUsage=critical,digitalSignature \
                -addext extendedKeyUsage=serverAuth,clientAuth -addext "subjectAltName=$$NAMES"
              data=$$(entry tls.crt tls.crt),$$(entry tls.key tls.key)
              names="\"checksum/names\":\"$$CHECKSUM\""
              if $$stored; then
                call PATCH "$$secrets/$$TLS_SECRET" "{\"metadata\":{\"annotations\":{$$names}},\"data\":{$$data}}"
                echo "The Secret $$TLS_SECRET has a certificate for the new names."
              else
                create "$$TLS_SECRET" kubernetes.io/tls "$$data,$$(entry ca.crt ca.crt)" "$$names"
              fi
          env:
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - { name: ACCOUNT, value: /var/run/secrets/kubernetes.io/serviceaccount }
            - { name: NAME, value: "raftcluster" }
            - { name: LABELS, value: "{\"app.kubernetes.io/name\":\"raftcluster\"}" }
            - { name: ADMIN_SECRET, value: raftcluster-admin }
            - { name: TLS_SECRET, value: raftcluster-tls }
            - { name: NAMES, value: "DNS:*.raftcluster-nodes.$(NAMESPACE).svc.cluster.local,DNS:*.raftcluster-nodes.$(NAMESPACE).svc,DNS:raftcluster-0,DNS:raftcluster-1,DNS:raftcluster-2,DNS:raftcluster-3,DNS:raftcluster-4,DNS:raftcluster-5,DNS:raftcluster-6,DNS:raftcluster-7,DNS:raftcluster-8,DNS:raftcluster,DNS:raftcluster.$(NAMESPACE),DNS:raftcluster.$(NAMESPACE).svc,DNS:raftcluster.$(NAMESPACE).svc.cluster.local,DNS:raftcluster-leaderless,DNS:raftcluster-leaderless.$(NAMESPACE),DNS:raftcluster-leaderless.$(NAMESPACE).svc,DNS:raftcluster-leaderless.$(NAMESPACE).svc.cluster.local,DNS:localhost" }
            - { name: CHECKSUM, value: "3a64640498717dfe5f7989a1c8e47e4e0a88ae3238a8303828172d091bce5f2b" }
          resources:
            requests: { cpu: 50m, memory: 32Mi }
            limits: { memory: 128Mi }
          volumeMounts: [{ name: tmp, mountPath: /tmp }]
      volumes: [{ name: tmp, emptyDir: { medium: Memory } }]
