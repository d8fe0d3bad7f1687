# Requires a client certificate for the metrics. The Secret steadwatch-metrics-client holds the certificate of Prometheus,
# and the CA that has issued it. List this component after components/metrics-tls.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target:
    kind: Deployment
  patch: |
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --metrics-client-ca-file=/etc/steadwatch/metrics-client/ca.crt
    - op: add
      path: /spec/template/spec/containers/0/volumeMounts/-
      value: {name: metrics-client, mountPath: /etc/steadwatch/metrics-client, readOnly: true}
    - op: add
      path: /spec/template/spec/volumes/-
      value:
        name: metrics-client
        secret:
          secretName: steadwatch-metrics-client
          items: [{key: ca.crt, path: ca.crt}] # the controller does not get the key of Prometheus
- target:
    kind: PodMonitor
  patch: |
    - op: add
      path: /spec/podMetricsEndpoints/0/tlsConfig/cert
      value:
        secret: {name: steadwatch-metrics-client, key: tls.crt}
    - op: add
      path: /spec/podMetricsEndpoints/0/tlsConfig/keySecret
      value: {name: steadwatch-metrics-client, key: tls.key}
