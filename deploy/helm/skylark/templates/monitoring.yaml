{{- define "skylark.monitoringMetadata" -}}
name: {{ include "skylark.name" (list . "skylark") }}
labels: {{ mergeOverwrite (include "skylark.releaseLabels" . | fromYaml) (.Values.monitoring.labels | default dict) | toJson }}
{{- end }}

{{- if .Values.monitoring.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- include "skylark.monitoringMetadata" . | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "skylark.releaseLabels" . | nindent 6 }}
    matchExpressions:
      - {key: skylark/role, operator: Exists}
  podMetricsEndpoints:
    - port: metrics
{{- end }}
{{- if .Values.monitoring.prometheusRule }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "skylark.monitoringMetadata" . | nindent 2 }}
spec: {{- .Files.Get "files/alerts.yaml" | nindent 2 }}
{{- end }}
