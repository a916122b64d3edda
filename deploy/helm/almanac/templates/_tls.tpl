{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{/* The name of the Secret that the pods use for TLS, or nothing. It is cached, because it costs requests to the API. */}}
{{- define "almanac.tls" -}}
{{- if not (hasKey . "tlsSecret") }}
{{- $_ := set . "tlsSecret" (include "almanac.chooseTls" .) }}
{{- end }}
{{- .tlsSecret }}
{{- end }}

{{- define "almanac.generatedTls" -}}
{{ .Release.Name }}-generated-tls
{{- end }}

{{- define "almanac.chooseTls" -}}
{{- $enabled := toString .Values.tls.enabled }}
{{- $running := include "almanac.runningTls" . | fromJson }}
{{- if eq $enabled "false" }}
{{- if .Values.tls.secretName }}
{{- fail "tls.enabled=false contradicts tls.secretName; set tls.enabled=true, or empty tls.secretName" }}
{{- end }}
{{- else if or .Values.tls.secretName $running.secretName }}
{{- .Values.tls.secretName | default $running.secretName }}
{{- else if or (eq $enabled "true") (not $running) }}
{{- /* Every namespace has this ConfigMap. A tool that cannot see it would generate another CA each time. */}}
{{- if and .Values.existingSecret
  (not (and (eq $enabled "true") (lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt"))) }}
{{- fail (print "with existingSecret, choose TLS: set tls.secretName to a Secret with your certificate, or "
  "tls.enabled=false for none. tls.enabled=true generates a certificate, but only if Helm itself installs the chart "
  "into a namespace that exists") }}
{{- end }}
{{- include "almanac.generatedTls" . }}
{{- end }}
{{- end }}

{{- define "almanac.tlsMount" -}}
{{- if include "almanac.tls" . -}}
- {name: tls, mountPath: /run/tls, readOnly: true}
{{- end }}
{{- end }}

{{- define "almanac.tlsVolume" -}}
{{- with include "almanac.tls" . -}}
- name: tls
  secret: {secretName: {{ quote . }}, defaultMode: 0440}
{{- end }}
{{- end }}
