{{- if .Values.console.enabled }}
{{- $console := list . "console" (dict "console" 8082) }}
{{ include "skylark.service" $console }}
---
{{ include "skylark.configMap" $console }}
---
{{- /* Sessions are in memory, so there is one pod. */}}
{{ include "skylark.deployment" (append $console 1) }}
{{- end }}
