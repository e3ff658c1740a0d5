{{- $name := include "segue.name" . -}}
{{- $volumes := .Values.persistence.enabled }}
{{- if and $volumes (not .Values.releases) }}
{{- fail "persistence needs releases: a StatefulSet cannot start a new pod beside an old one, so each release gets its own" }}
{{- end }}
{{- range $i, $tag := default (list .Values.image.tag) .Values.releases }}
{{- $labels := dict "app.kubernetes.io/name" $name "app.kubernetes.io/component" "service" }}
{{- $settings := deepCopy $.Values.settings }}
{{- $object := $name }}
{{- if $.Values.releases }}
{{- $_ := set $labels "app.kubernetes.io/version" $tag }}
{{- $_ := unset $settings "auto-rollout" }}
{{- $object = printf "%s-%s" $name (regexReplaceAll "[^a-z0-9]+" (lower $tag) "-") }}
{{- end }}
{{- $expect := "0" }}
{{- if and (eq $i 0) (not $.Values.keepers.replicas) }}
{{- $expect = include "segue.expect" (dict "root" $ "component" "service" "replicas" $.Values.replicas) }}
{{- end }}
---
apiVersion: apps/v1
kind: {{ ternary "StatefulSet" "Deployment" $volumes }}
metadata:
  name: {{ $object }}
  labels: {{ toJson $labels }}
spec:
  {{- if not $.Values.autoscaled }}
  replicas: {{ $.Values.replicas }}
  {{- end }}
  minReadySeconds: {{ $.Values.minReadySeconds }}
  selector:
    matchLabels: {{ toJson $labels }}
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
      "root" $ "component" "service" "labels" $labels "image" (printf "%s:%s" $.Values.image.repository $tag)
      "memory" $.Values.memory "cpu" $.Values.cpu "expect" $expect "settings" $settings) | nindent 4 }}
{{- end }}
