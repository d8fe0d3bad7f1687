name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/debian.yaml
    with:
      script: .ci/run

  # The README's commands, with the system's bash 3.2, make and BSD tools. Tests that need Linux or another program skip.
  macos:
    if: github.ref_type != 'tag' # this job has never run, so it does not gate a release
    runs-on: macos-15
    timeout-minutes: 60
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
        fetch-depth: 0 # test/e2e/upgrade builds the released commits
    - uses: actions/setup-go@v7
      with:
        go-version: "1.27"
        cache-dependency-path: "**/go.sum"
    - run: make demo ARGS=-once
    - run: env -u CI make test test-integration test-e2e

  # The library supports two versions of client-go, and go.mod has the older one.
  next-client-go:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - uses: actions/setup-go@v7
      with:
        go-version: "1.27"
    - run: make test-next-client-go
