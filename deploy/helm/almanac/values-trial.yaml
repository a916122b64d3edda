# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# For a trial on one small Kubernetes node, without backups. The loss of that node loses the cluster.

meta:
  resources:
    requests: {cpu: 50m, memory: 64Mi}
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                app.kubernetes.io/name: almanac-meta
                app.kubernetes.io/instance: "{{ .Release.Name }}"
data:
  resources:
    requests: {cpu: 50m, memory: 256Mi}
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                app.kubernetes.io/name: almanac-data
                app.kubernetes.io/instance: "{{ .Release.Name }}"
backup:
  enabled: false

gateway:
  resources:
    requests: {cpu: 50m, memory: 128Mi}
