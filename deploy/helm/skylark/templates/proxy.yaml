{{- $proxy := list . "proxy" }}
apiVersion: v1
kind: Service
metadata: {{- include "skylark.metadata" $proxy | nindent 2 }}
spec:
  selector: {{- include "skylark.labels" $proxy | nindent 4 }}
  ports:
    - {name: grpc, port: 8081}
    - {name: remoting, port: 8080}
    {{- if .Values.proxy.mqtt }}
    - {name: mqtt, port: 1883}
    {{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "skylark.metadata" $proxy | nindent 2 }}
spec:
  replicas: {{ .Values.proxy.replicas }}
  selector:
    matchLabels: {{- include "skylark.labels" $proxy | nindent 6 }}
  template:
    metadata:
      labels: {{- include "skylark.labels" $proxy | nindent 8 }}
    spec:
      {{- include "skylark.pod" $proxy | nindent 6 }}
      containers:
        - {{- include "skylark.container" $proxy | nindent 10 }}
          env:
            - {name: NAMESRV_ADDR, value: {{ include "skylark.namesrvAddr" . | quote }}}
          command:
            - skylark
            - proxy
            - --data=/var/lib/skylark
            - --set=metricsExporterType=PROM
            - --set=remotingAccessAddr={{ include "skylark.domain" $proxy }}
            {{- if .Values.proxy.mqtt }}
            - --set=mqttEnable=true
            {{- end }}
          ports:
            {{- if .Values.proxy.mqtt }}
            - {name: mqtt, containerPort: 1883}
            {{- end }}
            - {name: grpc, containerPort: 8081}
            - {name: remoting, containerPort: 8080}
            - {name: metrics, containerPort: 5557}
          volumeMounts:
            - {name: data, mountPath: /var/lib/skylark}
      volumes:
        - name: data
          emptyDir: {}
