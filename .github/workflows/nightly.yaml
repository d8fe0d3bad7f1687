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
