# Lets the leader renew its Lease while other clients overload the API server.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- flowschema.yaml.in
configurations:
- references.yaml
