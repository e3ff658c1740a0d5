{{- include "segue.defaults" . -}}
{{- $name := include "segue.name" . -}}
# Seeds. New nodes stay unready during a canary, and none is ready before the cluster has formed.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {app.kubernetes.io/name: {{ quote $name }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: {{ quote $name }}}
  ports:
    - {name: gossip-tcp, port: 7946, targetPort: gossip-tcp}
    - {name: gossip-udp, port: 7946, targetPort: gossip-udp, protocol: UDP}
    - {name: data, port: 7947, targetPort: data}
{{- with include "segue.ports" . | fromJsonArray }}
---
# Clients. Any ready node accepts any call.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ quote $name }}}
spec:
  type: {{ $.Values.service.type }}
  selector: {app.kubernetes.io/name: {{ quote $name }}, app.kubernetes.io/component: service}
  ports:
    {{- range . }}
    - {name: {{ eq .name "gateway" | ternary "http" .name | quote }}, port: {{ .port }}, targetPort: {{ quote .name }}}
    {{- end }}
{{- end }}
