{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{- $kubectl := print "kubectl -n " .Release.Namespace }}
{{- /* Not the Service, which can lead to a server that has just been removed. */}}
{{- $servers := include "almanac.addresses" (list . "meta" 0 3) | replace " " "," }}

{{- $previous := and .Release.IsUpgrade (lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-setup")) }}
{{- if and $previous (ne (dig "data" "chart-version" "" $previous) .Chart.Version) }}
{{- $isRunning := include "almanac.runningPod" (list . "meta") | fromJson }}
{{- include "almanac.hook" (list . "version" 0 90 (dict
  "INFLUXD_CTL_BIND" (empty $isRunning | ternary "" $servers)
  "STOP" (print $kubectl " delete statefulset " .Release.Name "-meta --cascade=foreground"))) }}
{{- end }}

{{- $data := include "almanac.addresses" (list . "data" .Values.data.replicas (include "almanac.running" (list . "data"))) }}
{{- $meta := include "almanac.addresses" (list . "meta" .Values.meta.replicas (include "almanac.running" (list . "meta"))) }}
{{- if or $data $meta }}
{{- $seconds := int ((.Values.scaling).timeoutSeconds | default 270) }}
{{- include "almanac.hook" (list . "shrink" 2 (add $seconds 20) (dict
  "INFLUXD_CTL_BIND" $servers
  "DATA_NODES" $data
  "META_NODES" $meta
  "DATA_REPLICAS" .Values.data.replicas
  "TIMEOUT_SECONDS" $seconds
  "TOOL" (print $kubectl " exec " .Release.Name "-meta-0 -- influxd-ctl"))) }}
{{- end }}

{{- /* A Job that runs files/NAME.sh before an upgrade. Takes (list $ NAME ORDER SECONDS VARIABLES). */}}
{{- define "almanac.hook" }}
{{- $name := index . 1 }}
{{- /* It talks to the pods that run, which may have other TLS than the new ones. */}}
{{- $root := set (omit (first .)) "tlsSecret" (include "almanac.runningTls" (first .) | fromJson | dig "secretName" "") }}
{{- /* The NetworkPolicies of the running release admit these labels. */}}
{{- $labels := include "almanac.labels" (list $root "setup") }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $root.Release.Name }}-{{ $name }}
  labels: {{ $labels }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "{{ index . 2 }}"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # For a pod that does not start. The script ends earlier.
  activeDeadlineSeconds: {{ index . 3 }}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "almanac.pod" (list $root $root.Values.meta) | nindent 6 }}
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
        - name: {{ $name }}
          {{- include "almanac.container" $root.Values.meta | nindent 10 }}
          {{- include "almanac.helperResources" $root | nindent 10 }}
          env:
            {{- include "almanac.toolEnv" $root | nindent 12 }}
            {{- include "almanac.env" (list (last .) dict) | trim | nindent 12 }}
          {{- include "almanac.inlineScript" (list $root $name) | nindent 10 }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- include "almanac.tlsMount" $root | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "almanac.tlsVolume" $root | nindent 8 }}
{{- end }}
