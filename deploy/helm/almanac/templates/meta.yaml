{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{- $env := dict
  "INFLUXDB_HOSTNAME" (print "$(POD_NAME)." .Release.Name "-meta.$(POD_NAMESPACE).svc")
  "INFLUXDB_META_DIR" "/var/lib/influxdb/meta"
  "INFLUXDB_META_AUTH_ENABLED" "true"
  "INFLUXDB_META_NEW_USER_RIGHTS" "none"
  "INFLUXD_CTL_DATA_USER" "almanac"
  "INFLUXD_CTL_DATA_PWD_FILE" "/dev/shm/almanac-password"
  "INFLUXDB_META_ALLOW_INSECURE" (empty (include "almanac.tls" .)) }}
{{- if include "almanac.tls" . }}
{{- $env = merge $env (dict
  "INFLUXDB_META_HTTPS_ENABLED" "true"
  "INFLUXDB_META_HTTPS_CERTIFICATE" "/run/tls/tls.crt"
  "INFLUXDB_META_HTTPS_PRIVATE_KEY" "/run/tls/tls.key"
  "INFLUXDB_META_DATA_USE_TLS" "true") }}
{{- end }}
{{- if not (.Values.gateway | default dict).enabled }}
{{- $_ := set $env "INFLUXDB_SHARDS_EXPECT_GATEWAYS" "false" }}
{{- end }}
{{- if .Values.zones.enabled }}
{{- $_ := set $env "INFLUXDB_SHARDS_ZONE_LABEL" "zone" }}
{{- end }}
{{- include "almanac.statefulSet" (list . "meta") }}
      terminationGracePeriodSeconds: 15
      containers:
        - name: meta
          {{- include "almanac.container" .Values.meta | nindent 10 }}
          # The script sets debug-user, and writes the password file for `kubectl exec ... influxd-ctl`.
          command: [/bin/bash, /run/setup/account.sh, serve, /usr/bin/influxd-meta, run, -config, /dev/null]
          env:
            {{- include "almanac.podNames" . | nindent 12 }}
            {{- include "almanac.toolEnv" . | nindent 12 }}
            {{- include "almanac.fromSecret" (list . "INFLUXDB_META_INTERNAL_SHARED_SECRET" "internal-shared-secret") | nindent 12 }}
            {{- if not (hasKey (.Values.meta.env | default dict) "INFLUXDB_META_JOIN") }}
            # Not the headless Service: it omits a pod without an address, so the others could found a second cluster.
            - name: INFLUXDB_META_JOIN
              valueFrom:
                configMapKeyRef: {name: {{ .Release.Name }}-setup, key: meta-servers}
            {{- end }}
            # Present only while the secret is being changed.
            - name: INFLUXDB_META_PREVIOUS_SHARED_SECRETS
              valueFrom:
                secretKeyRef: {name: {{ include "almanac.secret" . }}, key: previous-shared-secrets, optional: true}
            {{- include "almanac.env" (list $env .Values.meta.env) | trim | nindent 12 }}
          ports:
            - {name: http, containerPort: 8091}
            - {name: raft, containerPort: 8089}
          readinessProbe:
            {{ include "almanac.httpGet" (list . "/ready") }}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # Allows five minutes to load a large state.
          startupProbe:
            {{ include "almanac.httpGet" (list . "/live") }}
            periodSeconds: 2
            failureThreshold: 150
          # Not /ready or /ping: both fail without a quorum, and a restart does not help then.
          livenessProbe:
            {{ include "almanac.httpGet" (list . "/live") }}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{ toJson .Values.meta.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/influxdb/meta}
            - {name: setup, mountPath: /run/setup, readOnly: true}
            {{- include "almanac.tlsMount" . | nindent 12 }}
      volumes:
        - {name: setup, configMap: {name: {{ .Release.Name }}-setup}}
        {{- include "almanac.tlsVolume" . | nindent 8 }}
