{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{- $name := include "almanac.generatedTls" . }}
{{- if and (not .Values.tls.secretName) (eq (include "almanac.tls" .) $name) }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace $name).data }}
{{- if not $data }}
{{- $names := list "localhost" }}
{{- range $service := list "meta" "meta-api" "data" "data-api" }}
{{- $short := print $.Release.Name "-" $service }}
{{- $full := print $short "." $.Release.Namespace ".svc" }}
{{- $names = concat $names (list $short (trimSuffix ".svc" $full) $full (print $full ".cluster.local")) }}
{{- if not (hasSuffix "-api" $service) }}
{{- $names = concat $names (list (print "*." $full) (print "*." $full ".cluster.local")) }}
{{- end }}
{{- end }}
{{- /* The CA's key is not stored, so nothing can sign another certificate with it. Ten years have up to 3653 days. */}}
{{- $authority := genCA (print "Almanac CA of " .Release.Name) 3653 }}
{{- $issued := genSignedCert .Release.Name (list "127.0.0.1" "::1") $names 3653 $authority }}
{{- $data = dict "ca.crt" (b64enc $authority.Cert) "tls.crt" (b64enc $issued.Cert) "tls.key" (b64enc $issued.Key) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{ include "almanac.labels" (list . "setup") }}
  # Clients trust this CA, also after a reinstall.
  annotations: {helm.sh/resource-policy: keep}
type: kubernetes.io/tls
data: {{ toJson $data }}
{{- end }}
