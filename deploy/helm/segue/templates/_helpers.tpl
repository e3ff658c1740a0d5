{{/*
With --reuse-values, Helm takes the defaults of the installed chart in place of values.yaml, and stores them again.
An installation thus has those of its first chart for ever. This adds what they lack, with the behavior that it had.
Every template includes it first.
*/}}
{{- define "segue.defaults" -}}
{{- $added := dict
  "production" "auto" "autoscaled" false "ports" (list) "minReadySeconds" 10 "spreadOverZones" true
  "gateway" (dict "enabled" true "token" false)
  "postgres" (dict "enabled" false "variable" "DATABASE_URL" "secretKey" "database-url")
  "persistence" (dict "enabled" false "storage" "10Gi" "storageClassName" "") -}}
{{- range $key, $default := $added -}}
{{- if not (hasKey $.Values $key) -}}
{{- $_ := set $.Values $key $default -}}
{{- else if kindIs "map" $default -}}
{{- $given := get $.Values $key -}}
{{- range $field, $value := $default -}}
{{- if not (hasKey $given $field) }}{{ $_ := set $given $field $value }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "segue.name" -}}
{{- $name := default .Release.Name .Values.name -}}
{{- if gt (len $name) 40 -}}
{{- fail (printf "the name %q has more than 40 characters; set a shorter one with --set name=" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* The formation ConfigMap before an upgrade, as JSON. It is empty at an install, and without a cluster. */}}
{{- define "segue.installed" -}}
{{- $name := printf "%s-formation" (include "segue.name" .) -}}
{{- if .Release.IsInstall }}{}{{ else }}{{ lookup "v1" "ConfigMap" .Release.Namespace $name | toJson }}{{ end -}}
{{- end -}}

{{/*
"true" if the service protects its state, otherwise empty. With "auto" it does, unless an upgrade finds an installation
without protection, whose pods may lack the memory for mirrors. The formation ConfigMap remembers it.
*/}}
{{- define "segue.production" -}}
{{- $installed := include "segue.installed" . | fromJson -}}
{{- $own := regexMatch `(?i)"(segue_|--?)production(=true)?"` (toJson (list .Values.env .Values.args .Values.releases)) -}}
{{- if ne (toString .Values.production) "auto" -}}
{{- if .Values.production }}true{{ end -}}
{{- else if or (not $installed) (dig "metadata" "annotations" "segue/production" "" $installed) $own -}}
true
{{- end -}}
{{- end -}}

{{/*
The durability of a service whose settings name none: "sync" from the moment that it gets protection. The formation
ConfigMap remembers it, because pods that lost the setting would stay unready beside durable ones. An installation
that already had protection without a level gets none, and so has the default of its image.
*/}}
{{- define "segue.durability" -}}
{{- $remembered := include "segue.installed" . | fromJson | dig "metadata" "annotations" (dict) -}}
{{- $new := and (include "segue.production" .) (not (get $remembered "segue/production")) -}}
{{- get $remembered "segue/durability" | default (ternary "sync" "" (not (empty $new))) -}}
{{- end -}}

{{/* The service's workloads as a JSON array. Each has name, labels, tag, settings and env. */}}
{{- define "segue.workloads" -}}
{{- $name := include "segue.name" . -}}
{{- $workloads := list -}}
{{- $taken := dict -}}
{{- range $entry := default (list .Values.image.tag) .Values.releases -}}
{{- if kindIs "string" $entry }}{{ $entry = dict "tag" $entry }}{{ end -}}
{{- $labels := dict "app.kubernetes.io/name" $name "app.kubernetes.io/component" "service" -}}
{{- $settings := deepCopy $.Values.settings -}}
{{- range $key, $value := $entry.settings }}{{ $_ := set $settings $key $value }}{{ end -}}
{{- $env := default (list) $entry.env -}}
{{- $own := dict -}}
{{- range $env }}{{ $_ := set $own .name true }}{{ end -}}
{{- $shared := list -}}
{{- range $.Values.env }}{{ if not (hasKey $own .name) }}{{ $shared = append $shared . }}{{ end }}{{ end -}}
{{- $object := $name -}}
{{- if $.Values.releases -}}
{{- $version := $entry.tag -}}
{{- with $entry.revision -}}
{{- $version = printf "%s-%s" $version . -}}
{{- $_ := set $settings "config-revision" . -}}
{{- end -}}
{{- $_ := set $labels "app.kubernetes.io/version" $version -}}
{{- $_ := unset $settings "auto-rollout" -}}
{{- $object = printf "%s-%s" $name (regexReplaceAll "[^a-z0-9]+" (lower $version) "-") -}}
{{- end -}}
{{- if hasKey $taken $object -}}
{{- fail (printf "two entries of releases are both named %s; give one a revision" $object) -}}
{{- end -}}
{{- $_ := set $taken $object true -}}
{{- $workloads = append $workloads (dict "name" $object "labels" $labels "tag" $entry.tag "settings" $settings "env" (concat $shared $env)) -}}
{{- end -}}
{{- toJson $workloads -}}
{{- end -}}

{{/* The number of nodes that form the cluster, for a workload with so many replicas. */}}
{{- define "segue.expect" -}}
{{- if ne (toString .root.Values.expect) "auto" -}}
{{- .root.Values.expect -}}
{{- else if and (ge (int .replicas) 3) (or .root.Release.IsInstall .root.Values.postgres.enabled) -}}
{{- ternary .replicas 3 (eq .component "keeper") -}}
{{- else if not .root.Release.IsInstall -}}
0
{{- else -}}
{{- fail "a new cluster needs at least 3 replicas, or keepers" -}}
{{- end -}}
{{- end -}}

{{/*
"true" if volumes or a database may have the cluster's state. The formation ConfigMap remembers it, because they also
outlive an upgrade that omits their values by mistake. A number in expect gives them up.
*/}}
{{- define "segue.outlived" -}}
{{- if or .Values.postgres.enabled .Values.persistence.enabled .Values.keepers.replicas -}}
true
{{- else if has (toString .Values.expect) (list "auto" "0") -}}
{{- include "segue.installed" . | fromJson | dig "metadata" "annotations" "segue/outlived" "" -}}
{{- end -}}
{{- end -}}

{{/*
The number of pods that form a cluster when none of an earlier one is left, or empty if they never do. The headless
Service must be their seed, and no state may outlive the pods, except in the database that they open.
*/}}
{{- define "segue.formAgain" -}}
{{- $overridden := regexMatch `(?i)"(segue_|--?)?(join|expect)["=]` (toJson (list .Values.settings .Values.env .Values.args .Values.releases)) -}}
{{- $volumes := or .Values.persistence.enabled .Values.keepers.replicas -}}
{{- $elsewhere := or $volumes (and (include "segue.outlived" .) (not .Values.postgres.enabled)) -}}
{{- if not (or $elsewhere $overridden (eq (toString .Values.expect) "0")) -}}
{{- eq (toString .Values.expect) "auto" | ternary 3 .Values.expect -}}
{{- end -}}
{{- end -}}

{{/* The ports that clients use, as a JSON array. */}}
{{- define "segue.ports" -}}
{{- $ports := .Values.ports -}}
{{- if .Values.gateway.enabled -}}
{{- $ports = append $ports (dict "name" "gateway" "containerPort" 8080 "port" .Values.service.port) -}}
{{- end -}}
{{- $taken := dict "7946" "gossip" "7947" "data" "7950" "admin" "7951" "ops" -}}
{{- range $ports -}}
{{- if and $.Values.gateway.enabled (eq .name "http") -}}
{{- fail "the Service calls the gateway's port http; give the entry of ports another name, or set gateway.enabled=false" -}}
{{- end -}}
{{- range $key := list (toString .containerPort) (printf "%v of the Service" .port) -}}
{{- if hasKey $taken $key -}}
{{- fail (printf "port %s is used twice, also by %s; change ports or service.port, or set gateway.enabled=false" $key (get $taken $key)) -}}
{{- end -}}
{{- end -}}
{{- $_ := set $taken (toString .containerPort) .name -}}
{{- $_ := set $taken (printf "%v of the Service" .port) .name -}}
{{- end -}}
{{- /* node.Main serves its Routes at 7952 only beside the gateway and without HTTP_ADDR. Elsewhere they may be private. */ -}}
{{- $free := not (or (hasKey $taken "7952") (hasKey $taken "8000 of the Service") (has "routes" (values $taken))) -}}
{{- if and $free .Values.gateway.enabled (not (contains `"name":"HTTP_ADDR"` (toJson .Values.env))) -}}
{{- $ports = append $ports (dict "name" "routes" "containerPort" 7952 "port" 8000) -}}
{{- end -}}
{{- toJson $ports -}}
{{- end -}}

{{/* The claim template of a StatefulSet, for values with storage and storageClassName. */}}
{{- define "segue.claim" -}}
- metadata: {name: data}
  spec:
    accessModes: [ReadWriteOnce]
    {{- with .storageClassName }}
    storageClassName: {{ quote . }}
    {{- end }}
    resources: {requests: {storage: {{ quote .storage }}}}
{{- end -}}

{{/*
The pod template of a workload. It takes root, component ("service" or "keeper"), labels (of the
selector), image, resources (values with memory and cpu), workload (its name), settings and env.
*/}}
{{- define "segue.pod" -}}
{{- $values := .root.Values -}}
{{- $name := include "segue.name" .root -}}
{{- $service := eq .component "service" -}}
{{- $fixed := dict "cluster" $name "bind" "0.0.0.0:7946" "ops" "0.0.0.0:7951" "data-dir" "/data/node" -}}
{{- $gateway := and $service $values.gateway.enabled -}}
{{- if $gateway }}{{ $_ := set $fixed "gateway" "0.0.0.0:8080" }}{{ end -}}
{{- $settings := dict "admin" "127.0.0.1:7950" "join" (printf "%s-nodes:7946" $name) "cookie-file" "/run/segue/cookie" -}}
{{- if and $gateway $values.gateway.token }}{{ $_ := set $settings "gateway-token-file" "/run/segue/gateway-token" }}{{ end -}}
{{- if and $service $values.postgres.enabled -}}
{{- $_ := set $settings "durability" "sync" -}}
{{- $_ := set $settings "require-shared-store" true -}}
{{- end -}}
{{- /* A StatefulSet starts no replacement before its pod has stopped. */ -}}
{{- if and $service (not $values.persistence.enabled) }}{{ $_ := set $settings "successor-wait" "2m" }}{{ end -}}
{{- if and $service (not $values.persistence.enabled) }}{{ $_ := set $settings "ephemeral-data-dir" true }}{{ end -}}
{{- /* The node refuses gateway-no-token beside a token from another source. */ -}}
{{- $open := and $gateway (not (regexMatch "(?i)gateway.token" (toJson (list $settings .settings .env $values.args)))) -}}
{{- if $open }}{{ $_ := set $settings "gateway-no-token" true }}{{ end -}}
{{- if not (include "segue.production" .root) -}}
{{- $_ := set $settings "volatile" true -}}
{{- else if $service -}}
{{- /* An image of Segue 0.7.0 protects nothing by default, and refuses production with an open gateway. */ -}}
{{- $_ := merge $settings (ternary (dict "mirrors" 1 "backup-keep" "5,7d") (dict "production" true) $open) -}}
{{- /* Shards would wait forever for a checkpoint in a deleted emptyDir. Only settings turns on automatic rollouts. */ -}}
{{- $_ := set $settings "checkpoint" $values.persistence.enabled -}}
{{- $_ := set $settings "auto-rollout" false -}}
{{- end -}}
{{- range $key, $value := .settings -}}
{{- $flag := $key | lower | replace "_" "-" -}}
{{- if or (hasKey $fixed $flag) (has $flag (list "data" "expect" "form-again" "gateway" "machine" "production" "volatile" "zone")) -}}
{{- fail (printf "settings.%s is set by the chart; see name, expect, gateway, production and zone in values.yaml" $key) -}}
{{- end -}}
{{- $_ := set $settings $flag $value -}}
{{- end -}}
{{- if and $service (not (hasKey $settings "durability")) (not (contains "SEGUE_DURABILITY" (toJson .env))) -}}
{{- with include "segue.durability" .root }}{{ $_ := set $settings "durability" . }}{{ end -}}
{{- end -}}
{{- $revisions := and $service (not $values.persistence.enabled) -}}
metadata:
  labels:
    {{- toYaml (merge (dict) .labels $values.podLabels) | nindent 4 }}
  {{- with $values.podAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  terminationGracePeriodSeconds: {{ $values.terminationGracePeriodSeconds }}
  # A Service named "segue" would otherwise add variables that look like settings.
  enableServiceLinks: false
  automountServiceAccountToken: {{ not (empty $values.serviceAccountName) }}
  {{- range $field := list "serviceAccountName" "priorityClassName" "imagePullSecrets" "nodeSelector" "tolerations" }}
  {{- with get $values $field }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532 # grants access to the cookie
    seccompProfile: {type: RuntimeDefault}
  # The constraints below ignore machines without a zone label.
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {{ toJson .labels }}
  topologySpreadConstraints:
    {{- range $key := ternary (list "topology.kubernetes.io/zone" "kubernetes.io/hostname") (list "kubernetes.io/hostname") $values.spreadOverZones }}
    - maxSkew: 1
      topologyKey: {{ $key }}
      whenUnsatisfiable: {{ $values.whenUnsatisfiable }}
      labelSelector:
        matchLabels: {{ toJson $.labels }}
      {{- if $revisions }}
      # Without it, old pods count too, and the new ones can end up on one machine.
      matchLabelKeys: [pod-template-hash]
      {{- end }}
    {{- end }}
  containers:
    - name: {{ .component }}
      image: {{ quote .image }}
      imagePullPolicy: {{ $values.image.pullPolicy }}
      {{- if not $service }}
      command: {{ toJson $values.keepers.command }}
      {{- else if $values.args }}
      args: {{ toJson $values.args }}
      {{- end }}
      env:
        - {name: SEGUE_EXPECT, valueFrom: {configMapKeyRef: {name: {{ $name }}-formation, key: {{ quote .workload }}, optional: true}}}
        - {name: SEGUE_FORM_AGAIN, valueFrom: {configMapKeyRef: {name: {{ $name }}-formation, key: "{{ .workload }}.again", optional: true}}}
        - {name: SEGUE_HELM_RELEASE, value: "{{ .root.Release.Namespace }}/{{ .root.Release.Name }}"}
        - {name: SEGUE_MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        {{- if $values.zone }}
        - {name: SEGUE_ZONE, value: {{ quote $values.zone }}}
        {{- else }}
        - {name: SEGUE_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
        {{- end }}
        {{- if and $service (has (get $settings "auto-rollout" | toString | lower) (list "true" "yes" "on" "1")) (not (hasKey $settings "config-revision")) }}
        # Any change of this template is a release, and passes the gates.
        - {name: SEGUE_CONFIG_REVISION, valueFrom: {fieldRef: {fieldPath: "metadata.labels['pod-template-hash']"}}}
        {{- end }}
        {{- range $flag, $value := merge $settings $fixed }}
        - name: SEGUE_{{ $flag | upper | replace "-" "_" }}
          {{- if kindIs "slice" $value }}
          value: {{ join "," $value | toJson }}
          {{- else if kindIs "string" $value }}
          value: {{ toJson $value }}
          {{- else }}
          value: {{ toJson $value | quote }}
          {{- end }}
        {{- end }}
        {{- if and $service $values.postgres.enabled }}
        - name: {{ $values.postgres.variable }}
          valueFrom: {secretKeyRef: {name: {{ default $name $values.secretName | quote }}, key: {{ quote $values.postgres.secretKey }}}}
        {{- end }}
        {{- range .env }}
        - {{ toJson . }}
        {{- end }}
      ports:
        - {name: gossip-tcp, containerPort: 7946}
        - {name: gossip-udp, containerPort: 7946, protocol: UDP}
        - {name: data, containerPort: 7947}
        - {name: ops, containerPort: 7951}
        {{- range ternary (include "segue.ports" .root | fromJsonArray) (list) $service }}
        - {name: {{ quote .name }}, containerPort: {{ .containerPort }}}
        {{- end }}
      # A node that has not joined owns nothing, so it may be restarted after 10 minutes.
      startupProbe:
        httpGet: {path: /startupz, port: ops}
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 300
      livenessProbe:
        httpGet: {path: /livez, port: ops}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: /readyz, port: ops}
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 2
      {{- if $service }}
      lifecycle:
        # Gives Services time to remove the pod.
        preStop:
          sleep: {seconds: 5}
      {{- end }}
      resources:
        requests:
          cpu: {{ quote .resources.cpu }}
          memory: {{ .resources.memory }}
          {{- with .resources.ephemeralStorage }}
          ephemeral-storage: {{ quote . }}
          {{- end }}
        limits:
          memory: {{ .resources.memory }}
          {{- with .resources.cpuLimit }}
          cpu: {{ quote . }}
          {{- end }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: secrets, mountPath: /run/segue, readOnly: true}
        - {name: data, mountPath: /data}
        - {name: tmp, mountPath: /tmp}
        {{- range ternary $values.volumeMounts (list) $service }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - name: secrets
      secret: {secretName: {{ default $name $values.secretName | quote }}, defaultMode: 256} # 0400
    - {name: tmp, emptyDir: {}}
    {{- if $revisions }}
    - {name: data, emptyDir: {}}
    {{- end }}
    {{- if $service }}
    {{- range $values.volumes }}
    - {{ toJson . }}
    {{- end }}
    {{- end }}
{{- end -}}
