{{/* Names and addresses. Templates that take a list expect the root context and then a component:
namesrv, proxy, console, etcd, `broker` for the first group, or broker-b to broker-z. */}}

{{- define "skylark.role" -}}
{{ index . 1 | splitList "-" | first }}
{{- end }}

{{/* Kubernetes allows a StatefulSet's name 52 characters. */}}
{{- define "skylark.name" -}}
{{ (first .).Release.Name | trunc 44 | trimSuffix "-" }}-{{ index . 1 }}
{{- end }}

{{- define "skylark.releaseLabels" -}}
app.kubernetes.io/name: skylark
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* These are also the selectors, which cannot change in a running release. */}}
{{- define "skylark.labels" -}}
{{ include "skylark.releaseLabels" (first .) }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end }}

{{- define "skylark.metadata" -}}
name: {{ include "skylark.name" . }}
labels: {{- include "skylark.labels" . | nindent 2 }}
{{- end }}

{{/* The component of a group. Arguments: root, and the group's number from 0. */}}
{{- define "skylark.groupComponent" -}}
broker{{ with index . 1 | int }}-{{ printf "%c" (add 97 .) }}{{ end }}
{{- end }}

{{- define "skylark.brokerName" -}}
{{- $broker := (first .).Values.broker }}
{{- $first := get $broker.settings "brokerName" | default $broker.name }}
{{- with index . 1 | trimPrefix "broker" }}{{ trimSuffix "-a" $first }}{{ . }}{{ else }}{{ $first }}{{ end }}
{{- end }}

{{/* The groups as a JSON list of {name, component}. */}}
{{- define "skylark.groups" -}}
{{- $groups := list }}
{{- range $number := until (int .Values.broker.groups) }}
{{- $component := include "skylark.groupComponent" (list $ $number) }}
{{- $groups = append $groups (dict "name" (include "skylark.brokerName" (list $ $component)) "component" $component) }}
{{- end }}
{{- toJson $groups }}
{{- end }}

{{- define "skylark.clusterName" -}}
{{ coalesce .Values.broker.settings.brokerClusterName .Values.settings.brokerClusterName "DefaultCluster" }}
{{- end }}

{{/* All groups but the first share a Service, so that one wildcard name covers later groups. */}}
{{- define "skylark.serviceName" -}}
{{ include "skylark.name" (list (first .) (hasPrefix "broker-" (index . 1) | ternary "brokers" (index . 1))) }}
{{- end }}

{{- define "skylark.domain" -}}
{{ include "skylark.serviceName" . }}.{{ (first .).Release.Namespace }}.svc.{{ (first .).Values.clusterDomain }}
{{- end }}

{{/* The names by which pods reach a component's Service, and its external host, with commas. */}}
{{- define "skylark.serviceHosts" -}}
{{- $name := include "skylark.serviceName" . }}
{{- $namespace := (first .).Release.Namespace }}
{{- $name }},{{ $name }}.{{ $namespace }},{{ $name }}.{{ $namespace }}.svc,{{ include "skylark.domain" . }}
{{- with (index (first .).Values (index . 1)).externalHost }},{{ . }}{{ end }}
{{- end }}

{{/* Lists HOST:PORT of each pod. More arguments: count, port, separator. */}}
{{- define "skylark.addresses" -}}
{{- range $i := until (int (index . 2)) -}}
{{ if $i }}{{ index $ 4 }}{{ end }}{{ include "skylark.name" $ }}-{{ $i }}.{{ include "skylark.domain" $ }}:{{ index $ 3 }}
{{- end -}}
{{- end }}

{{/* A component's object in the cluster as JSON, or {}. More arguments: API version, kind. */}}
{{- define "skylark.live" -}}
{{ lookup (index . 2) (index . 3) (first .).Release.Namespace (include "skylark.name" .) | toJson }}
{{- end }}

{{/* The name servers for clients. One that this upgrade adds is left out, because it lacks routes
until all brokers have restarted. */}}
{{- define "skylark.namesrvAddr" -}}
{{- $wanted := .Values.namesrv.replicas }}
{{- $live := include "skylark.live" (list . "namesrv" "apps/v1" "StatefulSet") | fromJson | dig "spec" "replicas" 0 }}
{{- include "skylark.addresses" (list . "namesrv" (min $wanted ($live | default $wanted)) 9876 ";") }}
{{- end }}

{{/* Routes name the port on which the proxy listens, so that must be the node port. */}}
{{- define "skylark.remotingPort" -}}
{{- $service := .Values.proxy.service }}
{{- eq $service.type "NodePort" | ternary $service.nodePorts.remoting 0 | default 8080 }}
{{- end }}
