{{- /* Generated Secrets. An upgrade reads them back from the cluster. Like the volumes, which hold
the users, they outlive the release. */}}

{{- define "skylark.keptSecret" }}
---
apiVersion: v1
kind: Secret
metadata: {{- include "skylark.metadata" . | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
data: {{- index . 2 | toYaml | nindent 2 }}
{{- end }}

{{- /* An authority, which no pod mounts, and a certificate, which is issued again when its names
change. Arguments: root, the certificate's component, names. */}}
{{- define "skylark.certificateSecrets" }}
{{- $days := 3650 }}
{{- $leaf := slice . 0 2 }}
{{- $authority := list (first .) (print (index . 1) "-ca") }}
{{- $ca := (include "skylark.live" (concat $authority (list "v1" "Secret")) | fromJson).data }}
{{- $data := (include "skylark.live" (concat $leaf (list "v1" "Secret")) | fromJson).data | default dict }}
{{- if not $ca }}
{{- if $data }}
{{- fail (printf "the Secret %s exists without its authority %s: restore that, or name the Secret in tls.secret or etcd.tlsSecret" (include "skylark.name" $leaf) (include "skylark.name" $authority)) }}
{{- end }}
{{- $new := genCAWithKey (include "skylark.name" $authority) $days (genPrivateKey "ecdsa") }}
{{- $ca = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
{{- end }}
{{- $names := index . 2 | uniq | sortAlpha }}
{{- $listed := join "\n" $names | b64enc }}
{{- if ne (get $data "names") $listed }}
{{- $addresses := list }}
{{- $hosts := list }}
{{- range $names }}
{{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $hosts = append $hosts . }}{{ end }}
{{- end }}
{{- $signer := buildCustomCert (get $ca "tls.crt") (get $ca "tls.key") }}
{{- $new := genSignedCertWithKey (include "skylark.name" $leaf) $addresses $hosts $days $signer (genPrivateKey "ecdsa") }}
{{- $data = dict "names" $listed "ca.crt" (get $ca "tls.crt") "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
{{- end }}
{{- include "skylark.keptSecret" (append $authority $ca) }}
{{- include "skylark.keptSecret" (append $leaf $data) }}
{{- end }}

{{- if and .Values.auth.enabled (not .Values.auth.secret) }}
{{- $live := include "skylark.live" (list . "auth" "v1" "Secret") | fromJson }}
{{- $new := dict "admin-password" (randAlphaNum 32 | b64enc) "inner-password" (randAlphaNum 32 | b64enc) }}
{{- include "skylark.keptSecret" (list . "auth" ($live.data | default $new)) }}
{{- end }}

{{- if and .Values.tls.enabled (not .Values.tls.secret) }}
{{- $names := concat (list "localhost" "127.0.0.1") .Values.tls.extraNames }}
{{- range list "namesrv" "broker" "brokers" }}
{{- $names = append $names (print "*." (include "skylark.domain" (list $ .))) }}
{{- end }}
{{- range list "namesrv" "proxy" "console" }}
{{- $names = concat $names (include "skylark.serviceHosts" (list $ .) | splitList ",") }}
{{- end }}
{{- include "skylark.certificateSecrets" (list . "tls" $names) }}
{{- end }}

{{- /* etcd admits every certificate of its authority, so it has its own. It would check a wildcard
name of a peer by a reverse lookup, so the members are listed. */}}
{{- if and (include "skylark.etcdTlsSecret" .) (not .Values.etcd.tlsSecret) }}
{{- $names := include "skylark.addresses" (list . "etcd" 3 "" "") | splitList ":" | compact }}
{{- include "skylark.certificateSecrets" (list . "etcd-tls" $names) }}
{{- end }}

{{- if .Values.tls.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "skylark.metadata" (list . "tls") | nindent 2 }}
data:
  client.conf: | {{- include "skylark.tlsClientSettings" . | nindent 4 }}
{{- end }}
