# Waits until the cluster exists, and then forbids another. A container reads the ConfigMap at each start, and tools
# that apply the chart leave a key alone that it does not have.
nodes=/apis/apps/v1/namespaces/$NAMESPACE/statefulsets/$NAME
until call GET "$nodes" && grep -q '"readyReplicas": *[1-9]' response; do
  sleep 2
done
call PATCH "/api/v1/namespaces/$NAMESPACE/configmaps/$NAME?fieldManager=raftcluster-mark" \
  '{"data":{"RAFT_FIRST_START":"never"}}'
echo "The cluster exists. From now on, a pod with an empty volume can only join it."
