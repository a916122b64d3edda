{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{/* Takes (list $ PART), where PART is meta, data, setup or backup. */}}
{{- define "almanac.labels" -}}
{app.kubernetes.io/name: almanac-{{ index . 1 }}, app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}}
{{- end }}

{{- define "almanac.secret" -}}
{{ .Values.existingSecret | default (print .Release.Name "-secrets") | quote }}
{{- end }}

{{/* Takes (list $ VARIABLE KEY). */}}
{{- define "almanac.fromSecret" -}}
- name: {{ index . 1 }}
  valueFrom:
    secretKeyRef: {name: {{ include "almanac.secret" (first .) }}, key: {{ index . 2 }}}
{{- end }}

{{/* Takes (list DEFAULTS VALUES), two maps of variables. */}}
{{- define "almanac.env" -}}
{{- range $name, $value := mergeOverwrite (first .) (last .) }}
- {name: {{ $name | quote }}, value: {{ kindIs "float64" $value | ternary (int64 $value) $value | quote }}}
{{- end }}
{{- end }}

{{- define "almanac.podNames" -}}
- name: POD_NAME
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
- name: POD_NAMESPACE
  valueFrom:
    fieldRef: {fieldPath: metadata.namespace}
{{- end }}

{{/* The settings of influxd-ctl, and those that every container needs to reach other nodes. */}}
{{- define "almanac.toolEnv" -}}
{{ include "almanac.fromSecret" (list . "INFLUXD_CTL_SECRET" "internal-shared-secret") }}
- {name: INFLUXD_CTL_AUTH_TYPE, value: jwt}
- {name: NO_PROXY, value: "*"}
{{- if include "almanac.tls" . }}
- {name: INFLUXD_CTL_BIND_TLS, value: "true"}
- {name: SSL_CERT_FILE, value: /run/tls/ca.crt}
{{- end }}
{{- end }}

{{/* `helm upgrade --reuse-values` does not supply the default. */}}
{{- define "almanac.helperResources" -}}
resources: {{ (.Values.helpers).resources | default (dict "requests" (dict "cpu" "10m" "memory" "32Mi")) | toJson }}
{{- end }}

{{/* Follows almanac.container, if that runs influxd-ctl against the ready meta servers. It ends within env. */}}
{{- define "almanac.tool" -}}
{{ include "almanac.helperResources" . }}
env:
  {{- include "almanac.toolEnv" . | nindent 2 }}
  - {name: INFLUXD_CTL_BIND, value: "{{ .Release.Name }}-meta-api.{{ .Release.Namespace }}.svc:8091"}
{{- end }}

{{/* Takes .Values.meta or .Values.data. */}}
{{- define "almanac.container" -}}
image: {{ .image | quote }}
imagePullPolicy: IfNotPresent
{{- with .securityContext }}
securityContext: {{ toJson . }}
{{- else }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
{{- end }}

{{/* Takes (list $ VALUES), where VALUES is .Values.meta or .Values.data. */}}
{{- define "almanac.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with (last .).podSecurityContext }}
securityContext: {{ toJson . }}
{{- else }}
securityContext:
  runAsNonRoot: true
  runAsUser: 1500
  runAsGroup: 1500
  fsGroup: 1500
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}
{{- with (last .).priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with (first .).Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with (last .).nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with (last .).tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* A StatefulSet up to the fields of its pod that differ between the parts. Takes (list $ PART). */}}
{{- define "almanac.statefulSet" -}}
{{- $root := first . }}
{{- $values := get $root.Values (last .) }}
{{- include "almanac.checkClaims" . }}
{{- $labels := include "almanac.labels" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $root.Release.Name }}-{{ last . }}
  labels: {{ $labels }}
spec:
  serviceName: {{ $root.Release.Name }}-{{ last . }}
  replicas: {{ $values.replicas }}
  # No pod is ready without a quorum, so the first pod must not hold back the others.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {{ $labels }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        {{- include "almanac.claim" $values | nindent 8 }}
  template:
    metadata:
      {{- /* The selectors need the chart's own labels, so those win. */}}
      labels: {{ merge (fromYaml $labels) ($values.podLabels | default dict) | toJson }}
      {{- with $values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "almanac.pod" (list $root $values) | nindent 6 }}
      {{- $affinity := deepCopy ($values.affinity | default dict) }}
      {{- if not (hasKey $affinity "podAntiAffinity") }}
      {{- $_ := set $affinity "podAntiAffinity" (include "almanac.antiAffinity" . | fromJson) }}
      {{- end }}
      affinity:
        {{- tpl (toYaml $affinity) $root | nindent 8 }}
      {{- if $values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- tpl (toYaml $values.topologySpreadConstraints) $root | nindent 8 }}
      {{- else if $root.Values.zones.enabled }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ $root.Values.zones.nodeLabel | quote }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ $labels }}
      {{- end }}
{{- end }}

{{- define "almanac.claim" -}}
accessModes: [ReadWriteOnce]
resources:
  requests: {storage: {{ .storage }}}
{{- with .storageClass }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* Runs files/NAME.sh in a hook, which precedes the ConfigMap. Kubernetes reads $$ as $. Takes (list $ NAME). */}}
{{- define "almanac.inlineScript" -}}
command:
  - /bin/bash
  - -c
  - |
    {{- (first .).Files.Get (print "files/" (last .) ".sh") | replace "$" "$$" | nindent 4 }}
{{- end }}

{{/* Takes (list $ PATH). */}}
{{- define "almanac.httpGet" -}}
httpGet: {path: {{ last . }}, port: http{{ if include "almanac.tls" (first .) }}, scheme: HTTPS{{ end }}}
{{- end }}
