# The defaults of the first chart, that of Segue 0.2.0, as Helm has stored them.
name: ""
image:
  repository: segue-donation
  tag: "1.0.0"
  pullPolicy: IfNotPresent
imagePullSecrets: []
args: []
replicas: 3
secretName: ""
expect: auto
settings:
  auto-rollout: true
releases: []
maxSurge: 100%
progressDeadlineSeconds: 900
terminationGracePeriodSeconds: 390
memory: 256Mi
cpu: 250m
zone: ""
whenUnsatisfiable: ScheduleAnyway
service:
  type: ClusterIP
  port: 80
networkPolicy: true
keepers:
  replicas: 0 # 0, 3 or 5
  image: ""
  command: [/segue, keeper]
  memory: 128Mi
  cpu: 50m
  storage: 1Gi
  storageClassName: ""
podAnnotations: {}
podLabels: {}
serviceAccountName: ""
nodeSelector: {}
tolerations: []
env: []
volumes: []
volumeMounts: []
