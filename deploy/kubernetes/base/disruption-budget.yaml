# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Node drains evict one server at a time, which keeps the quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: meta
  labels: {app.kubernetes.io/name: almanac-meta}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: almanac-meta}
