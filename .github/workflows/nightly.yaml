# Runs the checks that are too slow for every change. Every release runs them too.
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
    uses: ./.github/workflows/debian.yaml
    with:
      script: .ci/govulncheck
