{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if (.Values.gateway).enabled }}
{{- $spec := include "almanac.imageJob" . }}
# Checks meta.image. It needs no other object, because it also runs before an install.
apiVersion: batch/v1
kind: Job
metadata:
  # A Job cannot be changed, and rendered manifests have it too.
  name: {{ .Release.Name }}-image-{{ sha256sum $spec | trunc 8 }}
  labels: {{ include "almanac.labels" (list . "image") }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- $spec }}
{{- end }}

{{- define "almanac.imageJob" }}
  backoffLimit: 0
  # Helm leaves a Job that has failed, or whose pod does not start.
  activeDeadlineSeconds: 3600
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {{ include "almanac.labels" (list . "image") }}
    spec:
      {{- include "almanac.pod" (list . .Values.meta) | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: image
          {{- include "almanac.container" .Values.meta | nindent 10 }}
          {{- include "almanac.helperResources" . | nindent 10 }}
          env:
            - name: REMEDY
              {{- if .Release.IsUpgrade }}
              value: The upgrade has changed nothing. Repeat it with --set meta.image=IMAGE.
              {{- else }}
              value: >-
                Nothing was installed. Run `helm -n {{ .Release.Namespace }} uninstall {{ .Release.Name }}`,
                and install with --set meta.image=IMAGE.
              {{- end }}
          {{- include "almanac.inlineScript" (list . "image") | nindent 10 }}
{{- end }}
