{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}-meta
  labels: {{ toJson .Values.serviceMonitor.labels }}
spec:
  selector:
    matchLabels: {{ include "almanac.labels" (list . "meta") }}
  endpoints:
    - port: http
      interval: 15s
      basicAuth:
        username: {name: {{ include "almanac.secret" . }}, key: metrics-user}
        password: {name: {{ include "almanac.secret" . }}, key: metrics-password}
      {{- with include "almanac.tls" . }}
      scheme: https
      tlsConfig:
        serverName: {{ $.Release.Name }}-meta.{{ $.Release.Namespace }}.svc
        ca:
          secret: {name: {{ quote . }}, key: ca.crt}
      {{- end }}
      relabelings:
        # Both Services have these labels. The headless one also lists the pods that are not ready.
        - {action: keep, sourceLabels: [__meta_kubernetes_service_name], regex: {{ .Release.Name }}-meta}
        # The rules expect one job for each cluster, and a server that keeps its name across restarts.
        - {action: replace, targetLabel: job, replacement: almanac-{{ .Release.Namespace }}-{{ .Release.Name }}}
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
          replacement: $1.{{ .Release.Name }}-meta.{{ .Release.Namespace }}.svc:8091
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}-meta
  labels: {{ toJson .Values.prometheusRule.labels }}
spec:
  {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
