# TestKustomizeRewritesEveryReference in test/e2e/install compares these fields with the schemas of the CRDs.

# kustomize finds the images of containers and image volumes in the template by itself.
images:
- {group: platform.tejo.dev, kind: WebApp, path: spec/image}

replicas:
- {group: platform.tejo.dev, kind: WebApp, path: spec/replicas, create: true}

# Each entry is a kind, with the fields that name an object of that kind.
nameReference:
- kind: ConfigMap
  version: v1
  fieldSpecs:
  - {group: platform.tejo.dev, kind: WebApp, path: spec/configRef}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/containers/env/valueFrom/configMapKeyRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/containers/envFrom/configMapRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/initContainers/env/valueFrom/configMapKeyRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/initContainers/envFrom/configMapRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/configMap/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/projected/sources/configMap/name}

- kind: Secret
  version: v1
  fieldSpecs:
  - {group: networking.tejo.dev, kind: ApplicationRoute, path: spec/tlsSecret}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/containers/env/valueFrom/secretKeyRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/containers/envFrom/secretRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/initContainers/env/valueFrom/secretKeyRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/initContainers/envFrom/secretRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/imagePullSecrets/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/secret/secretName}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/projected/sources/secret/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/csi/nodePublishSecretRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/azureFile/secretName}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/cephfs/secretRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/cinder/secretRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/flexVolume/secretRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/iscsi/secretRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/rbd/secretRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/scaleIO/secretRef/name}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/storageos/secretRef/name}

- kind: Service
  version: v1
  fieldSpecs:
  - {group: networking.tejo.dev, kind: ApplicationRoute, path: spec/backends/service}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/subdomain}

# The Service and the Deployment of a WebApp have its name.
- kind: WebApp
  group: platform.tejo.dev
  fieldSpecs:
  - {group: networking.tejo.dev, kind: ApplicationRoute, path: spec/backends/service}
  - {group: networking.k8s.io, kind: Ingress, path: spec/defaultBackend/service/name}
  - {group: networking.k8s.io, kind: Ingress, path: spec/rules/http/paths/backend/service/name}
  - {group: autoscaling, kind: HorizontalPodAutoscaler, path: spec/scaleTargetRef/name}

- kind: Gateway
  group: gateway.networking.k8s.io
  fieldSpecs:
  - {group: networking.tejo.dev, kind: ApplicationRoute, path: spec/gateway} # its name and its namespace

- kind: ServiceAccount
  version: v1
  fieldSpecs:
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/serviceAccountName}
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/serviceAccount}

- kind: PersistentVolumeClaim
  version: v1
  fieldSpecs:
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/volumes/persistentVolumeClaim/claimName}

- kind: PriorityClass
  version: v1
  group: scheduling.k8s.io
  fieldSpecs:
  - {group: platform.tejo.dev, kind: WebApp, path: spec/template/spec/priorityClassName}
