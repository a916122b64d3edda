{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{- $data := include "almanac.addresses" (list . "data" .Values.data.replicas (include "almanac.running" (list . "data"))) }}
{{- $meta := include "almanac.addresses" (list . "meta" .Values.meta.replicas (include "almanac.running" (list . "meta"))) }}
{{- if or $data $meta }}
{{- /* The NetworkPolicies of the running release admit these labels. */}}
{{- $labels := include "almanac.labels" (list . "setup") }}
{{- $seconds := int ((.Values.scaling).timeoutSeconds | default 270) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-shrink
  labels: {{ $labels }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # For a pod that does not start. The script ends earlier.
  activeDeadlineSeconds: {{ add $seconds 20 }}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "almanac.pod" (list . .Values.meta) | nindent 6 }}
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
        - name: shrink
          {{- include "almanac.container" .Values.meta | nindent 10 }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          env:
            {{- include "almanac.toolEnv" . | nindent 12 }}
            # Not the Service, which can lead to a server that has just been removed.
            - {name: INFLUXD_CTL_BIND, value: {{ include "almanac.addresses" (list . "meta" 0 3) | replace " " "," | quote }}}
            - {name: DATA_NODES, value: {{ quote $data }}}
            - {name: META_NODES, value: {{ quote $meta }}}
            - {name: DATA_REPLICAS, value: "{{ int .Values.data.replicas }}"}
            - {name: TIMEOUT_SECONDS, value: "{{ $seconds }}"}
            - {name: TOOL, value: "kubectl -n {{ .Release.Namespace }} exec {{ .Release.Name }}-meta-0 -- influxd-ctl"}
          # Inline, because a hook runs before the ConfigMap is updated. Kubernetes reads $$ as $.
          command:
            - /bin/bash
            - -c
            - |
              {{- .Files.Get "files/shrink.sh" | replace "$" "$$" | nindent 14 }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- include "almanac.tlsMount" . | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "almanac.tlsVolume" . | nindent 8 }}
{{- end }}
