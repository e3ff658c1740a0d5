{{- include "segue.defaults" . -}}
{{- $name := include "segue.name" . -}}
{{- $kept := or .Values.persistence.enabled .Values.postgres.enabled -}}
{{- if and .Release.IsInstall (include "segue.production" .) (not $kept) (not .Values.ephemeralState) -}}
{{- fail (print
  "a scale to zero or an uninstall would delete the state: set persistence.enabled=true or postgres.enabled=true, "
  "or accept that loss with ephemeralState=true. If \"helm template\" renders a running service that has no mirrors yet, "
  "leave memory for twice its state, or keep it unprotected with production=false") -}}
{{- end -}}
{{- $founder := (include "segue.workloads" . | fromJsonArray | first).name -}}
{{- $nodes := dict "root" . "component" "service" "replicas" .Values.replicas -}}
{{- if .Values.keepers.replicas -}}
{{- $founder = printf "%s-keeper" $name -}}
{{- $nodes = dict "root" . "component" "keeper" "replicas" .Values.keepers.replicas -}}
{{- end -}}
{{- $expect := include "segue.expect" $nodes -}}
# SEGUE_EXPECT and SEGUE_FORM_AGAIN of the workload that may form the cluster. The first changes after the install,
# which in a pod template would restart the pods.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-formation
  labels: {app.kubernetes.io/name: {{ quote $name }}}
  {{- $remembered := dict }}
  {{- if include "segue.production" . }}
  {{- $_ := set $remembered "segue/production" "true" }}
  {{- else }}
  # The service runs with --volatile, so by default a crash loses state; set production=true.
  {{- end }}
  {{- with include "segue.durability" . }}
  {{- $_ := set $remembered "segue/durability" . }}
  {{- end }}
  {{- with include "segue.outlived" . }}
  {{- $_ := set $remembered "segue/outlived" . }}
  {{- end }}
  {{- with $remembered }}
  annotations: {{ toJson . }}
  {{- end }}
data:
  {{ quote $founder }}: {{ eq $expect "0" | ternary "" $expect | quote }}
  {{- with include "segue.formAgain" . }}
  "{{ $founder }}.again": {{ quote . }}
  {{- end }}
