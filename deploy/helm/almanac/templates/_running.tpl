{{- /* Copyright The Almanac Authors. SPDX-License-Identifier: Apache-2.0 */ -}}
{{/* Compares the values with the release that runs. `helm template` sees no cluster, and so finds no difference. */}}

{{/* The spec of the part's pods before this upgrade, as JSON; {} if there is none. Takes (list $ PART). */}}
{{- define "almanac.runningPod" -}}
{{- $release := (first .).Release }}
{{- $name := print $release.Name "-" (last .) }}
{{- $spec := dict }}
{{- if $release.IsUpgrade }}
{{- with lookup "apps/v1" "StatefulSet" $release.Namespace $name }}
{{- $spec = .spec.template.spec }}
{{- else }}
{{- /* The pods outlive their StatefulSet while its volumes are enlarged. */}}
{{- $spec = (lookup "v1" "Pod" $release.Namespace (print $name "-0")).spec | default dict }}
{{- end }}
{{- end }}
{{- toJson $spec }}
{{- end }}

{{/* As JSON: {} if nothing runs, or else the secretName of its TLS, which is empty without TLS. */}}
{{- define "almanac.runningTls" -}}
{{- $found := dict }}
{{- with include "almanac.runningPod" (list . "meta") | fromJson | default (include "almanac.runningPod" (list . "data") | fromJson) }}
{{- $found = dict "secretName" "" }}
{{- range .volumes }}
{{- if eq .name "tls" }}{{ $found = .secret }}{{ end }}
{{- end }}
{{- end }}
{{- toJson $found }}
{{- end }}

{{/* The podAntiAffinity of a part whose values name none, as JSON. Takes (list $ PART). */}}
{{- define "almanac.antiAffinity" -}}
{{- $root := first . }}
{{- with include "almanac.runningPod" . | fromJson }}
{{- dig "affinity" "podAntiAffinity" dict . | toJson }}
{{- else }}
{{- /* A part that was stopped for an upgrade follows the other one. */}}
{{- $other := include "almanac.runningPod" (list $root (eq (last .) "meta" | ternary "data" "meta")) | fromJson }}
{{- $isStrict := or (not $other) (dig "affinity" "podAntiAffinity" "requiredDuringSchedulingIgnoredDuringExecution" list $other) }}
{{- $file := empty $isStrict | ternary "values-trial.yaml" "values-production.yaml" }}
{{- $root.Files.Get $file | fromYaml | dig (last .) "affinity" "podAntiAffinity" dict | toJson }}
{{- end }}
{{- end }}

{{/* How many pods the part has before this upgrade. Takes (list $ PART). */}}
{{- define "almanac.running" -}}
{{- $root := first . }}
{{- $name := print $root.Release.Name "-" (last .) }}
{{- $count := (get $root.Values (last .)).replicas }}
{{- if $root.Release.IsUpgrade }}
{{- with lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name }}
{{- $count = .spec.replicas }}
{{- else }}
{{- $pods := 0 }}
{{- range (lookup "v1" "Pod" $root.Release.Namespace "").items }}
{{- if regexMatch (print "^" $name "-[0-9]+$") .metadata.name }}
{{- $pods = max $pods (add1 (trimPrefix (print $name "-") .metadata.name)) }}
{{- end }}
{{- end }}
{{- $count = $pods | default $count }}
{{- end }}
{{- end }}
{{- int $count }}
{{- end }}

{{/* The addresses of the nodes from number FIRST to before END, between spaces. Takes (list $ PART FIRST END). */}}
{{- define "almanac.addresses" -}}
{{- $release := (first .).Release }}
{{- $name := print $release.Name "-" (index . 1) }}
{{- $port := eq (index . 1) "meta" | ternary 8091 8088 }}
{{- $addresses := list }}
{{- range untilStep (int (index . 2)) (int (index . 3)) 1 }}
{{- $addresses = append $addresses (printf "%s-%d.%s.%s.svc:%d" $name . $name $release.Namespace $port) }}
{{- end }}
{{- join " " $addresses }}
{{- end }}

{{/* A size in bytes. The API server rewrites sizes, such as 1.5Gi to 1536Mi. */}}
{{- define "almanac.bytes" -}}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18
  "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 "Ei" 1152921504606846976 }}
{{- mulf (regexFind "^[0-9.]+" .) (get $units (regexFind "[A-Za-z]*$" .)) | printf "%.0f" }}
{{- end }}

{{/* Kubernetes would refuse a changed claim only after Helm has applied other objects. Takes (list $ PART). */}}
{{- define "almanac.checkClaims" -}}
{{- $root := first . }}
{{- $part := last . }}
{{- $values := get $root.Values $part }}
{{- $name := print $root.Release.Name "-" $part }}
{{- with lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name }}
{{- $claim := (first .spec.volumeClaimTemplates).spec }}
{{- $old := include "almanac.bytes" $claim.resources.requests.storage | float64 }}
{{- $new := include "almanac.bytes" $values.storage | float64 }}
{{- $isSameClass := eq ($claim.storageClassName | default "") ($values.storageClass | default "") }}
{{- if or (ne $old $new) (not $isSameClass) }}
{{- $kubectl := print "\n  kubectl -n " $root.Release.Namespace }}
{{- $text := print "the size and class of the volumes in StatefulSet " $name " cannot be changed in place" }}
{{- if and $isSameClass (gt $new $old) }}
{{- $text = print $text "; run these commands, which restart no pod, and repeat the upgrade:" }}
{{- range until (int .spec.replicas) }}
{{- $text = printf `%s%s patch pvc data-%s-%d -p '{"spec":{"resources":{"requests":{"storage":"%s"}}}}'` $text $kubectl $name . $values.storage }}
{{- end }}
{{- else }}
{{- $text = print $text "; run this command, repeat the upgrade, and then replace the volumes one at a time:" }}
{{- end }}
{{- fail (print $text $kubectl " delete statefulset " $name " --cascade=orphan") }}
{{- end }}
{{- end }}
{{- end }}
