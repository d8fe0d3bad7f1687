# Runs the checks that are too slow for every change. Every release runs the tests too.
name: Nightly

on:
  schedule:
  - cron: "17 3 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/debian.yaml
    with:
      script: .ci/nightly
  govulncheck:
    if: github.ref_type != 'tag' # this job has never run, so it does not gate a release
    uses: ./.github/workflows/debian.yaml
    with:
      script: .ci/govulncheck
  kind:
    if: github.ref_type != 'tag' # this job has never run, so it does not gate a release
    runs-on: ubuntu-24.04 # includes Docker, kind and kubectl
    timeout-minutes: 30
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - uses: actions/setup-go@v7
      with:
        go-version: "1.27"
        check-latest: true
    - run: kind create cluster --wait 5m
    - name: Install the controllers, as in the README
      run: |
        make image
        kind load image-archive bin/image.tar
        kubectl apply -f manifests/
    - run: kubectl -n steadwatch-system rollout status deployment/steadwatch --timeout=5m
    - name: Wait for the sample, as in docs/guides/install.md
      run: |
        kubectl create namespace prod
        kubectl apply -f examples/samples/configmap.yaml -f examples/samples/webapp.yaml
        kubectl -n prod wait webapp/payments --for=condition=Ready --timeout=2m
    - if: failure()
      run: |
        kubectl describe pods --all-namespaces
        kubectl -n steadwatch-system logs deployment/steadwatch --all-pods
