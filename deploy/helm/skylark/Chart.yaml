apiVersion: v2
name: skylark
description: Replicated Skylark broker groups with automatic failover, name servers and proxies
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.21.0-0"
