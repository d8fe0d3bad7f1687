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
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.26-bookworm # .ci/run installs Debian packages
      options: --privileged --init # TestImage runs a container
    steps:
    - uses: actions/checkout@v5
      with:
        persist-credentials: false
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - uses: actions/cache@v4
      with:
        path: |
          /go/pkg/mod
          ~/.cache/go-build
          ~/.cache/steadwatch/controlplane
        key: go-${{ hashFiles('**/go.sum', 'pkg/controller/controllertest/controlplane/binaries/pinned.mod') }}
        restore-keys: go-
    - run: .ci/run

  # The README's two commands, with the system's bash 3.2, make and BSD tools. Tests that need Linux or another program skip.
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
    - uses: actions/checkout@v5
      with:
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: "1.26"
        cache-dependency-path: "**/go.sum"
    - run: make demo ARGS=-once
    - run: env -u CI make test

  # The library supports two versions of client-go, and go.mod has the older one.
  next-client-go:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
    - uses: actions/checkout@v5
      with:
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: "1.26"
    - run: make test-next-client-go
