# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The values for production, on top of values.yaml. They need three Kubernetes nodes. See docs/kubernetes.md.

# No two meta servers, and no two data nodes, share a Kubernetes node. A pod without a node of its own stays Pending.
meta:
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: almanac-meta
              app.kubernetes.io/instance: "{{ .Release.Name }}"
data:
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: almanac-data
              app.kubernetes.io/instance: "{{ .Release.Name }}"

# Without gateways, a query can lack points after a pod's restart.
gateway:
  enabled: true

# To a claim, every night. A bucket also survives the loss of the Kubernetes cluster, so set backup.s3 if you have one.
backup:
  enabled: true
