# The chart shares this directory with the kustomizations because Helm cannot read files outside a chart.
apiVersion: v2
name: steadwatch
description: The WebApp and ApplicationRoute controllers
version: 0.0.0-dev # "make release" sets both versions
appVersion: v0.0.0-dev
kubeVersion: ">=1.33.0-0"
