# The tests that take too long for every change, or that need an idle machine. Each run has new seeds.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        target:
          - test-full
          - unit
          - time-limits
          - soak
          - zoo
          - zoo ZOO=-drawn
          - memory-limit CASE=crash-loop
          - race
          - fuzz FUZZTIME=2m
          - drills
          - etcd-tests
          - kubernetes
          - pods
          - alerts
          - takeover
          - power-loss
          - full-disk
          - envtest
          - conditions
          - can-stop
          - verdicts
          - survival
          - patroni
          - states
          - endurance
          - ansible
    env:
      QUORUMKV_SEED_BASE: nightly-${{ github.run_id }}
      QUORUMKV_CONDITIONS_LOGS: /tmp/conditions-logs
      CGROUP_EXEC: sudo --preserve-env systemd-run --scope --property Delegate=yes # for the tests that need root
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
      - uses: actions/setup-go@v6
        with:
          go-version: 1.26.x
          cache-dependency-path: "**/go.sum"
      - if: matrix.target == 'test-full' || matrix.target == 'power-loss' || matrix.target == 'full-disk'
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends xfsprogs btrfs-progs qemu-user
      - name: Allow the user namespace in which etcd's tests run
        if: matrix.target == 'etcd-tests'
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - if: matrix.target == 'test-full' || matrix.target == 'kubernetes' || matrix.target == 'verdicts'
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends haproxy
      - if: matrix.target == 'survival'
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends golang-etcd-server-dev
      - if: matrix.target == 'patroni'
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends patroni python3-etcd postgresql
      - if: matrix.target == 'states'
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends haproxy python3-etcd3
      - if: matrix.target == 'ansible' || matrix.target == 'endurance'
        run: |
          sudo apt-get update
          sudo apt-get install -y --no-install-recommends systemd-container ansible-core openssh-server nftables haproxy prometheus jq rpm age
      - if: matrix.target == 'ansible'
        run: sudo --preserve-env env "PATH=$PATH" QUORUMKV_NO_SKIP=1 QUORUMKV_TIME_LIMITS=1 make ansible
      - if: matrix.target == 'endurance' # consecutive seeds alternate between Patroni and authentication
        run: |
          sudo apt-get install -y --no-install-recommends patroni python3-etcd postgresql
          sudo --preserve-env env "PATH=$PATH" QUORUMKV_NO_SKIP=1 make endurance SEED=${{ github.run_number }} LOGS=/tmp/endurance-logs
      - if: matrix.target != 'ansible' && matrix.target != 'endurance'
        run: make ${{ matrix.target }}
      - if: failure() && matrix.target == 'endurance'
        run: sudo chmod -R a+rX /tmp/endurance-logs
      - if: failure() && matrix.target == 'endurance'
        uses: actions/upload-artifact@v4
        with:
          name: endurance-logs
          path: /tmp/endurance-logs
      - if: failure() && matrix.target == 'conditions'
        uses: actions/upload-artifact@v4
        with:
          name: conditions-logs
          path: ${{ env.QUORUMKV_CONDITIONS_LOGS }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: lifecycle-logs-${{ strategy.job-index }}
          path: /tmp/quorumkv-lifecycle-*
          if-no-files-found: ignore
