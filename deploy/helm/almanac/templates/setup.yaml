{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" .Release.Name) }}
{{- fail "the release's name becomes part of host names: use at most 40 characters of a-z, 0-9 and -, and begin with a letter" }}
{{- end }}
{{- if eq .Values.adminUser "almanac" }}
{{- fail "the chart sets the password of the user almanac: create another admin for yourself, and set adminUser to its name" }}
{{- end }}
{{- $labels := include "almanac.labels" (list . "setup") }}
{{- if not .Values.existingSecret }}
{{- $stored := dig "data" dict (lookup "v1" "Secret" .Release.Namespace (print .Release.Name "-secrets")) }}
{{- $generated := dict "metrics-user" (b64enc "prometheus") }}
{{- range list "internal-shared-secret" "admin-password" "metrics-password" }}
{{- $_ := set $generated . (get $stored . | default (randAlphaNum 48 | b64enc)) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "almanac.secret" . }}
  labels: {{ $labels }}
  # The volumes outlive the release, and hold users with these passwords.
  annotations: {helm.sh/resource-policy: keep}
data: {{ toJson $generated }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-setup
  labels: {{ $labels }}
data:
  {{- $servers := list }}
  {{- range until (int .Values.meta.replicas) }}
  {{- $servers = append $servers (printf "%s-meta-%d.%s-meta.%s.svc:8091" $.Release.Name . $.Release.Name $.Release.Namespace) }}
  {{- end }}
  # It is not in the pods' templates, so that a change of meta.replicas restarts no pod.
  meta-servers: {{ join "," $servers | quote }}
  # The next chart checks the servers' versions if it finds another one here.
  chart-version: {{ .Chart.Version | quote }}
  {{- (.Files.Glob "files/{account.sh,index.sh,influxdb.conf,repair.sh,setup.sh,start.sh}").AsConfig | nindent 2 }}
---
# Not a hook: `helm install --wait` runs hooks once the data nodes are ready, and they wait for the admin.
apiVersion: batch/v1
kind: Job
metadata:
  {{- $spec := include "almanac.setupJob" . }}
  # A Job cannot be changed, and the revision is always 1 with `helm template`.
  name: {{ .Release.Name }}-setup-{{ .Release.Revision }}-{{ sha256sum $spec | trunc 8 }}
  labels: {{ $labels }}
spec:
  {{- $spec }}

{{- define "almanac.setupJob" }}
  template:
    metadata:
      labels: {{ include "almanac.labels" (list . "setup") }}
    spec:
      {{- include "almanac.pod" (list . .Values.meta) | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: setup
          {{- include "almanac.container" .Values.meta | nindent 10 }}
          {{- include "almanac.tool" . | nindent 10 }}
            - {name: ADMIN_USER, value: {{ .Values.adminUser | quote }}}
            {{- include "almanac.fromSecret" (list . "ADMIN_PASSWORD" "admin-password") | nindent 12 }}
            {{- if .Values.serviceMonitor.enabled }}
            {{- include "almanac.fromSecret" (list . "METRICS_USER" "metrics-user") | nindent 12 }}
            {{- include "almanac.fromSecret" (list . "METRICS_PASSWORD" "metrics-password") | nindent 12 }}
            {{- end }}
            {{- range $part := list "meta" "data" }}
            {{- with include "almanac.addresses" (list $ $part (include "almanac.running" (list $ $part)) (get $.Values $part).replicas) }}
            - {name: NEW_{{ upper $part }}_NODES, value: {{ quote . }}}
            {{- end }}
            {{- end }}
            {{- if (.Values.scaling).rebalance }}
            - {name: REBALANCE, value: "true"}
            {{- end }}
          command: [/bin/bash, /run/setup/setup.sh, release]
          volumeMounts:
            - {name: setup, mountPath: /run/setup, readOnly: true}
            {{- include "almanac.tlsMount" . | nindent 12 }}
            {{- if and .Values.backup.enabled (not (.Values.backup.s3).url) }}
            # Most storage classes bind a claim at its first use, and `helm --wait` waits for that.
            - {name: backups, mountPath: /backups}
            {{- end }}
      volumes:
        - {name: setup, configMap: {name: {{ .Release.Name }}-setup}}
        {{- include "almanac.tlsVolume" . | nindent 8 }}
        {{- if and .Values.backup.enabled (not (.Values.backup.s3).url) }}
        - {name: backups, persistentVolumeClaim: {claimName: {{ .Release.Name }}-backup}}
        {{- end }}
{{- end }}
