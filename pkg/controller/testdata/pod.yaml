# A Pod of a Deployment as an informer receives it, for BenchmarkEvent.
apiVersion: v1
kind: Pod
metadata:
  name: payments-7d4b9c8f6d-x2k9p
  generateName: payments-7d4b9c8f6d-
  namespace: prod
  uid: 3f1c2a9e-8b7d-4e6f-a5c4-1d2e3f4a5b6c
  generation: 1
  creationTimestamp: "2026-01-01T00:00:00Z"
  labels: {app.kubernetes.io/name: payments, app.kubernetes.io/version: v7, pod-template-hash: 7d4b9c8f6d}
  annotations: {prometheus.io/port: "9090", prometheus.io/scrape: "true"}
  ownerReferences:
  - {apiVersion: apps/v1, kind: ReplicaSet, name: payments-7d4b9c8f6d, uid: 9a8b7c6d-5e4f-4a3b-9c2d-1e0f9a8b7c6d,
     controller: true, blockOwnerDeletion: true}
  managedFields:
  - manager: kube-controller-manager
    operation: Update
    apiVersion: v1
    time: "2026-01-01T00:00:00Z"
    fieldsType: FieldsV1
    fieldsV1:
      f:metadata:
        f:annotations: {.: {}, f:prometheus.io/port: {}, f:prometheus.io/scrape: {}}
        f:generateName: {}
        f:labels: {.: {}, f:app.kubernetes.io/name: {}, f:app.kubernetes.io/version: {}, f:pod-template-hash: {}}
        f:ownerReferences: {.: {}, 'k:{"uid":"9a8b7c6d-5e4f-4a3b-9c2d-1e0f9a8b7c6d"}': {}}
      f:spec:
        f:containers:
          'k:{"name":"app"}':
            .: {}
            f:env:
              .: {}
              'k:{"name":"DATABASE"}': {.: {}, f:name: {}, f:value: {}}
              'k:{"name":"LOG_LEVEL"}': {.: {}, f:name: {}, f:value: {}}
              'k:{"name":"POD_NAME"}': {.: {}, f:name: {}, f:valueFrom: {.: {}, f:fieldRef: {}}}
            f:image: {}
            f:imagePullPolicy: {}
            f:name: {}
            f:ports: {.: {}, 'k:{"containerPort":8080,"protocol":"TCP"}': {.: {}, f:containerPort: {}, f:name: {}, f:protocol: {}}}
            f:readinessProbe: {.: {}, f:failureThreshold: {}, f:httpGet: {.: {}, f:path: {}, f:port: {}, f:scheme: {}},
              f:periodSeconds: {}, f:successThreshold: {}, f:timeoutSeconds: {}}
            f:resources: {.: {}, f:limits: {.: {}, f:memory: {}}, f:requests: {.: {}, f:cpu: {}, f:memory: {}}}
            f:terminationMessagePath: {}
            f:terminationMessagePolicy: {}
        f:dnsPolicy: {}
        f:enableServiceLinks: {}
        f:restartPolicy: {}
        f:schedulerName: {}
        f:securityContext: {}
        f:terminationGracePeriodSeconds: {}
  - manager: kubelet
    operation: Update
    subresource: status
    apiVersion: v1
    time: "2026-01-01T00:00:05Z"
    fieldsType: FieldsV1
    fieldsV1:
      f:status:
        f:conditions:
          'k:{"type":"ContainersReady"}': &condition {.: {}, f:lastProbeTime: {}, f:lastTransitionTime: {}, f:status: {}, f:type: {}}
          'k:{"type":"Initialized"}': *condition
          'k:{"type":"PodReadyToStartContainers"}': *condition
          'k:{"type":"Ready"}': *condition
        f:containerStatuses: {}
        f:hostIP: {}
        f:hostIPs: {}
        f:phase: {}
        f:podIP: {}
        f:podIPs: {.: {}, 'k:{"ip":"10.244.1.17"}': {.: {}, f:ip: {}}}
        f:startTime: {}
spec:
  containers:
  - name: app
    image: registry.example.com/payments:v7
    imagePullPolicy: IfNotPresent
    env:
    - {name: DATABASE, value: "postgres://db.prod.svc:5432/payments"}
    - {name: LOG_LEVEL, value: info}
    - {name: POD_NAME, valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.name}}}
    ports: [{name: http, containerPort: 8080, protocol: TCP}]
    readinessProbe: {httpGet: {path: /readyz, port: http, scheme: HTTP}, failureThreshold: 3, periodSeconds: 10,
      successThreshold: 1, timeoutSeconds: 1}
    resources: {limits: {memory: 512Mi}, requests: {cpu: 250m, memory: 256Mi}}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts: [{name: kube-api-access-8h2vq, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}]
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  nodeName: worker-1
  preemptionPolicy: PreemptLowerPriority
  priority: 0
  restartPolicy: Always
  schedulerName: default-scheduler
  securityContext: {}
  serviceAccount: default
  serviceAccountName: default
  terminationGracePeriodSeconds: 30
  tolerations:
  - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 300}
  - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 300}
  volumes:
  - name: kube-api-access-8h2vq
    projected:
      defaultMode: 420
      sources:
      - serviceAccountToken: {expirationSeconds: 3607, path: token}
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
      - downwardAPI: {items: [{path: namespace, fieldRef: {apiVersion: v1, fieldPath: metadata.namespace}}]}
status:
  phase: Running
  conditions:
  - {type: PodReadyToStartContainers, status: "True", lastTransitionTime: "2026-01-01T00:00:02Z"}
  - {type: Initialized, status: "True", lastTransitionTime: "2026-01-01T00:00:00Z"}
  - {type: Ready, status: "True", lastTransitionTime: "2026-01-01T00:00:05Z"}
  - {type: ContainersReady, status: "True", lastTransitionTime: "2026-01-01T00:00:05Z"}
  - {type: PodScheduled, status: "True", lastTransitionTime: "2026-01-01T00:00:00Z"}
  containerStatuses:
  - name: app
    ready: true
    started: true
    restartCount: 0
    image: registry.example.com/payments:v7
    imageID: registry.example.com/payments@sha256:4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945
    containerID: containerd://b5bb9d8014a0f9b1d61e21e796d78dccdf1352f23cd32812f4850b878ae4944c
    state: {running: {startedAt: "2026-01-01T00:00:02Z"}}
  hostIP: 192.168.0.11
  hostIPs: [{ip: 192.168.0.11}]
  podIP: 10.244.1.17
  podIPs: [{ip: 10.244.1.17}]
  qosClass: Burstable
  startTime: "2026-01-01T00:00:00Z"
