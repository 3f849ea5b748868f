{{- $ports := dict "vip" 10909 "clients" 10911 "replication" 10912 }}
{{- $allBrokers := print (include "skylark.releaseLabels" .) "\nskylark/role: broker" }}
{{ include "skylark.headlessService" (list . "broker" 10911 (include "skylark.labels" (list . "broker"))) }}
---
{{ include "skylark.headlessService" (list . "brokers" 10911 $allBrokers) }}
{{- range include "skylark.groups" . | fromJsonArray }}
{{- $group := list $ .component }}
---
{{ include "skylark.configMap" $group }}
---
{{ include "skylark.disruptionBudget" $group }}
---
{{ include "skylark.statefulSet" (append $group $.Values.broker.replicas) }}
  template: {{- include "skylark.serverPod" (append $group $ports) | nindent 4 }}
{{- end }}
