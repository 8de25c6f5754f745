{{- define "setting" }}
{{- if hasPrefix "<< " (toString .) }}{{ trimAll "<> " . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}
{{- $name := .Release.Name }}
{{- $cluster := .Values.config.cluster }}
{{- $js := .Values.config.jetstream }}
{{- $pods := ternary (int $cluster.replicas) 1 $cluster.enabled -}}
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $name }}-config}
data:
  nats.conf: |
    server_name: $POD_NAME
    http_port: 8222
    pid_file: /tmp/nats.pid
    {{- range $key, $value := .Values.config.merge }}
    {{ $key }}: {{ include "setting" $value }}
    {{- end }}
    {{- if $cluster.enabled }}
    cluster {
      name: {{ $name }}, port: 6222, no_advertise: {{ $cluster.noAdvertise }}
      routes: [
        {{- range until $pods }}
        "nats://{{ $name }}-{{ . }}.{{ $name }}-headless:6222"
        {{- end }}
      ]
    }
    {{- end }}
    {{- if $js.enabled }}
    jetstream {
      store_dir: /data
      max_file_store: {{ $js.fileStore.pvc.size }}
      max_memory_store: {{ ternary $js.memoryStore.maxSize 0 $js.memoryStore.enabled }}
      {{- range $key, $value := $js.merge }}
      {{ $key }}: {{ include "setting" $value }}
      {{- end }}
    }
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}}
spec:
  replicas: {{ $pods }}
  serviceName: {{ $name }}-headless
  podManagementPolicy: Parallel  # the first pod cannot finish starting without a second one
  selector: {matchLabels: {app: {{ $name }}}}
  template:
    metadata: {labels: {app: {{ $name }}}}
    spec:
      terminationGracePeriodSeconds: 60
      volumes: [{name: config, configMap: {name: {{ $name }}-config}}]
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
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: {{ $js.fileStore.pvc.size }}}}}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}-headless}
spec: {selector: {app: {{ $name }}}, ports: [{port: 6222}], clusterIP: None, publishNotReadyAddresses: true}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}}
spec: {selector: {app: {{ $name }}}, ports: [{port: 4222}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ $name }}}
spec: {selector: {matchLabels: {app: {{ $name }}}}, maxUnavailable: 1}
