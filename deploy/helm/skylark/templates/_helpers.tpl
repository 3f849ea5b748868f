{{/* Templates that take a list expect the root context and then a component's name. */}}

{{/* Kubernetes allows a StatefulSet's name 52 characters. */}}
{{- define "skylark.name" -}}
{{ (first .).Release.Name | trunc 44 | trimSuffix "-" }}-{{ index . 1 }}
{{- end }}

{{- define "skylark.labels" -}}
app.kubernetes.io/name: skylark
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end }}

{{- define "skylark.metadata" -}}
name: {{ include "skylark.name" . }}
labels: {{- include "skylark.labels" . | nindent 2 }}
{{- end }}

{{- define "skylark.domain" -}}
{{ include "skylark.name" . }}.{{ (first .).Release.Namespace }}.svc.{{ (first .).Values.clusterDomain }}
{{- end }}

{{/* Lists HOST:PORT of each pod. More arguments: count, port, separator. */}}
{{- define "skylark.addresses" -}}
{{- range $i := until (int (index . 2)) -}}
{{ if $i }}{{ index $ 4 }}{{ end }}{{ include "skylark.name" $ }}-{{ $i }}.{{ include "skylark.domain" $ }}:{{ index $ 3 }}
{{- end -}}
{{- end }}

{{- define "skylark.namesrvAddr" -}}
{{ include "skylark.addresses" (list . "namesrv" .Values.namesrv.replicas 9876 ";") }}
{{- end }}

{{- define "skylark.brokerConf" -}}
brokerName={{ .Values.broker.name }}
namesrvAddr={{ include "skylark.namesrvAddr" . }}
etcdEndpoints={{ join "," .Values.etcd.endpoints | default (include "skylark.addresses" (list . "etcd" 3 2379 ",")) }}
metricsExporterType=PROM
{{- if .Values.etcd.tlsSecret }}
{{- if not .Values.etcd.endpoints }}{{ fail "etcd.tlsSecret needs etcd.endpoints: the chart's own etcd has no TLS" }}{{ end }}
etcdCaFile=/etcd-tls/ca.crt
{{- if .Values.etcd.clientCertificate }}
etcdCertFile=/etcd-tls/tls.crt
etcdKeyFile=/etcd-tls/tls.key
{{- end }}
{{- else if .Values.etcd.clientCertificate }}{{ fail "etcd.clientCertificate needs etcd.tlsSecret" }}
{{- end }}
{{- range $key, $value := .Values.broker.settings }}
{{- if not (kindIs "string" $value) }}{{ fail (printf "broker.settings.%s must be a string: quote it, or use --set-string" $key) }}{{ end }}
{{ $key }}={{ $value }}
{{- end }}
{{- end }}

{{/* The part of a pod's specification that all components share. */}}
{{- define "skylark.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
terminationGracePeriodSeconds: 60
imagePullSecrets: {{ toJson (first .).Values.imagePullSecrets }}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
{{- if and (first .).Values.spreadOverNodes (ne (index . 1) "proxy") }}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {{- include "skylark.labels" . | nindent 12 }}
{{- else if (first .).Values.spreadOverNodes }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "skylark.labels" . | nindent 8 }}
{{- end }}
{{- end }}

{{/* The startup probe allows ten minutes for the recovery of a store. */}}
{{- define "skylark.container" -}}
name: {{ index . 1 }}
image: {{ required "image is required: build deploy/container/Containerfile, and push it" (first .).Values.image | quote }}
resources: {{ toJson (index (first .).Values (index . 1)).resources }}
startupProbe:
  httpGet: {path: /healthz, port: 5557}
  periodSeconds: 2
  failureThreshold: 300
livenessProbe:
  httpGet: {path: /healthz, port: 5557}
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: {path: /readyz, port: 5557}
  periodSeconds: 2
  timeoutSeconds: 5
{{- end }}

{{/* The pods start together and get their names before they are ready, because they need each
other to become ready. */}}
{{- define "skylark.statefulSet" -}}
apiVersion: v1
kind: Service
metadata: {{- include "skylark.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "skylark.labels" . | nindent 4 }}
  ports:
    - {name: clients, port: {{ index . 3 }}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "skylark.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "skylark.labels" . | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "skylark.metadata" . | nindent 2 }}
spec:
  serviceName: {{ include "skylark.name" . }}
  replicas: {{ index . 2 }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "skylark.labels" . | nindent 6 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with (first .).Values.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ (index (first .).Values (index . 1)).storage }}
{{- end }}
