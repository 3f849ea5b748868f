{{- $broker := list . "broker" }}
{{- if lt (int .Values.broker.replicas) 2 }}{{ fail "broker.replicas must be at least 2: an acknowledgement needs two copies" }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "skylark.metadata" $broker | nindent 2 }}
data:
  broker.conf: |
    {{- include "skylark.brokerConf" . | nindent 4 }}
---
{{ include "skylark.statefulSet" (list . "broker" .Values.broker.replicas 10911) }}
  template:
    metadata:
      labels: {{- include "skylark.labels" $broker | nindent 8 }}
      annotations:
        checksum/config: {{ include "skylark.brokerConf" . | sha256sum | quote }}
    spec:
      {{- include "skylark.pod" $broker | nindent 6 }}
      containers:
        - {{- include "skylark.container" $broker | nindent 10 }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          # Joining the files keeps the secret keys off the command line.
          command:
            - sh
            - -ec
            - |
              cat /config/*.conf > /run/skylark/broker.conf
              exec skylark broker -c /run/skylark/broker.conf --data /var/lib/skylark \
                --set "brokerIP1=$POD_NAME.{{ include "skylark.domain" $broker }}"
          ports:
            - {name: vip, containerPort: 10909}
            - {name: clients, containerPort: 10911}
            - {name: replication, containerPort: 10912}
            - {name: metrics, containerPort: 5557}
          volumeMounts:
            - {name: data, mountPath: /var/lib/skylark}
            - {name: config, mountPath: /config}
            - {name: run, mountPath: /run/skylark}
            {{- if .Values.etcd.tlsSecret }}
            - {name: etcd-tls, mountPath: /etcd-tls}
            {{- end }}
      volumes:
        - name: run
          emptyDir: {medium: Memory}
        - name: config
          projected:
            sources:
              - configMap: {name: {{ include "skylark.name" $broker }}}
              {{- with .Values.broker.settingsSecret }}
              - secret:
                  name: {{ quote . }}
                  items: [{key: broker.conf, path: secret.conf}]
              {{- end }}
        {{- with .Values.etcd.tlsSecret }}
        - name: etcd-tls
          secret: {secretName: {{ quote . }}}
        {{- end }}
