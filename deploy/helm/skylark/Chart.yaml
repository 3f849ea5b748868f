apiVersion: v2
name: skylark
description: One replicated Skylark broker group with automatic failover, name servers and proxies
type: application
version: 0.3.0
kubeVersion: ">=1.21.0-0"
