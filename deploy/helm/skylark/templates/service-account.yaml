{{- $account := .Values.broker.serviceAccount | default dict }}
{{- if $account.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "skylark.brokerAccount" . | quote }}
  labels: {{- include "skylark.labels" (list . "broker") | nindent 4 }}
  annotations: {{ $account.annotations | default dict | toJson }}
{{- else if $account.annotations }}
{{- fail "broker.serviceAccount.annotations needs broker.serviceAccount.create=true" }}
{{- end }}
