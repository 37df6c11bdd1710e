# Runs each of some suites on a runner of its own. test/tools/steps defines the suites and their prerequisites.
name: Suites

on:
  workflow_call:
    inputs:
      suites: { type: string, required: true, description: a JSON list of names }
      seed-base: { type: string, default: "" }

permissions:
  contents: read

jobs:
  run:
    name: ${{ matrix.suite }}
    runs-on: ubuntu-24.04 # has Chrome and Docker
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(inputs.suites) }}
    env:
      SUITE: ${{ matrix.suite }}
      QUORUMKV_SEED_BASE: ${{ inputs.seed-base }}
      CGROUP_EXEC: systemd-run --scope --property Delegate=yes
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build the previous release
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          cache-dependency-path: "**/go.sum"
      - name: Allow the user namespace in which etcd's tests run
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      # sudo resets PATH despite --preserve-env, and the tests call the go command.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run "$SUITE"
      - if: failure()
        run: sudo chmod -R a+rX /tmp/quorumkv-* || true
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.suite }}
          path: /tmp/quorumkv-*
          if-no-files-found: ignore
