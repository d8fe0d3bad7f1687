# Publishes docs/tutorials/pipeline.html. In the repository's settings, the source of Pages must be "GitHub Actions".
name: Pages

on:
  push:
    branches: [main]
    paths: [docs/tutorials/pipeline.html, .github/workflows/pages.yaml]
  workflow_dispatch:

permissions:
  contents: read

concurrency: pages

jobs:
  publish:
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      pages: write
      id-token: write # proves to Pages that the deployment comes from this workflow
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - run: install -D docs/tutorials/pipeline.html _site/index.html
    - uses: actions/upload-pages-artifact@v5
    - uses: actions/deploy-pages@v5
      id: deployment
