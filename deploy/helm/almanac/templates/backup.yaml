{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if .Values.backup.enabled }}
{{- $labels := include "almanac.labels" (list . "backup") }}
{{- $bucket := (.Values.backup.s3).url }}
{{- if not $bucket }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{ $labels }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "almanac.claim" .Values.backup | nindent 2 }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{ $labels }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A backup with doubts exits with 3 and fails the Job. A repetition would prune older backups.
      backoffLimit: 0
      # The next run resumes a backup that this limit has ended.
      activeDeadlineSeconds: 82800
      template:
        metadata:
          labels: {{ $labels }}
        spec:
          {{- include "almanac.pod" (list . .Values.meta) | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "almanac.container" .Values.meta | nindent 14 }}
              {{- include "almanac.tool" . | nindent 14 }}
                - {name: TMPDIR, value: /backups}
              {{- if $bucket }}
                {{- with .Values.backup.s3.addressingStyle }}
                - {name: AWS_S3_ADDRESSING_STYLE, value: {{ quote . }}}
                {{- end }}
              envFrom:
                - secretRef: {name: {{ required "backup.s3.url needs backup.s3.secretName" .Values.backup.s3.secretName | quote }}}
              {{- end }}
              command:
                - /bin/bash
                - /run/setup/account.sh
                - tool
                - /usr/bin/influxd-ctl
                - backup
                - -keep={{ int .Values.backup.keep }}
                {{- if include "almanac.tls" . }}
                - -data-tls
                {{- end }}
                - {{ $bucket | default "/backups/cluster" | quote }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: setup, mountPath: /run/setup, readOnly: true}
                {{- include "almanac.tlsMount" . | nindent 16 }}
          volumes:
            - {name: setup, configMap: {name: {{ .Release.Name }}-setup}}
            {{- if $bucket }}
            - {name: backups, emptyDir: {}}
            {{- else }}
            - {name: backups, persistentVolumeClaim: {claimName: {{ .Release.Name }}-backup}}
            {{- end }}
            {{- include "almanac.tlsVolume" . | nindent 12 }}
{{- end }}
