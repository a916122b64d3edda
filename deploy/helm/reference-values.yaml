# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Values for the chart influxdb-cluster of github.com/influxtsdb/helm-charts, which put Almanac in place of its meta
# servers. See docs/kubernetes.md.
meta:
  image:
    # That chart takes the tag from the data nodes' version: 1.8.11-c1.2.0-meta.
    repository: almanac-meta
  env:
    # That chart configures no authentication.
    INFLUXDB_META_ALLOW_INSECURE: "true"
  # Lets the unprivileged user write to a persistent volume. That chart applies it only with a securityContext.
  podSecurityContext:
    runAsNonRoot: true
    runAsUser: 1500
    runAsGroup: 1500
    fsGroup: 1500
    seccompProfile: {type: RuntimeDefault}
  securityContext:
    allowPrivilegeEscalation: false
    readOnlyRootFilesystem: true
    capabilities: {drop: [ALL]}
data:
  env:
    # A node that returns gets its handoff within seconds. See docs/data_nodes.md.
    INFLUXDB_HINTED_HANDOFF_RETRY_MAX_INTERVAL: 1s
    INFLUXDB_COORDINATOR_POOL_MAX_IDLE_TIME: 2s
