# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Gives each pod a stable name, and resolves to all pods so that they find each other.
apiVersion: v1
kind: Service
metadata:
  name: meta
  labels: {app.kubernetes.io/name: almanac-meta}
spec:
  clusterIP: None
  # A pod becomes ready only after the others have reached it.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: almanac-meta}
  ports:
    - {name: http, port: 8091, targetPort: http}
    - {name: raft, port: 8089, targetPort: raft}
---
# For tools and scripts: leads to a ready pod.
apiVersion: v1
kind: Service
metadata:
  name: meta-api
  labels: {app.kubernetes.io/name: almanac-meta}
spec:
  selector: {app.kubernetes.io/name: almanac-meta}
  ports:
    - {name: http, port: 8091, targetPort: http}
