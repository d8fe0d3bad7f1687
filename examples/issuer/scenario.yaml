controller:
  command: [../../bin/issuer]
steps:
- apply: &account {apiVersion: v1, kind: ServiceAccount, metadata: {name: shop, labels: {example.com/token: "yes"}}}
  want: {apiVersion: v1, kind: Secret}
- delete: *account
  gone: {apiVersion: v1, kind: Secret}
