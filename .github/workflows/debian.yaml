# Runs one of the scripts in .ci on Debian. The workflows CI and Nightly call this one.
name: Debian

on:
  workflow_call:
    inputs:
      script:
        type: string
        required: true

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180 # without a cache, the nightly job compiles everything three times
    container:
      image: golang:1.27-bookworm # .ci/setup.sh installs Debian packages
      options: --privileged --init # TestImage runs a container
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
        fetch-depth: 0 # test/e2e/upgrade builds the released commits
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
    - uses: mamba-org/setup-micromamba@v3
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - uses: actions/cache@v6
      with:
        path: |
          /go/pkg/mod
          ~/.cache/go-build
          ~/.cache/steadwatch/controlplane
        key: go-${{ inputs.script }}-${{ hashFiles('**/go.sum', 'pkg/testing/controlplane/binaries/pinned.mod') }}
        restore-keys: go-${{ inputs.script }}-
    - run: '"$SCRIPT"'
      env:
        SCRIPT: ${{ inputs.script }}
