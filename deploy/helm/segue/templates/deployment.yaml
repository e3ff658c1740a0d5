{{- include "segue.defaults" . -}}
{{- $name := include "segue.name" . -}}
{{- $volumes := .Values.persistence.enabled }}
{{- if and $volumes (not .Values.releases) }}
{{- fail "persistence needs releases: a StatefulSet cannot start a new pod beside an old one, so each release gets its own" }}
{{- end }}
{{- $kind := ternary "StatefulSet" "Deployment" $volumes }}
{{- $chart := splitList "+" .Chart.Version | first }}
{{- range $w := include "segue.workloads" . | fromJsonArray }}
{{- $live := lookup "apps/v1" $kind $.Release.Namespace $w.name }}
{{- /* Kubernetes resets the replicas to 1 when the field is removed, so only a workload that never had it omits it. */}}
{{- $omitted := and $.Values.autoscaled (or $.Release.IsInstall (dig "metadata" "annotations" "segue/replicas" "" $live)) }}
{{- /*
A restart beside another release would move shards without a rollout, so the pods of another chart stay as they are.
The annotation has the version that rendered the pod template.
*/}}
{{- $rendered := dig "metadata" "annotations" "segue/template" "" $live }}
{{- $frozen := and $live (ne $rendered $chart) (gt (len (default (list) $.Values.releases)) 1) }}
---
apiVersion: apps/v1
kind: {{ $kind }}
metadata:
  name: {{ $w.name }}
  labels: {{ toJson $w.labels }}
  annotations:
    segue/template: {{ if $frozen }}{{ quote $rendered }}{{ else }}{{ quote $chart }}{{ end }}
    {{- if $omitted }}
    segue/replicas: omitted
    {{- end }}
spec:
  {{- if not $.Values.autoscaled }}
  replicas: {{ $.Values.replicas }}
  {{- else if not $omitted }}
  replicas: {{ dig "spec" "replicas" $.Values.replicas $live }}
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
  {{- if $frozen }}
  template: {{ toJson $live.spec.template }}
  {{- else }}
  template:
    {{- include "segue.pod" (dict
      "root" $ "component" "service" "labels" $w.labels "image" (printf "%s:%s" $.Values.image.repository $w.tag)
      "resources" $.Values "workload" $w.name "settings" $w.settings "env" $w.env) | nindent 4 }}
  {{- end }}
{{- end }}
