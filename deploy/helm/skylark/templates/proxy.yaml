{{- $proxy := list . "proxy" }}
{{- $ports := dict "grpc" 8081 "remoting" 8080 }}
{{- if .Values.proxy.mqtt }}{{ $_ := set $ports "mqtt" 1883 }}{{ end }}
{{- $podPorts := merge (dict "remoting" (include "skylark.remotingPort" .)) $ports }}
{{ include "skylark.service" (append $proxy $ports) }}
---
{{ include "skylark.configMap" $proxy }}
---
{{ include "skylark.disruptionBudget" $proxy }}
---
{{ include "skylark.deployment" (list . "proxy" $podPorts .Values.proxy.replicas) }}
