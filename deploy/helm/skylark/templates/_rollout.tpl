{{/* Tells the Job whether Helm has applied its revision. With `helm template`, the number is always 1. */}}
{{- define "skylark.revision" -}}
{{ .Release.Revision }}-{{ list .Chart.Version .Values | toJson | sha256sum | trunc 8 }}
{{- end }}

{{/* A new pod has a new address, so it cannot stand in for another until DNS caches have expired. */}}
{{- define "skylark.readinessDelay" -}}
initialDelaySeconds: {{ .Values.rollout.dnsCacheSeconds }}
{{- end }}

{{/* One more argument: the hook's weight. Hooks stay after their run, so that the Job keeps its
rights if Helm stops waiting. The next run replaces them, which ends the previous Job. */}}
{{- define "skylark.rolloutHook" -}}
{{ include "skylark.metadata" . }}
annotations:
  helm.sh/hook: pre-upgrade,post-upgrade,pre-rollback,post-rollback
  helm.sh/hook-weight: {{ index . 2 | quote }}
  helm.sh/hook-delete-policy: before-hook-creation
{{- end }}

{{/* Takes YAML documents, and keeps upgrades and rollbacks from deleting their objects, even without
hooks. `helm uninstall` does delete them, because it looks for the annotation only on the List. */}}
{{- define "skylark.keptUntilDrained" -}}
apiVersion: v1
kind: List
items:
{{- range splitList "\n---\n" . }}
{{- $keep := dict "metadata" (dict "annotations" (dict "helm.sh/resource-policy" "keep")) }}
  - {{ merge (fromYaml .) $keep | toYaml | indent 4 | trim }}
{{- end }}
{{- end }}
