# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: meta
  labels: {app.kubernetes.io/name: almanac-meta}
spec:
  serviceName: meta
  replicas: 3
  # No pod is ready without a quorum, so the first pod must not hold back the others.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app.kubernetes.io/name: almanac-meta}
  template:
    metadata:
      labels: {app.kubernetes.io/name: almanac-meta}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        runAsUser: 1500
        runAsGroup: 1500
        fsGroup: 1500
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: almanac-meta}
      containers:
        - name: meta
          image: almanac-meta
          imagePullPolicy: IfNotPresent
          command: [/usr/bin/influxd-meta, run, -config, /dev/null]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - {name: INFLUXDB_HOSTNAME, value: $(POD_NAME).meta.$(POD_NAMESPACE).svc}
            # Not the headless Service: it omits a pod without an address, so the others could found a second cluster.
            - name: INFLUXDB_META_JOIN
              value: "meta-0.meta.$(POD_NAMESPACE).svc:8091,meta-1.meta.$(POD_NAMESPACE).svc:8091,\
                meta-2.meta.$(POD_NAMESPACE).svc:8091"
            - {name: INFLUXDB_META_DIR, value: /var/lib/influxdb/meta}
            - {name: INFLUXDB_META_AUTH_ENABLED, value: "true"}
            - name: INFLUXDB_META_INTERNAL_SHARED_SECRET
              valueFrom:
                secretKeyRef: {name: meta, key: internal-shared-secret}
            # Present only while the secret is being changed; see docs/security.md.
            - name: INFLUXDB_META_PREVIOUS_SHARED_SECRETS
              valueFrom:
                secretKeyRef: {name: meta, key: previous-shared-secrets, optional: true}
            - {name: INFLUXDB_META_NEW_USER_RIGHTS, value: none}
            # For `kubectl exec meta-0 -- influxd-ctl -auth-type jwt ...`.
            - name: INFLUXD_CTL_SECRET
              valueFrom:
                secretKeyRef: {name: meta, key: internal-shared-secret}
            # Accepts traffic without TLS. The overlay in ../tls turns this off.
            - {name: INFLUXDB_META_ALLOW_INSECURE, value: "true"}
            # Some clusters inject HTTP_PROXY. Requests between nodes must not use it.
            - {name: NO_PROXY, value: "*"}
          ports:
            - {name: http, containerPort: 8091}
            - {name: raft, containerPort: 8089}
          readinessProbe:
            httpGet: {path: /ready, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # Allows five minutes to load a large state.
          startupProbe:
            httpGet: {path: /live, port: http}
            periodSeconds: 2
            failureThreshold: 150
          # Not /ready or /ping: both fail without a quorum, and a restart does not help then.
          livenessProbe:
            httpGet: {path: /live, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 100m, memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/influxdb/meta}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
