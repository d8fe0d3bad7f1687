# API Priority and Fairness puts the requests of most service accounts into the priority level workload-low. While other
# clients fill that level, Lease renewals wait in its queues, and the leader exits. This FlowSchema moves the requests for
# Steadwatch's Leases, including the Leases of shards, to the level that Kubernetes reserves for leader election. Other
# requests are not affected.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: steadwatch-leases
spec:
  priorityLevelConfiguration:
    name: leader-election
  matchingPrecedence: 250 # after those for the Leases of Kubernetes' own components, at 100 and 200
  distinguisherMethod:
    type: ByUser
  rules:
  - subjects:
    - kind: ServiceAccount
      serviceAccount:
        name: steadwatch
        namespace: steadwatch-system
    resourceRules:
    - apiGroups: [coordination.k8s.io]
      resources: [leases]
      verbs: [get, list, watch, create, update]
      namespaces: [steadwatch-system]
