apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: sites.GROUP
  annotations:
    moves.steadwatch.tejo.dev/v1: >-
      spec.image:spec.container.image, spec.limits.cpu:spec.cpu, spec.limits.memory:spec.memory, spec.timeout:spec.options.timeout,
      spec.ports.*.num:spec.ports.*.port, status.addr:status.endpoint.address
    moves.steadwatch.tejo.dev/v2: >-
      spec.image:spec.container.image, spec.limits.cpu:spec.cpu, spec.limits.memory:spec.memory, spec.timeout:spec.options.timeout,
      spec.ports.*.num:spec.ports.*.port, status.addr:status.endpoint.address,
      spec.container:spec.app, spec.options:spec.tuning, spec.ports.*.tls:spec.ports.*.tls.enabled, spec.values:spec.chart.values
spec:
  group: GROUP
  scope: Namespaced
  names: {kind: Site, plural: sites}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties:
              image: &string {type: string}
              timeout: *string
              limits: {type: object, properties: {cpu: &integer {type: integer}, memory: *string}}
              options: {type: object, properties: {debug: &boolean {type: boolean}}}
              values: &values {type: object, x-kubernetes-preserve-unknown-fields: true}
              ports:
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [num]
                items: {type: object, required: [num], properties: {num: *integer, tls: *boolean}}
          status: {type: object, properties: {addr: *string}}
  - name: v1
    served: true
    storage: false
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties:
              container: &container {type: object, properties: {image: *string}}
              cpu: *integer
              memory: *string
              options: &options {type: object, properties: {debug: *boolean, timeout: *string}}
              values: *values
              ports:
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [port]
                items: {type: object, required: [port], properties: {port: *integer, tls: *boolean}}
          status: &status {type: object, properties: {endpoint: {type: object, properties: {address: *string}}}}
  - name: v2
    served: true
    storage: false
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties:
              app: *container
              cpu: *integer
              memory: *string
              tuning: *options
              chart: {type: object, properties: {values: *values}}
              ports:
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [port]
                items: {type: object, required: [port], properties: {port: *integer, tls: {type: object, properties: {enabled: *boolean}}}}
          status: *status
