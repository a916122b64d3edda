# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: meta
spec:
  template:
    spec:
      containers:
        - name: meta
          env:
            - {name: INFLUXDB_META_ALLOW_INSECURE, value: "false"}
            - {name: INFLUXDB_META_HTTPS_ENABLED, value: "true"}
            - {name: INFLUXDB_META_HTTPS_CERTIFICATE, value: /run/tls/tls.crt}
            - {name: INFLUXDB_META_HTTPS_PRIVATE_KEY, value: /run/tls/tls.key}
            # Both the server and influxd-ctl read this variable.
            - {name: SSL_CERT_FILE, value: /run/tls/ca.crt}
          startupProbe:
            httpGet: {scheme: HTTPS}
          livenessProbe:
            httpGet: {scheme: HTTPS}
          readinessProbe:
            httpGet: {scheme: HTTPS}
          volumeMounts:
            - {name: tls, mountPath: /run/tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: meta-tls, defaultMode: 0440}
