{{/* A server's configuration, as lines of KEY=VALUE. */}}

{{- define "skylark.defaults.broker" -}}
{{- $root := first . }}
{{- $etcd := $root.Values.etcd -}}
brokerName={{ include "skylark.brokerName" . }}
namesrvAddr={{ include "skylark.addresses" (list $root "namesrv" $root.Values.namesrv.replicas 9876 ";") }}
etcdEndpoints={{ join "," $etcd.endpoints | default (include "skylark.addresses" (list $root "etcd" 3 2379 ",")) }}
{{- if include "skylark.etcdTlsSecret" $root }}
etcdCaFile=/etcd-tls/ca.crt
{{- if or $etcd.clientCertificate (not $etcd.endpoints) }}
etcdCertFile=/etcd-tls/tls.crt
etcdKeyFile=/etcd-tls/tls.key
{{- end }}
{{- end }}
{{- end }}

{{- define "skylark.defaults.namesrv" -}}
authClusterName={{ include "skylark.clusterName" (first .) }}
{{- end }}

{{- define "skylark.defaults.proxy" -}}
namesrvAddr={{ include "skylark.namesrvAddr" (first .) }}
rocketMQClusterName={{ include "skylark.clusterName" (first .) }}
proxyClusterName={{ include "skylark.clusterName" (first .) }}
remotingAccessAddr={{ (first .).Values.proxy.externalHost | default (include "skylark.domain" .) }}
useEndpointPortFromRequest=true
{{- end }}

{{- define "skylark.defaults.console" -}}
namesrvAddr={{ include "skylark.namesrvAddr" (first .) }}
consoleBindAddress=0.0.0.0
consoleAllowedHosts={{ include "skylark.serviceHosts" . }}
{{- end }}

{{/* The configuration file. The last line for a key counts. */}}
{{- define "skylark.conf" -}}
{{- $values := (first .).Values }}
{{- $role := include "skylark.role" . }}
{{- include (print "skylark.defaults." $role) . }}
metricsExporterType=PROM
tlsCertWatchIntervalMs=60000
{{- range list $values.settings (index $values $role).settings }}
{{- range $key, $value := omit (. | default dict) "brokerName" }}
{{ $key }}={{ $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "skylark.configMap" -}}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "skylark.metadata" . | nindent 2 }}
data:
  {{ include "skylark.role" . }}.conf: |
    {{- include "skylark.conf" . | nindent 4 }}
{{- end }}

{{/* The keys that depend on the pod's volumes, variables or ports. They go on the command line,
because a container that restarts during an upgrade reads the new ConfigMap in its old pod. */}}
{{- define "skylark.options" -}}
{{- $root := first . }}
{{- $values := $root.Values }}
{{- $role := include "skylark.role" . }}
{{- if and $values.auth.enabled (ne $role "console") }}
authenticationEnabled=true
authorizationEnabled=true
securityReportOnly={{ $values.auth.reportOnly }}
{{- end }}
{{- if $values.tls.enabled }}
tls.server.mode={{ eq $values.tls.mode "required" | ternary "enforcing" "permissive" }}
tls.server.certPath=/server-tls/tls.crt
tls.server.keyPath=/server-tls/tls.key
{{- end }}
{{- if include "skylark.callsUseTls" $root }}
useTLS=true
{{ include "skylark.tlsClientSettings" . }}
{{- end }}
{{- if eq $role "broker" }}
brokerIP1=$(POD_NAME).{{ include "skylark.domain" . }}
{{- /* The Job drains no shards, and the chart cannot see this key in a Secret or a request. */}}
{{- if hasPrefix "broker-" (index . 1) }}
shards=1
{{- end }}
{{- include "skylark.bucketOptions" $values.bucket }}
{{- if and $values.bucket.backupKeySecret (not (hasKey ($values.broker.settings | default dict) "backupRestoreIfEmpty")) }}
backupRestoreIfEmpty=true
{{- end }}
{{- else if eq $role "proxy" }}
remotingListenPort={{ include "skylark.remotingPort" $root }}
{{- if $values.proxy.mqtt }}
mqttEnable=true
{{- end }}
{{- end }}
{{- end }}

{{- define "skylark.bucketOptions" -}}
{{- if .name }}
objectStoreEndpoint={{ .endpoint }}
objectStoreBucket={{ .name }}
{{- end }}
{{- with .region }}
objectStoreRegion={{ . }}
{{- end }}
{{- if .caSecret }}
objectStoreCaFile=/bucket-ca/ca.crt
{{- end }}
{{- if .backupKeySecret }}
backupKeyFile=/backup-key/backup.key
{{- end }}
{{- end }}
