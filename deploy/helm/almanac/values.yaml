# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The defaults are for production, and need three Kubernetes nodes. For one, add values-trial.yaml. See docs/kubernetes.md.

imagePullSecrets: []

# A Secret with the keys internal-shared-secret and admin-password, and for the ServiceMonitor metrics-user and
# metrics-password. Empty: the chart generates one. Set it if your tool only renders the chart, as Argo CD does.
# With it, a new release needs tls.secretName or tls.enabled.
existingSecret: ""

# The first admin. It is created only while the cluster has no admin but `almanac`, which the chart maintains.
adminUser: admin

meta:
  # Almanac has no public image. Build it, and push it to your registry.
  image: almanac-meta:0.13.0
  replicas: 3
  storage: 2Gi
  # Empty: the cluster's default class.
  storageClass: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  # Further settings, such as INFLUXDB_SHARDS_HEAL_AFTER: 1h.
  env: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  # Further labels of the StatefulSet's pods.
  podLabels: {}
  # Without a podAntiAffinity, a running release keeps its own, and a new one gets that of values-production.yaml,
  # which requires a Kubernetes node for each pod. It may use templates.
  affinity: {}
  # They replace the constraint of zones.enabled, and may use templates.
  topologySpreadConstraints: []
  # The Jobs get this and the two contexts too.
  priorityClassName: ""
  # If set, it replaces the whole default: runAsNonRoot, the user, group and fsGroup 1500, and seccomp's RuntimeDefault.
  podSecurityContext: {}
  # Of each container. If set, it replaces the whole default: a read-only root, no capability and no escalation.
  securityContext: {}

data:
  image: docker.io/chengshiwen/influxdb:1.8.11-c1.2.0-data
  replicas: 2
  storage: 20Gi
  storageClass: ""
  resources:
    requests: {cpu: 500m, memory: 1Gi}
  # Further settings, such as INFLUXDB_DATA_CACHE_MAX_MEMORY_SIZE: 2g. They override files/influxdb.conf.
  env: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  # As for meta.
  podLabels: {}
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ""
  # For deletes, the node and its gateway must run as one user. So name a runAsUser here, unless your platform assigns one.
  podSecurityContext: {}
  securityContext: {}
  # Of the Service that takes writes and queries.
  serviceType: ClusterIP
  serviceAnnotations: {}
  # A new pod has a new address, and is not ready for this long. A rollout must not stop the next pod before all nodes
  # can reach this one, so set it to the time that your DNS caches an address.
  startDelaySeconds: 30
  # A pod that is told to stop leaves the Service, and then serves its last requests for this long.
  stopDelaySeconds: 10

gateway:
  # Runs influxd-gateway from meta.image in each data pod, in front of both of its node's ports. Without it, a query can
  # lack points, and a user can see more than it was granted. See docs/gateway.md.
  enabled: true
  # It uses about 20 MiB, and up to 200 MiB with 1,000 slow clients. While it is down, so is its node.
  resources:
    requests: {cpu: 250m, memory: 256Mi}

# All other containers of the data pods, and the Jobs, including the backup.
helpers:
  resources:
    requests: {cpu: 10m, memory: 32Mi}

# What `helm upgrade` does when meta.replicas or data.replicas changes.
scaling:
  # The time to drain and remove nodes. Keep it 30 s below Helm's --timeout, which is 300 s by default.
  timeoutSeconds: 270
  # Moves existing shards to new data nodes.
  rebalance: false

tls:
  # true or false. Unset: a new release gets TLS on every port, and a running one keeps what it has.
  enabled: null
  # A Secret with tls.crt, tls.key and ca.crt, which turns on TLS. Empty: a running release keeps its Secret, and
  # otherwise the chart generates one.
  secretName: ""

zones:
  # Spreads the pods, and the replicas of each shard, over the zones. Adds a ClusterRole that can get nodes.
  enabled: false
  nodeLabel: topology.kubernetes.io/zone

backup:
  enabled: true
  schedule: 0 2 * * *
  keep: 7
  storage: 50Gi
  storageClass: ""
  # With a url, backups go to that bucket, and no claim is created.
  s3:
    # Such as s3://bucket/influxdb.
    url: ""
    # A Secret whose keys become variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and AWS_REGION or AWS_ENDPOINT_URL.
    secretName: ""
    # virtual, path or auto. Aliyun OSS and Tencent COS need virtual.
    addressingStyle: ""

# Both need the Prometheus Operator. Their labels must match the selectors of your Prometheus.
serviceMonitor:
  enabled: false
  labels: {}
prometheusRule:
  enabled: false
  labels: {}

networkPolicy:
  # Port 8088 of a data node has no authentication. Only this policy keeps other pods away from it.
  enabled: true
  # The peers that may reach ports 8086 and 8091, which need a password. Empty: all.
  clients: []
