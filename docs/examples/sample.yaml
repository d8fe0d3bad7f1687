apiVersion: example.com/v1
kind: Foo
metadata: {name: shop, namespace: default}
spec: {deploymentName: web, replicas: 2}
---
apiVersion: example.com/v1
kind: CronJob
metadata: {name: report, namespace: default}
spec: {every: often} # invalid on purpose: try 1m
