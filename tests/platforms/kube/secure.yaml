auth:
  enabled: true
tls:
  enabled: true
definitions:
  secret: passwords
  timeoutSeconds: 1800
bucket:
  credentialsSecret: bucket
  caSecret: bucket
  backupKeySecret: bucket
proxy:
  service:
    type: NodePort
    nodePorts: {grpc: 30081, remoting: 30080}
broker:
  settings:
    autoCreateTopicEnable: "false"
    autoCreateSubscriptionGroup: "false"
    etcdTimeoutMillis: "15000"
rollout:
  drainSeconds: 900
  pollSeconds: 10
