name: Pages

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: pages
  cancel-in-progress: false

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # The lessons run for real, so this is the container of the CI workflow.
    container:
      image: python:3.11-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # The checkout belongs to another user.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install the programs that lessons use
        run: |
          apt-get update -qq
          DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends graphviz
          .ci/install-peers
          make .venv/.installed
          .venv/bin/natslab download go typescript java rust
      # make site checks each recording against its lesson and the code, so an older cache is safe.
      - uses: actions/cache@v4
        with:
          path: build/site-cache
          key: site-${{ github.sha }}
          restore-keys: site-
      - run: make site REPOSITORY="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" SITE="$SITE"
        env:
          SITE: ${{ vars.SITE }}
          # Otherwise the cells that need a missing program would be published, and cached, as skipped.
          NATSLAB_REQUIRE_PEERS: "1"
      - uses: actions/upload-pages-artifact@v3
        with:
          path: build/site

  deploy:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@v4
