# Names the objects and the Segue cluster. Default: the Helm release. Never change it later.
name: ""

image:
  repository: segue-donation
  tag: "1.0.0"
  pullPolicy: IfNotPresent
imagePullSecrets: []
args: []

# Protects the state: each write is synced to disk and mirrored, and a backup precedes each rollout. Mirrors
# double the memory of the state, so "auto" leaves an installation that has no protection yet as it is, until
# you set true. false runs the nodes with --volatile. An upgrade keeps the durability; settings.durability changes it.
production: auto

# Accepts that the state ends with the last pod, as at a scale to zero or an uninstall. An install needs this,
# postgres or persistence.
ephemeralState: false

replicas: 3
# Leaves the number of replicas to an autoscaler, whose minimum must be 3. If it is turned on after
# the install, each upgrade keeps the running number; see docs/reference/chart-upgrades.md.
autoscaled: false

# The service's own ports. Each is added to the pods, the Service and the network policy. With the gateway on
# and no HTTP_ADDR, the Routes of node.Main need no entry: they are at the Service's port 8000. See
# docs/reference/chart.md.
ports: []
# - {name: web, containerPort: 8000, port: 8000}

# Segue's JSON gateway, at service.port.
gateway:
  enabled: true
  # Requires the token in the Secret's key "gateway-token". With false, any pod can call any handler.
  token: true

# Durability in PostgreSQL, with the level sync unless settings has another. The service opens the
# connection string in this variable with pgstore, and stays unready if it does not. After the loss of
# all pods, the cluster forms again.
postgres:
  enabled: false
  variable: DATABASE_URL
  secretKey: database-url

# A persistent volume for each pod, so that its store or checkpoint outlives it. It needs releases.
persistence:
  enabled: false
  storage: 10Gi
  storageClassName: ""

# An existing Secret with the key "cookie", mounted whole at /run/segue. Default: the name.
# Add "cookie.next" to it for a rotation, and token files for the settings below.
secretName: ""

# Number of nodes that form a new cluster: 3 or 5; 0 only joins. "auto" forms one during "helm install",
# and again once no pod of it is left, except with persistence or keepers; see docs/reference/chart.md.
# A change restarts no pod, and applies at its next start.
expect: auto

# Settings of the service's nodes, by flag name; see docs/reference/settings.md.
settings:
  auto-rollout: true
  rollout-traffic: true
  # rollout-stages: [5, 50, 100]
  rollout-gates: [answers, errors, latency]
  # Adds the gate "resources" to that list, also if you replace it.
  rollout-resources: true
  # How long the last pods serve on and wait for their replacements. Not with persistence.
  # successor-wait: 2m

# Image tags for manual rollouts with "segue rollout". Each gets its own Deployment, in place
# of the one for image.tag, and auto-rollout is turned off. An entry may have its own settings and
# env; a revision makes it another release of the same image.
releases: []
# - 1.0.0
# - {tag: 1.0.0, revision: b, settings: {call-timeout: 10s}, env: [{name: CURRENCY, value: EUR}]}

# Pods added during an update. With 100%, all old pods remain until the bake period has ended.
maxSurge: 100%
# How long a new pod must be ready before an old one stops, so that load balancers know it.
minReadySeconds: 10
# Must exceed the rehearsal, the first hook, the stage times and the bake period together.
progressDeadlineSeconds: 900
# Must exceed the preStop delay plus the grace period; raise it with drain-timeout.
terminationGracePeriodSeconds: 390

# Both request and limit, because an evicted pod loses its unmirrored state. A node derives
# GOMEMLIMIT from it, also after a resize. Whole Mi or Gi.
memory: 256Mi
cpu: 250m
# At least cpu. Default: no limit.
cpuLimit: ""
# The request of ephemeral-storage, such as 2Gi, for the store and the Raft log in the pod's emptyDir.
# It is no limit, because Kubernetes evicts a pod above its limit without time for a handoff.
ephemeralStorage: ""
# An existing PriorityClass for all pods, so that others are preempted and evicted first.
priorityClassName: ""

# Failure domain of all pods. Default: the pod's topology.kubernetes.io/zone label, which
# Kubernetes copies from its node since 1.35.
zone: ""
# Set it to false if machines have no zone label.
spreadOverZones: true
# DoNotSchedule or ScheduleAnyway, if a revision's pods cannot be spread over zones and machines.
whenUnsatisfiable: ScheduleAnyway

service:
  type: ClusterIP
  port: 80

# Admits only the cluster's pods to the gossip and data ports, and anyone to the others.
networkPolicy: true

# Voters that host nothing, so that releases come and go without a change of voters.
keepers:
  replicas: 0 # 0, 3 or 5
  # An image with the CLI. Pin it, or keepers restart with every release. Default: the service's.
  image: ""
  command: [/segue, keeper]
  memory: 128Mi
  cpu: 50m
  cpuLimit: ""
  ephemeralStorage: ""
  storage: 1Gi
  storageClassName: ""

# A mesh sidecar must not carry ports 7946 and 7947, and must outlive the drain: a proxy that
# exits at SIGTERM cuts off the handoff. Use a native sidecar, and annotations such as these:
#   traffic.sidecar.istio.io/excludeInboundPorts: "7946,7947"
#   traffic.sidecar.istio.io/excludeOutboundPorts: "7946,7947"
#   config.linkerd.io/skip-inbound-ports: "7946,7947"
#   config.linkerd.io/skip-outbound-ports: "7946,7947"
podAnnotations: {}
podLabels: {}
serviceAccountName: ""
nodeSelector: {}
tolerations: []

# Added to the service's pods.
env: []
volumes: []
volumeMounts: []
