apiVersion: v2
name: quorate
description: A Raft-replicated, strongly consistent key-value store that speaks etcd's v3 API
type: application
version: 0.9.0
appVersion: 0.9.0
keywords: [etcd, raft, key-value]
