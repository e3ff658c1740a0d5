{{- $name := include "segue.name" . -}}
{{- $volumes := .Values.persistence.enabled }}
{{- if and $volumes (not .Values.releases) }}
{{- fail "persistence needs releases: a StatefulSet cannot start a new pod beside an old one, so each release gets its own" }}
{{- end }}
{{- range $i, $w := include "segue.workloads" . | fromJsonArray }}
{{- $expect := "0" }}
{{- if and (eq $i 0) (not $.Values.keepers.replicas) }}
{{- $expect = include "segue.expect" (dict "root" $ "component" "service" "replicas" $.Values.replicas) }}
{{- end }}
---
apiVersion: apps/v1
kind: {{ ternary "StatefulSet" "Deployment" $volumes }}
metadata:
  name: {{ $w.name }}
  labels: {{ toJson $w.labels }}
spec:
  {{- if not $.Values.autoscaled }}
  replicas: {{ $.Values.replicas }}
  {{- end }}
  minReadySeconds: {{ $.Values.minReadySeconds }}
  selector:
    matchLabels: {{ toJson $w.labels }}
  {{- if $volumes }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # they wait for each other
  volumeClaimTemplates:
    {{- include "segue.claim" $.Values.persistence | nindent 4 }}
  {{- else }}
  progressDeadlineSeconds: {{ $.Values.progressDeadlineSeconds }}
  strategy:
    type: RollingUpdate
    # An old pod stops only after a new one can take its state.
    rollingUpdate: {maxSurge: {{ toJson $.Values.maxSurge }}, maxUnavailable: 0}
  {{- end }}
  template:
    {{- include "segue.pod" (dict
      "root" $ "component" "service" "labels" $w.labels "image" (printf "%s:%s" $.Values.image.repository $w.tag)
      "memory" $.Values.memory "cpu" $.Values.cpu "expect" $expect "settings" $w.settings "env" $w.env) | nindent 4 }}
{{- end }}
