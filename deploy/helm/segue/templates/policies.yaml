{{- include "segue.defaults" . -}}
{{- $name := include "segue.name" . -}}
# Refuses an eviction while a pod is unavailable. It does not wait for an evicted pod's handoff once
# the replacement is ready, and does not limit updates, scaling, deletions or node-pressure evictions.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ quote $name }}}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: {{ quote $name }}}
{{- if .Values.networkPolicy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ quote $name }}}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: {{ quote $name }}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: {{ quote $name }}}
      ports:
        - {port: gossip-tcp}
        - {port: gossip-udp, protocol: UDP}
        - {port: data}
    - ports:
        {{- range include "segue.ports" . | fromJsonArray }}
        - {port: {{ quote .name }}}
        {{- end }}
        - {port: ops}
{{- end }}
