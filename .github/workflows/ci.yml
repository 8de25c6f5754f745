name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "43 1 * * *" # make test-all
    - cron: "17 3 * * 0" # the parts of make soak, side by side; one installs the newest releases

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  targets:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - id: list
        env:
          SCHEDULE: ${{ github.event.schedule }}
        run: |
          case $SCHEDULE in
            "") names="lint $(sed -n 's/^GATE := //p' Makefile)" ;; # the parts of make gate, side by side
            "17 3 * * 0") names=$(python3 tests/soak_parts.py) ;;
            *) names=test-all ;;
          esac
          echo "names=$(jq -cn '$ARGS.positional' --args $names)" >> "$GITHUB_OUTPUT"

  test:
    needs: targets
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.targets.outputs.names) }}
    runs-on: ubuntu-latest
    timeout-minutes: ${{ github.event_name == 'schedule' && 150 || 60 }}
    # .ci/run installs Debian's packages, as root.
    container:
      image: python:3.11-bookworm
      # --init reaps the processes that tests orphan on purpose; Chromium needs the shared memory.
      # Wine runs in namespaces of its own.
      options: --init --shm-size=1g ${{ matrix.target == 'soak-windows' && '--privileged' || '' }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      # .ci/install-peers gets Helm, Docker Compose, Redis and RabbitMQ from conda-forge, and make soak the newest Python.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # Tests list the repository's files, and the checkout belongs to another user.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run ${{ matrix.target }}

  laptop:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-python@v5
        with:
          python-version: "3.12"
      - run: python -m pip install -c constraints.txt -e ".[lab,test]"
      - name: Run the fast tests
        run: >-
          python -m pytest -p no:nbval -q -n logical --dist loadfile -m "not slow" tests --ignore=tests/browser
          --ignore=tests/benchmarks --ignore=tests/data --ignore=tests/notebooks --ignore=tests/windows
      - name: Test processes, files and channels
        if: ${{ !cancelled() }}
        run: python -m pytest -p no:nbval -q tests/system
      - name: Run the track Three hours, the workshop and the lesson on RAFT
        if: ${{ !cancelled() }}
        shell: bash
        run: natslab test --jobs 2 --timeout 300 notebooks/{00,02,03,11,14,15,23,24,53}-*.ipynb
