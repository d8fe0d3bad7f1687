# Lets everything in, as an older CRD may have done.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: applicationroutes.networking.tejo.dev
spec:
  group: networking.tejo.dev
  scope: Namespaced
  names: {plural: applicationroutes, singular: applicationroute, kind: ApplicationRoute, listKind: ApplicationRouteList}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}
    subresources: {status: {}}
