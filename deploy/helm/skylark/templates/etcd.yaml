{{- if not .Values.etcd.endpoints }}
{{- $etcd := list . "etcd" }}
{{- $name := include "skylark.name" $etcd }}
{{- $domain := include "skylark.domain" $etcd }}
{{ include "skylark.statefulSet" (list . "etcd" 3 2379) }}
  template:
    metadata:
      labels: {{- include "skylark.labels" $etcd | nindent 8 }}
    spec:
      {{- include "skylark.pod" $etcd | nindent 6 }}
      containers:
        - name: etcd
          image: {{ quote .Values.etcd.image }}
          resources: {{ toJson .Values.etcd.resources }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          command:
            - etcd
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/etcd/data
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --advertise-client-urls=http://$(POD_NAME).{{ $domain }}:2379
            - --initial-advertise-peer-urls=http://$(POD_NAME).{{ $domain }}:2380
            - --initial-cluster={{ range $i := until 3 }}{{ if $i }},{{ end }}{{ $name }}-{{ $i }}=http://{{ $name }}-{{ $i }}.{{ $domain }}:2380{{ end }}
            - --auto-compaction-retention=24h
          ports:
            - {name: clients, containerPort: 2379}
            - {name: peers, containerPort: 2380}
          readinessProbe:
            httpGet: {path: /health, port: 2379}
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
{{- end }}
