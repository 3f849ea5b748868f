{{- /* Refuses changes that would break the release that runs. It renders nothing. */}}

{{- define "skylark.refuse" }}
{{- fail (printf "%s. See docs/operate/kubernetes.md#%s" (index . 1) (first .)) }}
{{- end }}

{{- /* The API server rewrites a size, as 1024Mi to 1Gi. */}}
{{- define "skylark.bytes" }}
{{- $size := toString . }}
{{- $bytes := regexFind "^[0-9.]+" $size | float64 }}
{{- range until (get (dict "k" 1 "K" 1 "M" 2 "G" 3 "T" 4 "P" 5) (regexFind "[kKMGTP]" $size) | int) }}
{{- $bytes = mulf $bytes (hasSuffix "i" $size | ternary 1024 1000) }}
{{- end }}
{{- divf $bytes (hasSuffix "m" $size | ternary 1000 1) | int64 }}
{{- end }}

{{- /* The value of a key in a configuration file. Arguments: text, key, default. */}}
{{- define "skylark.confValue" }}
{{- $prefix := print (index . 1) "=" }}
{{- regexFindAll (print "(?m)^" $prefix ".*") (first .) -1 | last | default (index . 2) | trimPrefix $prefix }}
{{- end }}

{{- $sets := dict }}
{{- $components := list "namesrv" "etcd" }}
{{- range include "skylark.groups" . | fromJsonArray }}{{ $components = append $components .component }}{{ end }}
{{- range $component := $components }}
{{- with include "skylark.live" (list $ $component "apps/v1" "StatefulSet") | fromJson }}
{{- $_ := set $sets $component . }}
{{- $role := include "skylark.role" (list $ $component) }}
{{- $claim := (first .spec.volumeClaimTemplates).spec }}
{{- if or (ne (get $claim "storageClassName") $.Values.storageClass) (ne (include "skylark.bytes" $claim.resources.requests.storage) (include "skylark.bytes" (index $.Values $role).storage)) }}
{{- include "skylark.refuse" (list "grow-the-volumes" (printf "%s.storage and storageClass cannot change in a StatefulSet: resize its claims, run `kubectl delete statefulset %s --cascade=orphan`, and upgrade again" $role .metadata.name)) }}
{{- end }}
{{- end }}
{{- end }}

{{- if $sets.broker }}
{{- $old := include "skylark.live" (list . "broker" "v1" "ConfigMap") | fromJson | dig "data" "broker.conf" "" }}
{{- $new := include "skylark.conf" (list . "broker") }}
{{- range $key, $default := dict "brokerName" "" "brokerClusterName" "DefaultCluster" "etcdKeyPrefix" "/skylark" "mappedFileSizeCommitLog" "1073741824" }}
{{- $was := include "skylark.confValue" (list $old $key $default) }}
{{- if and $old (ne $was (include "skylark.confValue" (list $new $key $default))) }}
{{- include "skylark.refuse" (list "change-a-running-release" (printf "%s must stay %s, because the stores depend on it: install another release, and mirror the topics to it" (eq $key "brokerName" | ternary "broker.name" $key) $was)) }}
{{- end }}
{{- end }}

{{- $ownEtcd := include "skylark.addresses" (list . "etcd" 3 2379 ",") }}
{{- if and $old (ne (contains $ownEtcd $old) (contains $ownEtcd $new)) }}
{{- include "skylark.refuse" (list "replace-etcd" "etcd.endpoints and clusterDomain cannot lead running brokers to another etcd: delete the brokers' StatefulSets, upgrade with --no-hooks, and run `skylark admin cluster repair`") }}
{{- end }}

{{- /* Each row has a value, the variable or volume that uses its Secret, that Secret, and the entry
on which old and new pods must agree. */}}
{{- $pod := $sets.broker.spec.template.spec }}
{{- $used := dict }}
{{- range $pod.volumes }}{{ $_ := set $used .name (dig "secret" "secretName" "" .) }}{{ end }}
{{- range (first $pod.containers).env }}{{ $_ := set $used .name (dig "valueFrom" "secretKeyRef" "name" "" .) }}{{ end }}
{{- range $row := list
  (list "auth.secret" "INNER_PASSWORD" (and .Values.auth.enabled (include "skylark.authSecret" .)) "inner-password")
  (list "tls.secret" "server-tls" (and .Values.tls.enabled (include "skylark.tlsSecret" .)) "ca.crt")
  (list "etcd.tlsSecret" "etcd-tls" (and (not .Values.etcd.endpoints) (include "skylark.etcdTlsSecret" .)) "ca.crt")
}}
{{- $was := get $used (index . 1) }}
{{- if and $was (index . 2) }}
{{- $entries := list }}
{{- range list $was (index . 2) }}{{ $entries = append $entries (lookup "v1" "Secret" $.Release.Namespace . | dig "data" (last $row) "") }}{{ end }}
{{- if and (first $entries) (ne (first $entries) (last $entries)) }}
{{- include "skylark.refuse" (list "users-and-certificates" (printf "%s cannot change, because old and new pods would refuse each other: first give %s and %s the same %s" (first .) $was (index . 2) (last .))) }}
{{- end }}
{{- end }}
{{- end }}

{{- $bucket := regexFind "objectStoreBucket=[^\"]+" (toJson $sets.broker.spec.template) | default (regexFind "(?m)^objectStoreBucket=.+" $old) }}
{{- if and $bucket (not (has $bucket (print $new (include "skylark.options" (list . "broker")) | splitList "\n"))) }}
{{- include "skylark.refuse" (list "a-bucket" "bucket.name cannot change while the brokers run, because the bucket holds their messages: delete their StatefulSets, copy the objects, and upgrade with --no-hooks") }}
{{- end }}
{{- end }}

{{- if and $sets.etcd (not .Values.etcd.endpoints) }}
{{- $isPlain := contains "--listen-peer-urls=http:" (toJson $sets.etcd.spec.template) }}
{{- if ne $isPlain (empty (include "skylark.etcdTlsSecret" .)) }}
{{- include "skylark.refuse" (list "replace-etcd" (printf "a running etcd cannot turn TLS on or off, because its members have stored each other's URLs: set %s, or replace etcd" ($isPlain | ternary "etcd.plaintext=true" "tls.enabled=true without etcd.plaintext"))) }}
{{- end }}
{{- end }}

{{- /* The pods are asked, because the previous upgrade may not have replaced them all. */}}
{{- $steps := dict
  "auth" (list "auth.enabled=false" "auth.enabled=true,auth.reportOnly=true" "auth.reportOnly=false")
  "tls" (list "tls.enabled=false" "tls.enabled=true,tls.mode=offered" "tls.mode=preferred" "tls.mode=required")
}}
{{- $release := include "skylark.releaseLabels" . | fromYaml }}
{{- range $pod := (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- $labels := $pod.metadata.labels | default dict }}
{{- $isOurs := deepEqual $release (pick $labels "app.kubernetes.io/name" "app.kubernetes.io/instance") }}
{{- $isServer := regexMatch "^(broker|namesrv|proxy)" (get $labels "app.kubernetes.io/component") }}
{{- if and $isOurs $isServer (eq $pod.status.phase "Running") (not $pod.metadata.deletionTimestamp) }}
{{- range $kind, $names := $steps }}
{{- $now := dig "annotations" (printf "skylark/%s-step" $kind) 0 $pod.metadata | int }}
{{- $distance := sub (include (printf "skylark.%sStep" $kind) $) $now }}
{{- if or (gt $distance 1) (lt $distance -1) }}
{{- $next := index $names (gt $distance 0 | ternary 1 -1 | add $now) }}
{{- include "skylark.refuse" (list "secure-a-running-release" (printf "new pods could not work with %s: first upgrade with %s" $pod.metadata.name $next)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
