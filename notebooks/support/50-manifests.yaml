apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: nats}
spec: {selector: {matchLabels: {app: nats}}, maxUnavailable: 1}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: nats-config}
data:
  nats.conf: |
    server_name: $POD_NAME
    http_port: 8222
    pid_file: /tmp/nats.pid
    lame_duck_duration: "30s"
    lame_duck_grace_period: "100ms"
    max_payload: 2MB
    cluster {
      name: nats, port: 6222, no_advertise: true
      routes: [
        "nats://nats-0.nats-headless:6222"
        "nats://nats-1.nats-headless:6222"
        "nats://nats-2.nats-headless:6222"
      ]
    }
    jetstream {
      store_dir: /data
      max_file_store: 10Gi
      max_memory_store: 0
      unique_tag: "az:"
    }
---
apiVersion: v1
kind: Service
metadata: {name: nats-headless}
spec: {selector: {app: nats}, ports: [{port: 6222}], clusterIP: None, publishNotReadyAddresses: true}
---
apiVersion: v1
kind: Service
metadata: {name: nats}
spec: {selector: {app: nats}, ports: [{port: 4222}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nats}
spec:
  replicas: 3
  serviceName: nats-headless
  podManagementPolicy: Parallel  # the first pod cannot finish starting without a second one
  selector: {matchLabels: {app: nats}}
  template:
    metadata: {labels: {app: nats}}
    spec:
      terminationGracePeriodSeconds: 60
      volumes: [{name: config, configMap: {name: nats-config}}]
      containers:
        - name: nats
          image: nats:2.14-alpine
          args: [--config, /etc/nats-config/nats.conf]
          env: [{name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
          volumeMounts: [{name: config, mountPath: /etc/nats-config}, {name: data, mountPath: /data}]
          lifecycle: {preStop: {exec: {command: [nats-server, --signal, ldm=/tmp/nats.pid]}}}
          startupProbe: {httpGet: {port: 8222, path: /healthz}, failureThreshold: 90}
          readinessProbe: {httpGet: {port: 8222, path: "/healthz?js-server-only=true"}}
          livenessProbe: {httpGet: {port: 8222, path: "/healthz?js-enabled-only=true"}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
