{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{- $host := print "$(POD_NAME)." .Release.Name "-data.$(POD_NAMESPACE).svc" }}
{{- $env := dict
  "HOME" "/var/lib/influxdb"
  "NO_PROXY" "*"
  "INFLUXDB_HOSTNAME" $host
  "INFLUXDB_META_DIR" "/var/lib/influxdb/meta"
  "INFLUXDB_DATA_DIR" "/var/lib/influxdb/data"
  "INFLUXDB_DATA_WAL_DIR" "/var/lib/influxdb/wal"
  "INFLUXDB_HINTED_HANDOFF_DIR" "/var/lib/influxdb/hh" }}
{{- if include "almanac.tls" . }}
{{- $env = merge $env (dict "SSL_CERT_FILE" "/run/tls/ca.crt" "INFLUXDB_META_META_TLS_ENABLED" "true") }}
{{- range list "INFLUXDB_HTTP_HTTPS_" "INFLUXDB_COORDINATOR_HTTPS_" }}
{{- $env = merge $env (dict
  (print . "ENABLED") "true" (print . "CERTIFICATE") "/run/tls/tls.crt" (print . "PRIVATE_KEY") "/run/tls/tls.key") }}
{{- end }}
{{- end }}
{{- $gateway := .Values.gateway | default dict }}
{{- if $gateway.enabled }}
{{- $env = merge $env (dict "INFLUXDB_BIND_ADDRESS" (print $host ":8088") "INFLUXDB_HTTP_BIND_ADDRESS" (print $host ":8086")) }}
{{- end }}
{{- /* `helm upgrade --reuse-values` does not supply the defaults of the delays. */}}
{{- $delay := int (dig "stopDelaySeconds" 10 .Values.data) }}
{{- /* For the containers from Almanac's image. */}}
{{- $ours := dict "image" .Values.meta.image "securityContext" .Values.data.securityContext }}
{{- include "almanac.statefulSet" (list . "data") }}
      terminationGracePeriodSeconds: {{ add $delay 60 }}
      {{- if .Values.zones.enabled }}
      serviceAccountName: {{ .Release.Name }}-data
      {{- end }}
      initContainers:
        # Supplies the programs for the repair and for the stop delay, because the data node's image may have no shell.
        - name: tools
          {{- include "almanac.container" $ours | nindent 10 }}
          command: [/bin/bash, /run/setup/start.sh, supply, /run/tools]
          {{- include "almanac.helperResources" . | nindent 10 }}
          volumeMounts:
            - {name: setup, mountPath: /run/setup, readOnly: true}
            - {name: tools, mountPath: /run/tools}
        # Chooses the node's index type. The first time, it also waits for the user that reads the node's statistics.
        - name: prepare
          {{- include "almanac.container" $ours | nindent 10 }}
          {{- include "almanac.tool" . | nindent 10 }}
            {{- with (.Values.data.env).INFLUXDB_DATA_INDEX_VERSION }}
            - {name: INFLUXDB_DATA_INDEX_VERSION, value: {{ quote . }}}
            {{- end }}
          command: [/bin/bash, /run/setup/setup.sh, prepare]
          volumeMounts:
            - {name: data, mountPath: /var/lib/influxdb}
            - {name: setup, mountPath: /run/setup, readOnly: true}
            - {name: tools, mountPath: /run/tools}
            {{- include "almanac.tlsMount" . | nindent 12 }}
      {{- if $gateway.enabled }}
        # A data node advertises the name that it binds. For the node alone, this file maps that name to 127.0.0.2.
        # That leaves the gateway the ports of the pod's address, and those of localhost, which `kubectl port-forward` dials.
        - name: hosts
          {{- include "almanac.container" $ours | nindent 10 }}
          command: [/bin/sh, -ec, '{ echo "127.0.0.2 $0"; cat /etc/hosts; } >/run/hosts/hosts', "{{ $host }}"]
          env:
            {{- include "almanac.podNames" . | nindent 12 }}
          {{- include "almanac.helperResources" . | nindent 10 }}
          volumeMounts:
            - {name: hosts, mountPath: /run/hosts}
      {{- end }}
      {{- if .Values.zones.enabled }}
        # Only this container gets a token for the Kubernetes API. The data node's image has curl.
        - name: zone
          {{- include "almanac.container" .Values.data | nindent 10 }}
          command: [/bin/bash, /run/setup/setup.sh, zone]
          env:
            - {name: ZONE_LABEL, value: {{ .Values.zones.nodeLabel | quote }}}
            - {name: NO_PROXY, value: "*"}
            - name: NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
          {{- include "almanac.helperResources" . | nindent 10 }}
          volumeMounts:
            - {name: setup, mountPath: /run/setup, readOnly: true}
            - {name: api, mountPath: /run/api, readOnly: true}
            - {name: zone, mountPath: /run/zone}
      {{- end }}
      containers:
        - name: data
          {{- include "almanac.container" .Values.data | nindent 10 }}
          # The script removes harmful leftovers of a power cut or of a delete. An init container would miss a restart.
          command: [/run/tools/ld.so, --library-path, /run/tools, /run/tools/bash, /run/setup/start.sh, run, /run/tools,
                    /usr/bin/influxd, run, -config, /run/setup/influxdb.conf]
          # To open a repaired index, the node deletes a nonexistent file here, which fails on a read-only file system.
          workingDir: /tmp
          env:
            {{- include "almanac.podNames" . | nindent 12 }}
            {{- include "almanac.fromSecret" (list . "INFLUXDB_META_META_INTERNAL_SHARED_SECRET" "internal-shared-secret") | nindent 12 }}
            {{- include "almanac.env" (list $env .Values.data.env) | trim | nindent 12 }}
          # No liveness probe: a node responds only once it has loaded all shards and reached a meta server.
          {{- if not $gateway.enabled }}
          {{- include "almanac.dataPorts" (list . "/ping") | nindent 10 }}
          {{- end }}
          lifecycle:
            preStop:
              exec: {command: [/run/tools/ld.so, --library-path, /run/tools, /run/tools/sleep, "{{ $delay }}"]}
          resources: {{ toJson .Values.data.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/influxdb}
            - {name: tmp, mountPath: /tmp}
            - {name: tools, mountPath: /run/tools, readOnly: true}
            - {name: setup, mountPath: /run/setup, readOnly: true}
            {{- include "almanac.tlsMount" . | nindent 12 }}
        {{- if $gateway.enabled }}
            - {name: hosts, mountPath: /etc/hosts, subPath: hosts, readOnly: true}
        - name: gateway
          {{- include "almanac.container" $ours | nindent 10 }}
          # A pod with IPv4 and IPv6 has two addresses, between commas.
          command:
            - /bin/bash
            - -c
            - >-
              exec /usr/bin/influxd-gateway run -config /run/setup/influxdb.conf -metrics :8090
              -listen "[${POD_IPS//,/]:8088,[}]:8088" -node 127.0.0.2:8088
              -http-listen "[${POD_IPS//,/]:8086,[}]:8086,8086" -http-node 127.0.0.2:8086
          env:
            - name: INFLUXD_GATEWAY_META_SERVERS
              valueFrom:
                configMapKeyRef: {name: {{ .Release.Name }}-setup, key: meta-servers}
            - name: POD_IPS
              valueFrom:
                fieldRef: {fieldPath: status.podIPs}
            {{- include "almanac.podNames" . | nindent 12 }}
            {{- include "almanac.fromSecret" (list . "INFLUXDB_META_META_INTERNAL_SHARED_SECRET" "internal-shared-secret") | nindent 12 }}
            {{- include "almanac.env" (list $env .Values.data.env) | trim | nindent 12 }}
          {{- include "almanac.dataPorts" (list . "/ready") | nindent 10 }}
            - {name: gateway-metrics, containerPort: 8090}
          livenessProbe:
            httpGet: {path: /metrics, port: gateway-metrics}
            timeoutSeconds: 5
            terminationGracePeriodSeconds: 5
          lifecycle:
            # The gateway stops after its node.
            preStop:
              exec:
                command:
                  - /bin/sh
                  - -c
                  - while curl -sm 5 localhost:8090/metrics | grep -qx 'almanac_gateway_node_up 1'; do sleep 1; done
          resources: {{ dig "resources" (dict "requests" (dict "cpu" "250m" "memory" "256Mi")) $gateway | toJson }}
          volumeMounts:
            # A delete writes tombstones in the node's [data] dir.
            {{- if (.Values.data.env).INFLUXDB_DATA_DIR }}
            - {name: data, mountPath: /var/lib/influxdb}
            {{- else }}
            - {name: data, mountPath: /var/lib/influxdb, readOnly: true}
            - {name: data, mountPath: /var/lib/influxdb/data, subPath: data}
            {{- end }}
            - {name: setup, mountPath: /run/setup, readOnly: true}
            {{- include "almanac.tlsMount" . | nindent 12 }}
        {{- end }}
        # Adds the data node to the cluster. The pod is ready only while the node is a member.
        - name: join
          {{- include "almanac.container" $ours | nindent 10 }}
          {{- include "almanac.tool" . | nindent 10 }}
            {{- include "almanac.podNames" . | nindent 12 }}
            - {name: NODE_ADDRESS, value: "{{ $host }}:8088"}
          command: [/bin/bash, /run/setup/setup.sh, join]
          readinessProbe:
            exec: {command: [/bin/bash, /run/setup/setup.sh, joined]}
            initialDelaySeconds: {{ int (dig "startDelaySeconds" 30 .Values.data) }}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          volumeMounts:
            - {name: data, mountPath: /var/lib/influxdb}
            - {name: setup, mountPath: /run/setup, readOnly: true}
            - {name: tools, mountPath: /run/tools, readOnly: true}
            {{- if .Values.zones.enabled }}
            - {name: zone, mountPath: /run/zone, readOnly: true}
            {{- end }}
            {{- include "almanac.tlsMount" . | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: tools, emptyDir: {}}
        {{- if $gateway.enabled }}
        - {name: hosts, emptyDir: {}}
        {{- end }}
        - {name: setup, configMap: {name: {{ .Release.Name }}-setup}}
        {{- include "almanac.tlsVolume" . | nindent 8 }}
        {{- if .Values.zones.enabled }}
        - {name: zone, emptyDir: {}}
        - name: api
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 600}
              - configMap: {name: kube-root-ca.crt}
{{- $role := print "almanac:" .Release.Namespace ":" .Release.Name }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}-data
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role | quote }}}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-data, namespace: {{ .Release.Namespace | quote }}}
        {{- end }}

{{- /* For the container that takes the clients. It ends within ports. Takes (list $ PATH_OF_THE_PROBE). */}}
{{- define "almanac.dataPorts" -}}
readinessProbe:
  {{ include "almanac.httpGet" . }}
  periodSeconds: 2
  # /ready can take 4 s.
  timeoutSeconds: 5
  failureThreshold: 2
ports:
  - {name: http, containerPort: 8086}
  - {name: cluster, containerPort: 8088}
{{- end }}
