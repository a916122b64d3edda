{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{- range $part, $ports := dict "meta" (list 8091 "raft" 8089) "data" (list 8086 "cluster" 8088) }}
{{- $name := print $.Release.Name "-" $part }}
{{- $labels := include "almanac.labels" (list $ $part) }}
---
# Gives each pod a stable name.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  clusterIP: None
  # A pod becomes ready only after the others have reached it.
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports:
    - {name: http, port: {{ first $ports }}, targetPort: http}
    - {name: {{ index $ports 1 }}, port: {{ last $ports }}, targetPort: {{ index $ports 1 }}}
---
# For clients: leads to a ready pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-api
  labels: {{ $labels }}
  {{- with (get $.Values $part).serviceAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- if eq $part "data" }}
  type: {{ $.Values.data.serviceType }}
  {{- end }}
  selector: {{ $labels }}
  ports:
    - {name: http, port: {{ first $ports }}, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ $labels }}
{{- if $.Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  podSelector:
    matchLabels: {{ $labels }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: {{ first $ports }}}, {port: {{ last $ports }}}]
      from:
        {{- range list "meta" "data" "setup" "backup" }}
        - podSelector:
            matchLabels: {{ include "almanac.labels" (list $ .) }}
        {{- end }}
    - ports: [{port: {{ first $ports }}}{{ if and (eq $part "data") ($.Values.gateway).enabled }}, {port: 8090}{{ end }}]
      {{- with $.Values.networkPolicy.clients }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
{{- end }}
