{{- include "segue.defaults" . -}}
{{- with .Values.keepers }}
{{- if .replicas }}
{{- $name := include "segue.name" $ }}
{{- $labels := dict "app.kubernetes.io/name" $name "app.kubernetes.io/component" "keeper" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-keeper
  labels: {{ toJson $labels }}
spec:
  replicas: {{ .replicas }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # they wait for each other
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    {{- include "segue.pod" (dict
      "root" $ "component" "keeper" "labels" $labels "resources" .
      "image" (default (printf "%s:%s" $.Values.image.repository $.Values.image.tag) .image)
      "workload" (printf "%s-keeper" $name)
      "settings" (pick $.Values.settings "shards" "voters" "failover-after" "fence-after" "balance-after" "ignore-silent-seeds" "log-level" "log-format")) | nindent 4 }}
  volumeClaimTemplates:
    {{- include "segue.claim" . | nindent 4 }}
{{- end }}
{{- end }}
