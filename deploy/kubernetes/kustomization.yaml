# Three nodes in a namespace of their own:
#
#   kubectl create namespace raftcluster
#   kubectl apply -k deploy/kubernetes
#
# Say which registry your image is in: deploy/node.dockerfile makes it. The other files are generated from the
# Helm chart, with TLS and tokens. Before you apply them to a cluster without those, see docs/operate/helm.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: raftcluster
resources:
  - services.yaml
  - config.yaml
  - disruption-budget.yaml
  - jobs.yaml
  - network-policy.yaml
  - stateful-set.yaml
images:
  - name: raftcluster-node
    newName: registry.example/raftcluster-node
    newTag: 0.8.0
