# A canary. Set `image` to that of a release (see containers.md). It needs a client file that has bootstrap.servers:
#   kubectl create secret generic perjury-watch --from-file=client.properties
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: perjury-watch
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 1Gi }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: perjury-watch
spec:
  replicas: 1
  # Two canaries must not share a topic.
  strategy: { type: Recreate }
  selector:
    matchLabels: { app.kubernetes.io/name: perjury-watch }
  template:
    metadata:
      labels: { app.kubernetes.io/name: perjury-watch }
      annotations: { prometheus.io/scrape: "true", prometheus.io/port: "9404" }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: watch
          image: perjury
          imagePullPolicy: IfNotPresent
          args: [watch, --store=/store, --command-config=/config/client.properties, "--metrics=0.0.0.0:9404"]
          ports: [{ name: metrics, containerPort: 9404 }]
          livenessProbe:
            httpGet: { path: /metrics, port: metrics }
            timeoutSeconds: 5
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: store, mountPath: /store }
            - { name: config, mountPath: /config, readOnly: true }
      volumes:
        - name: store
          persistentVolumeClaim: { claimName: perjury-watch }
        - name: config
          secret: { secretName: perjury-watch }
---
apiVersion: v1
kind: Service
metadata:
  name: perjury-watch
  labels: { app.kubernetes.io/name: perjury-watch }
spec:
  selector: { app.kubernetes.io/name: perjury-watch }
  ports: [{ name: metrics, port: 9404 }]
# With the Prometheus Operator, add this. The job gets the name of the service.
# ---
# apiVersion: monitoring.coreos.com/v1
# kind: ServiceMonitor
# metadata:
#   name: perjury-watch
# spec:
#   selector:
#     matchLabels: { app.kubernetes.io/name: perjury-watch }
#   endpoints: [{ port: metrics }]
