{{- if .Values.flowSchema.enabled }}
# Sends the requests for the Leases, those of shards included, to the priority level that Kubernetes reserves for leader
# election. All other requests stay where they are.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: steadwatch-leases
  {{- include "steadwatch.labels" (list $) | nindent 2 }}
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
        name: {{ include "steadwatch.serviceAccountName" . }}
        namespace: {{ .Release.Namespace | quote }}
    resourceRules:
    - apiGroups: [coordination.k8s.io]
      resources: [leases]
      verbs: [get, list, watch, create, update]
      namespaces:
      - {{ .Release.Namespace | quote }}
{{- end }}
