apiVersion: v2
name: raftcluster
description: A replicated store. Three or more nodes, with TLS and tokens.
type: application
version: 0.8.0
appVersion: "0.8.0"
# The pods' preStop hook uses the action 'sleep'.
kubeVersion: ">=1.30.0-0"
