# An etcd as people run it without a chart: as root, with a fixed list of members.
apiVersion: v1
kind: Service
metadata: { name: etcd }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: etcd }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: etcd }
spec:
  replicas: 3
  serviceName: etcd
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: etcd }
  template:
    metadata:
      labels: { app: etcd }
    spec:
      containers:
        - name: etcd
          image: TOOLS_IMAGE
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          command:
            - /etcd
            - --name=$(POD)
            - --data-dir=/var/lib/etcd/default.etcd
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --advertise-client-urls=http://$(POD).etcd:2379
            - --initial-advertise-peer-urls=http://$(POD).etcd:2380
            - --initial-cluster=etcd-0=http://etcd-0.etcd:2380,etcd-1=http://etcd-1.etcd:2380,etcd-2=http://etcd-2.etcd:2380
          readinessProbe:
            httpGet: { path: /health, port: 2379 }
            periodSeconds: 2
          volumeMounts:
            - { name: etcd-data, mountPath: /var/lib/etcd }
  volumeClaimTemplates:
    - metadata: { name: etcd-data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
