# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# What a new release gets by default. Give this file to a release that began without it. See docs/kubernetes.md.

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
gateway:
  enabled: true
backup:
  enabled: true
