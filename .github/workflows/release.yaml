# Pushes and signs the image for a version tag, and drafts a GitHub release. The environment "release" must define the
# variables IMAGE (REGISTRY/REPOSITORY) and REGISTRY_USERNAME, and the secret REGISTRY_PASSWORD.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yaml

  nightly:
    uses: ./.github/workflows/nightly.yaml

  release:
    needs: [test, nightly]
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      contents: write # to create the release
      id-token: write # for keyless signing
    env:
      IMAGE: ${{ vars.IMAGE }}
      VERSION: ${{ github.ref_name }}
    steps:
    - uses: actions/checkout@v5
      with:
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: "1.26"
        check-latest: true
        cache: false # a release must not depend on what other runs have cached
    - uses: sigstore/cosign-installer@v4.0.0
    - run: make release
    - name: Push the image and check that it is the one in the manifests
      env:
        USERNAME: ${{ vars.REGISTRY_USERNAME }}
        PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
      run: |
        cosign login "${IMAGE%%/*}" --username "$USERNAME" --password-stdin <<<"$PASSWORD"
        make image | diff - "bin/$VERSION/image.txt"
    - name: Sign the image and the checksums
      run: |
        cd "bin/$VERSION"
        cosign sign --yes --recursive "$(cat image.txt)"
        cosign sign-blob --yes --bundle SHA256SUMS.sigstore.json SHA256SUMS
    - name: Draft the release
      env:
        GH_TOKEN: ${{ github.token }}
      run: gh release create "$VERSION" --draft --verify-tag --notes "See CHANGELOG.md." "bin/$VERSION"/*
