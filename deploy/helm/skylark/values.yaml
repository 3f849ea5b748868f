# No image is published. Build deploy/container/Containerfile and push it to your registry.
image: ""
imagePullSecrets: []
clusterDomain: cluster.local
# Empty: the cluster's default storage class.
storageClass: ""
# Keeps the pods of a component on different nodes. Turn it off only for a trial on fewer nodes.
spreadOverNodes: true

broker:
  name: broker-a
  # With three replicas, the group accepts messages while any one of them is down.
  replicas: 3
  storage: 100Gi
  resources: {}
  # More keys of broker.conf. Quote the values, for example fileReservedTime: "48".
  settings: {}
  # A Secret whose entry broker.conf has keys that are secret, such as etcdUser and etcdPassword.
  settingsSecret: ""

namesrv:
  replicas: 2
  storage: 1Gi
  resources: {}

proxy:
  replicas: 2
  # Serves MQTT at port 1883 of the proxy's Service. Its limits are keys of broker.settings.
  mqtt: false
  resources: {}

etcd:
  # HOST:PORT of your own etcd. If the list is empty, the chart runs three members without TLS or
  # login, which every pod in the cluster can reach.
  endpoints: []
  # For your own etcd: a Secret with ca.crt, and with tls.crt and tls.key if clientCertificate is set.
  tlsSecret: ""
  clientCertificate: false
  image: quay.io/coreos/etcd:v3.5.21
  storage: 4Gi
  resources: {}
