{{- $name := include "segue.name" . -}}
# An evicted node hands off its state and its vote before the next one is evicted.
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
