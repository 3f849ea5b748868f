{{- $namesrv := list . "namesrv" }}
{{ include "skylark.statefulSet" (list . "namesrv" .Values.namesrv.replicas 9876) }}
  template:
    metadata:
      labels: {{- include "skylark.labels" $namesrv | nindent 8 }}
    spec:
      {{- include "skylark.pod" $namesrv | nindent 6 }}
      containers:
        - {{- include "skylark.container" $namesrv | nindent 10 }}
          command: [skylark, namesrv, --data, /var/lib/skylark, --set=metricsExporterType=PROM]
          ports:
            - {name: clients, containerPort: 9876}
            - {name: metrics, containerPort: 5557}
          volumeMounts:
            - {name: data, mountPath: /var/lib/skylark}
