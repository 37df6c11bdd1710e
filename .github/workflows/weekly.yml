# The tests that need root and systemd containers, the release build, and the benchmarks. On a shared runner, the benchmarks show only that
# they still work; their figures are not published.
name: Weekly

on:
  schedule:
    - cron: "29 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        target:
          - machines
          - packages
          - kubeadm
          - release
          - image
          - image-kubeadm
          - capacity SIZE=2
          - restore-at-scale
          - availability
          - availability SECURE=1 MIXED=1 SYSTEMS=quorumkv
          - availability SCENARIOS=stability SYSTEMS=quorumkv PARALLEL=1
          - placement
          - bench
          - bench BENCH=-all
          - bench-quick
          - bench-growth
          - bench-kubernetes
          - bench-paths
    env:
      QUORUMKV_NO_SKIP: "1"
      CGROUP_EXEC: systemd-run --scope --property Delegate=yes
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the package test upgrades from the previous commit
      - uses: actions/setup-go@v6
        with:
          go-version: 1.26.x
          cache-dependency-path: "**/go.sum"
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends systemd-container nftables prometheus age jq rpm haproxy python3-etcd3
      - run: sudo --preserve-env env "PATH=$PATH" make ${{ matrix.target }}
