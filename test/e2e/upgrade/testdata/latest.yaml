# The first release stores these objects differently, or not at all. It lacks the fields of this Service.
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata: {name: restricted}
spec:
  image: web:1
  service:
    type: LoadBalancer
    loadBalancerSourceRanges: [203.0.113.0/24]
    externalTrafficPolicy: Local
    sessionAffinity: ClientIP
---
# The first release gives the container behind a proxy no preStop hook.
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata: {name: proxied}
spec:
  ports: [{port: 80, targetPort: proxy}]
  template:
    spec:
      containers:
      - {name: app, image: "web:1"}
      - name: proxy
        image: proxy:1
        ports: [{name: proxy, containerPort: 4180}]
        lifecycle: {preStop: {sleep: {seconds: 10}}}
---
# The sidecar is to outlive the application, so the application does not get its sleep.
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata: {name: outlived}
spec:
  ports: [{name: http, port: 80, targetPort: http}, {name: metrics, port: 9090}]
  template:
    spec:
      containers:
      - {name: app, image: "web:1"}
      - name: exporter
        image: exporter:1
        ports: [{containerPort: 9090}]
        lifecycle: {preStop: {sleep: {seconds: 30}}}
---
# The same sidecar has no effect on an application with a hook of its own.
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata: {name: own-hook}
spec:
  ports: [{name: http, port: 80, targetPort: http}, {name: metrics, port: 9090}]
  template:
    spec:
      containers:
      - {name: app, image: "web:1", lifecycle: {preStop: {sleep: {seconds: 20}}}}
      - name: exporter
        image: exporter:1
        ports: [{containerPort: 9090}]
        lifecycle: {preStop: {sleep: {seconds: 30}}}
---
# Both containers get the default hook.
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata: {name: exported}
spec:
  ports: [{name: http, port: 80, targetPort: http}, {name: metrics, port: 9090}]
  service: {ipFamilyPolicy: PreferDualStack, ipFamilies: [IPv4]}
  template:
    spec:
      containers:
      - {name: app, image: "web:1"}
      - {name: exporter, image: "exporter:1", ports: [{containerPort: 9090}]}
