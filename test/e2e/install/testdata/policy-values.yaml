# Every value with which the chart is adapted to a cluster's policies.
securityContext: {runAsUser: 1000, fsGroup: 2000}
containerSecurityContext: {runAsGroup: 3000}
extraEnv: [{name: GODEBUG, value: fips140=on}]
automountServiceAccountToken: false
volumes:
- name: token
  projected:
    sources:
    - serviceAccountToken: {path: token}
    - configMap: {name: kube-root-ca.crt}
    - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
volumeMounts: [{name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}]
serviceAccount:
  name: operator
  annotations: {example.com/role: reader}
  labels: {team: platform}
  automountServiceAccountToken: false
metrics:
  tls: {secretName: server, serverName: metrics.example.com, clientSecretName: client}
monitoring: {enabled: true}
flowSchema: {enabled: true}
networkPolicy:
  enabled: true
  ingress: [{from: [{podSelector: {matchLabels: {app: prometheus}}}], ports: [{port: metrics}]}]
  egress: [{to: [{ipBlock: {cidr: 10.0.0.1/32}}], ports: [{port: 6443}]}]
crds: {enabled: true}
rbac: {create: true}
