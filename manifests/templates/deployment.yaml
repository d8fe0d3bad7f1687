{{- /* One Deployment for the objects without a shard label (""), and one for each shard. */}}
{{- range $shard := prepend (.Values.shards | default list) "" }}
{{- $name := include "steadwatch.name" $shard }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  {{- include "steadwatch.labels" (list $ (dict "app.kubernetes.io/name" $name)) | nindent 2 }}
spec:
  replicas: {{ $.Values.replicas }}
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}
  template:
    metadata:
      {{- /* The label part-of selects the pods of all shards. */}}
      {{- $selected := dict "app.kubernetes.io/name" $name "app.kubernetes.io/part-of" "steadwatch" }}
      {{- include "steadwatch.labels" (list $ $.Values.podLabels $selected) | nindent 6 }}
      {{- with $.Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: steadwatch
      terminationGracePeriodSeconds: {{ add $.Values.shutdownTimeoutSeconds 15 }} # leaves time to release the Lease
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $.Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with $.Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $.Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $.Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
      - topologyKey: {{ $.Values.topologyKey | quote }}
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway # a full or tainted node must not leave a replica Pending
        matchLabelKeys: [pod-template-hash]
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: {{ $name }}
      containers:
      - name: controller
        image: "{{ $.Values.image.repository }}:{{ $.Values.image.tag }}"
        args:
        - --shutdown-timeout={{ $.Values.shutdownTimeoutSeconds }}s
        {{- if $shard }}
        - --shard={{ $shard }}
        {{- end }}
        {{- with $.Values.namespaces }}
        - --namespaces={{ join "," . }}
        {{- end }}
        {{- if $.Values.rbac.tlsSecrets }}
        - --tls-secrets
        {{- end }}
        {{- range $.Values.flags }}
        - {{ . | quote }}
        {{- end }}
        env:
        - name: MEMORY_LIMIT # the controller collects garbage before it reaches this limit
          valueFrom:
            resourceFieldRef:
              resource: limits.memory
        ports:
        - name: metrics
          containerPort: 8080
        - name: health
          containerPort: 8081
        livenessProbe:
          httpGet:
            path: /healthz
            port: health
          timeoutSeconds: 5
        readinessProbe:
          httpGet:
            path: /readyz
            port: health
          timeoutSeconds: 5
        {{- with $.Values.resources }}
        resources:
          {{- toYaml . | nindent 10 }}
        {{- end }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
{{- end }}
