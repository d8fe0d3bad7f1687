apiVersion: apps/v1
kind: Deployment
metadata: {name: platform, namespace: platform}
spec:
  replicas: 2 # a leader, and a standby with warm caches
  selector:
    matchLabels: {app.kubernetes.io/name: platform}
  template:
    metadata:
      labels: {app.kubernetes.io/name: platform}
    spec:
      serviceAccountName: platform
      terminationGracePeriodSeconds: 45 # more than --shutdown-timeout
      containers:
      - name: controller
        image: registry.example.com/platform:v1 # your image
        ports:
        - {name: metrics, containerPort: 8080}
        - {name: health, containerPort: 8081}
        livenessProbe:
          httpGet: {path: /healthz, port: health}
          timeoutSeconds: 5
        readinessProbe:
          httpGet: {path: /readyz, port: health}
          timeoutSeconds: 5
        resources:
          requests: {cpu: 50m, memory: 64Mi}
          limits: {memory: 512Mi}
        securityContext:
          runAsNonRoot: true
          runAsUser: 65532
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
