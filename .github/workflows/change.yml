# The targets of .ci/run and the check of these workflows, each on a runner of its own.
name: Change

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04 # has Chrome, Docker, Python, Node.js and Java
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        target:
          - test
          - sim-first
          - check
          - unit-rest
          - race-quick
          - models
          - compare
          - programs
          - sim-rest
          - e2e-main
          - e2e-drills
          - bench-rows
          - fuzz-quick
          - chart
          - package-tests
          - ansible-lint
          - memory-limit
          - power-loss-quick
          - verdicts-quick
          - drills-docker
          - lint-workflows
    env:
      QUORUMKV_NO_SKIP: "1"
      CGROUP_EXEC: sudo --preserve-env systemd-run --scope --property Delegate=yes # for the tests that need root
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
      - uses: actions/setup-go@v6
        with:
          go-version: 1.26.x
          cache-dependency-path: "**/go.sum"
      - if: matrix.target == 'ansible-lint'
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends ansible-lint mypy
      - if: matrix.target == 'models'
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends spin
      - if: matrix.target == 'e2e-main' || matrix.target == 'verdicts-quick'
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends haproxy
      - if: matrix.target == 'power-loss-quick'
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends xfsprogs btrfs-progs
      - if: matrix.target != 'e2e-main'
        run: make ${{ matrix.target }}
      - if: matrix.target == 'e2e-main' # several of its packages create network namespaces
        run: sudo --preserve-env env "PATH=$PATH" make e2e-main

  platforms:
    name: make test on ${{ matrix.runner }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: 1.26.x
          cache-dependency-path: "**/go.sum"
      - run: make test
