apiVersion: v2
name: segue
description: A service built with Segue. Changing its image starts a canary rollout that keeps its in-memory state.
type: application
version: 0.8.0
kubeVersion: ">=1.30.0-0"
