package main

// scripts are the suites that run commands. The minutes are for a run without options.
//
// A script runs in the root of the repository, after the definitions in prelude.sh. An option such as SEEDS=1 is an environment variable
// if the script mentions $SEEDS, and is otherwise passed in "$@" as the flag -seeds=1. Write each "go test" on one line, where
// TestEveryTestIsInASuite finds it.
//
// A script builds external programs before its tests, whose timeouts would otherwise include the builds, and whose network namespaces
// cannot reach a module proxy.
var scripts = []suite{
	{name: "format", minutes: 1, what: "gofmt",
		script: `files=$(gofmt -l .); [ -z "$files" ] || { echo "gofmt would change:" $files; exit 1; }`},
	// Many unit tests wait for timers, so more of them run at a time than a small machine has cores. Package server takes longest.
	{name: "unit-short", minutes: 3, what: "the unit tests of a member and of quorumctl, at a small size", script: `
		go test -vet=off -p 4 -parallel 8 -timeout 30m -short ./server $(go list ./... | grep -E "$core_packages") "$@"
		go test -C test/tools -vet=off -run '^TestEveryTestIsInASuite$' ./steps
		go test -C test -vet=off -parallel 8 -short ./internal/planted "$@"`},
	// These tests need no other server, because golden files hold etcd's responses.
	{name: "e2e-short", minutes: 1, what: "a sample of e2e and drills; outside Linux, two drills", script: `
		if ! linux; then two_drills; exit; fi
		e2e='^Test(HealthAndStatus|Quorumctl|Gateway|SnapshotCatchUp|KVScripts|KillUnderLoad)$'
		drills='^TestScenarios$/^failover$|^TestFiveMembers$/^split-brain$'
		go test -C test -vet=off -p 2 -parallel 4 -short -run "$e2e|$drills" ./e2e ./e2e/drills`},

	{name: "vet", minutes: 1, background: true, what: "go vet", script: `
		for module in . test/tools test/internal/s3server deploy/package; do go vet -C $module ./...; done
		if linux; then go vet -C test ./...; else echo "vet: skipped the module test, which needs Linux"; fi`},
	{name: "lint", minutes: 3, background: true, what: "staticcheck, determinism, API compatibility, type sizes, links, other platforms, generated code", script: `
		for module in . test/tools test test/internal/s3server test/e2e/clientretry/client; do tool vet/cmd/lintnew $module; done
		for check in vet api methods links systems; do tool vet/cmd/$check; done
		tool protogen -check`},
	{name: "models", minutes: 1, background: true, what: "the models of elections, leases and reads, exhaustively",
		needs: "spin cc", script: `test/tools/models/check.sh $CASE`},
	{name: "unit", minutes: 6, what: "the unit tests that unit-short shrinks or omits, at full size", wants: "root git zsh fish systemd", script: `
		go test -vet=off -p 4 -parallel 8 -timeout 30m -short $(go list ./... | grep -Ev "$core_packages") "$@"
		tool retest sized -vet=off -parallel 8 -timeout 30m "$@"
		go test -C test/tools -vet=off -p 4 -parallel 8 -timeout 30m ./sim/... ./internal/... ./vet/... ./protogen ./retest ./steps "$@"`},
	{name: "scaling", minutes: 3, what: "that the cost of each request grows no faster than its input",
		script: `go test -C test/tools -vet=off -parallel 8 -timeout 30m ./scaling/... "$@"`},
	{name: "compare", minutes: 2, what: "the responses to 52,000 random requests against etcd's, and quorumctl against etcdctl", needs: "linux", script: `
		etcd=$(programs etcd); etcdctl=$(programs etcdctl)
		go test -parallel 6 -run '^Test(AgainstEtcdctl|Scripts|LockScript)$' ./cmd/quorumctl -etcd="$etcd" -etcdctl="$etcdctl"
		go test -C test -run '^TestDifferential$' ./e2e/differential "$@"`},

	{name: "chart", minutes: 1, background: true, what: "the Helm chart, and that deploy/kubernetes matches it", script: `
		tool vet/cmd/lintnew test/deploy/chart; go vet -C test/deploy/chart ./...
		go test -C test/deploy/chart -timeout 1h ./... "$@"`},
	{name: "dist-tools", minutes: 1, background: true, what: "the builder of the archives and images of make dist",
		script: `go test -C deploy/package -timeout 1h ./... "$@"`},
	{name: "ansible-lint", minutes: 1, background: true, what: "the Ansible collection's build, lint, types and unit tests",
		needs: "ansible ansible-lint mypy", script: `deploy/ansible/tests/check.sh`},
	// Three packages run at a time, because each spends much of its time waiting for processes. The longest start first. The suites
	// compare and releases have the skipped tests.
	{name: "e2e", minutes: 18, what: "real processes under ordinary faults, with etcd's clients and the previous release",
		needs: "linux", wants: "root history age curl openssl dpkg python3 nodejs java", script: `
		programs etcd etcdctl etcdutl s3server clientv3.5 clientv3.6 clientv3.7 $previous
		go test -C test -p 3 -parallel 4 -timeout 45m -skip '^Test(Differential|BackupsOfEveryRelease.*|(Upgrade|Rollback)MemberByMember|UpgradeDocument|CompressionAfterUpgrade|ReleasedScripts)$' ./e2e ./e2e/differential ./e2e/tls ./e2e/backup ./e2e/lifecycle ./e2e/takeover ./e2e/clientretry ./e2e/clients ./e2e/consensus ./e2e/embedding ./e2e/examples ./e2e/skewed ./deploy/monitoring ./deploy/packaging "$@"`},
	{name: "drills-short", minutes: 11, what: "the drills in short forms, and the web UI", needs: "linux", wants: "history chromium", script: `
		programs $previous
		go test -C test -p 3 -parallel 4 -timeout 45m ./e2e/drills ./e2e/browser "$@"`},
	{name: "haproxy", minutes: 1, what: "deploy/haproxy in front of a cluster", needs: "linux haproxy",
		script: `go test -C test -parallel 4 -timeout 20m ./e2e/haproxy "$@"`},
	{name: "harnesses", minutes: 1, what: "the harnesses, and the quick tests in the packages of the long suites", needs: "linux", wants: "git", script: `
		programs etcd s3server
		go test -C test -p 3 -parallel 4 -timeout 20m ./internal/cluster ./internal/kubeload ./internal/planted ./internal/publish ./internal/s3test ./internal/script ./internal/workload ./bench/chart ./bench/echo ./bench/h2 "$@"
		go test -C test -p 3 -parallel 4 -timeout 20m -short ./faults/... ./bench ./bench/availability ./e2e/states ./e2e/drills/containers "$@"`},
	{name: "testbed", minutes: 1, what: "the harnesses that need root, and a sample of the drills with real faults", needs: "namespaces", script: `
		programs etcd etcdutl
		go test -C test -p 3 -parallel 4 -timeout 20m ./internal/hosts ./internal/testbed "$@"
		go test -C test -parallel 4 -timeout 20m -short ./e2e/drills/external "$@"`},
	{name: "drills-docker", minutes: 1, what: "the container image, and the split-brain drill in containers", needs: "docker compose",
		script: `test/e2e/drills/containers/docker.sh`},

	// The suites with -time-limits need an idle machine.
	{name: "time-limits", minutes: 60, what: "the packages that have time limits, one test at a time, with the limits enforced",
		needs: "linux", wants: "root history age chromium", script: `
		programs etcd etcdctl etcdutl s3server $previous
		go test -parallel 1 -timeout 30m ./server -time-limits "$@"
		go test -C test -p 1 -parallel 1 -timeout 90m ./e2e ./e2e/backup ./e2e/browser ./e2e/clients ./e2e/differential ./e2e/drills -time-limits "$@"`},
	{name: "states", minutes: 7, what: "starting and stopping members against etcd's, and restarts under load", needs: "haproxy python3-etcd3", script: `
		programs etcd; use_commit $COMMIT
		go test -C test -timeout 20m -parallel 4 -v ./e2e/states -time-limits "$@"`},
	{name: "kubernetes", minutes: 8, what: "a real kube-apiserver and envtest on QuorumKV; the first run also builds Kubernetes", needs: "haproxy", wants: "docker history", script: `
		programs kube-apiserver kubectl kubeadm etcd etcdctl etcdutl $previous
		tool vet/cmd/lintnew test/deploy/kubernetes; go vet -C test/deploy/kubernetes ./...
		go test -C test/deploy/kubernetes -timeout 60m -v -skip '^TestCreates$' . -time-limits "$@"
		go test -C test/deploy/kubernetes -timeout 60m -v ./apiserver ./envtest ./manifests "$@"`},
	{name: "drills-full", minutes: 30, what: "every drill at full length; the reports stay in drills/", needs: "linux", script: `
		dir=$(report_directory)
		go test -C test -timeout 90m -v -run 'TestScenarios|TestFiveMembers|TestOverTLS|TestWithPriorities' ./e2e/drills -time-limits -full-length -reports="$dir" "$@"`},
	{name: "drills-external", minutes: 15, what: "the drills with real faults, also on etcd; the reports stay in drills/", needs: "namespaces nftables", script: `
		programs etcd etcdutl etcd3.5 etcd3.6; dir=$(report_directory)
		go test -C test -timeout 40m -v ./e2e/drills/external -reports="$dir" "$@"`},
	{name: "sim", minutes: 15, background: true, what: "the simulator, and what its seeds cover; by default seeds 501 to 3,000", script: `sim -seeds 501..3000 -floor "$@"`},
	{name: "race", minutes: 15, what: "all unit tests, with the race detector", needs: "cc", script: `
		export CGO_ENABLED=1
		go test -race -timeout 30m ./... "$@"
		go test -C test/tools -race -timeout 30m ./... "$@"
		go test -C test -race ./internal/planted ./faults/zoo "$@"`},
	{name: "fuzz", minutes: 8, what: "every fuzz target for FUZZTIME=20s, continuing from earlier runs",
		script: `test/tools/fuzz.sh "${FUZZTIME:-20s}" "$(go env GOCACHE)/fuzz/quorumkv"`},
	// Without options, each minor version tests another fifth of the bugs.
	{name: "zoo", minutes: 20, what: "that the simulator, the tests and the drills find a fifth of the planted bugs; BUG='.*': all", needs: "history", script: `
		programs etcd etcdctl etcdutl s3server $previous
		if [ $# -gt 0 ]; then go run -C test ./faults/zoo "$@"; exit; fi
		fifth=$(( $(deploy/package/version.sh --release | cut -d . -f 2) % 5 + 1 ))
		go run -C test ./faults/zoo -fifth=$fifth
		go run -C test ./faults/zoo -fifth=$fifth -drawn`},
	{name: "memory-limit", minutes: 8, what: "heavy clients against members with 512 MiB, and directories of members that ran out of memory", needs: "cgroups history", script: `
		programs etcd $previous
		go test -C test -timeout 60m -v -exec "$CGROUP_EXEC" -run "/($CASE)" ./faults/memorylimit "$@"`},
	{name: "full-disk", minutes: 20, what: "full volumes, and each procedure on ext4, XFS, btrfs, overlayfs and copied directories", needs: "namespaces disks history rsync", script: `
		programs etcd $previous
		go test -C test -timeout 90m -parallel 4 -v ./faults/fulldisk "$@"`},
	{name: "power-loss", minutes: 30, what: "power cuts below ext4, XFS and btrfs; QUICK=true: each scenario on one of them, with three cuts",
		needs: "namespaces disks history", wants: "qemu", script: `
		programs etcd etcdutl $previous
		go test -C test ./internal/powercut
		size=(-quick -cuts=3)
		if [ ! "$QUICK" ]; then
			GOARCH=arm64 go build -o bin/arm64/ ./cmd/quorumkv; wal=$(programs unsynced-wal); files=$(programs unsynced-files)
			size=(-unsynced="$wal" -unsynced-files="$files" -arm64="$PWD/bin/arm64/quorumkv")
		fi
		use_commit $COMMIT
		go test -C test -timeout 150m -parallel 4 -v -run "/$CASE" ./faults/powerloss "${size[@]}" "$@"`},
	{name: "can-stop", minutes: 10, what: "the answers of status --can-stop under random faults", needs: "namespaces", script: `
		use_commit $COMMIT
		go test -C test -timeout 0 -parallel 8 -v -skip '^TestHealthCommands$' ./faults/canstop "$@"`},
	{name: "health-commands", minutes: 15, what: "what the health commands say in random situations, with one endpoint and with all", needs: "namespaces", script: `
		use_commit $COMMIT
		go test -C test -timeout 0 -parallel 4 -v -run '^TestHealthCommands$' ./faults/canstop "$@"`},
	{name: "survival", minutes: 10, what: "which watches, lock waits and elections survive random faults, against etcd", needs: "namespaces clientv3.4", script: `
		programs etcd application3.5 application3.6 application3.7; use_commit $COMMIT
		go test -C test -timeout 0 -parallel 4 -v ./faults/survival "$@"`},
	{name: "verdicts", minutes: 10, what: "the verdicts of drills that are staged correctly and wrongly", needs: "namespaces haproxy", script: `
		programs etcd etcdutl; use_commit $COMMIT
		go test -C test -timeout 0 -parallel 8 -v -skip '^Test(HiddenFailures|MemoryOfWebUIDrill)$' ./faults/verdicts "$@"`},
	{name: "hidden-failures", minutes: 20, what: "that drills pass on 100 healthy clusters, and on none behind a faulty proxy", needs: "namespaces", script: `
		use_commit $COMMIT
		go test -C test -timeout 0 -parallel 4 -v -run '^TestHiddenFailures$' ./faults/verdicts "$@"`},
	{name: "drill-memory", minutes: 8, what: "the memory that 100 rounds of a drill add to the member that runs them", needs: "namespaces", script: `
		use_commit $COMMIT
		go test -C test -timeout 0 -v -run '^TestMemoryOfWebUIDrill$' ./faults/verdicts "$@"`},
	{name: "conditions", minutes: 35, what: "a workload on slow links, small disks and little memory, against etcd", needs: "namespaces cgroups", script: `
		programs etcd; use_commit $COMMIT
		go test -C test -timeout 0 -parallel 2 -v -exec "$CGROUP_EXEC" -skip '^TestFaults$' ./faults/conditions "$@"`},
	{name: "random-faults", minutes: 25, what: "the share of requests that succeed under random faults, against etcd", needs: "namespaces cgroups", script: `
		programs etcd $OLD; use_commit $COMMIT
		go test -C test -timeout 0 -parallel 2 -v -exec "$CGROUP_EXEC" -run '^TestFaults$' ./faults/conditions -old="$OLD" "$@"`},
	{name: "patroni", minutes: 2, what: "that Patroni keeps its primary beside a member with old data", needs: "root patroni", script: `
		use_commit $COMMIT
		go test -C test -timeout 20m -v ./deploy/patroni "$@"`},
	{name: "alerts", minutes: 1, what: "the alerts and the dashboard; the first run also builds Prometheus", needs: "linux", script: `
		export GOFLAGS="-tags=remove_all_sd $GOFLAGS" # Prometheus without its clients of clouds
		module=test/deploy/monitoring/prometheus; tool vet/cmd/lintnew $module; go vet -C $module ./...
		go tool -C $module promtool check config --syntax-only "$PWD/deploy/prometheus/prometheus.yml"
		go tool -C $module promtool check rules "$PWD/deploy/prometheus/quorumkv.rules.yml"
		go tool -C $module promtool test rules "$PWD/deploy/prometheus/quorumkv.test.yml"
		go test -C test/deploy/monitoring/prometheus ./... "$@"`},
	{name: "etcd-tests", minutes: 15, what: "etcd's own tests of membership, authentication and --force-new-cluster", needs: "user-namespaces", script: `
		programs etcdutl; go test -C test/e2e/etcdtests/own -c -tags=e2e -o /dev/null go.etcd.io/etcd/tests/v3/{common,e2e}
		go test -C test -timeout 45m -v ./e2e/etcdtests "$@"`},
	{name: "releases", minutes: 5, what: "upgrades from and rollbacks to the previous release, and the directories and backups of every release", needs: "linux history age",
		script: `programs etcd etcdctl etcdutl s3server $previous; go test -C test -timeout 30m -v -run 'Upgrade|Roll[bB]ack|Release' ./e2e ./e2e/backup "$@"`},
	{name: "takeover", minutes: 20, what: "takeovers after kills of etcd under load, 20 by default, and from etcd 3.5 and 3.6", needs: "linux", wants: "root", script: `
		programs etcd etcdctl etcdutl
		go test -C test -timeout 60m -v ./e2e/takeover -kills=20 "$@"
		for version in 3.5 3.6; do
			ETCD_BIN=$(programs etcd$version); ETCDUTL_BIN=$(programs etcdutl$version); export ETCD_BIN ETCDUTL_BIN
			go test -C test -timeout 30m -v ./e2e/takeover -kills=3 "$@"
		done`},
	{name: "takeover-pause", minutes: 10, what: "the pause of a takeover of large stores; needs 15 GB of disk space", needs: "linux", script: `
		programs etcd
		go test -C test -timeout 1h -v -run '^TestPause$' ./e2e/takeover -pause-divisor=1 "$@"`},
	{name: "restore-at-scale", minutes: 5, what: "a restore of 2 GB of history on a volume of 400 MB", needs: "linux root",
		script: `go test -C test -timeout 30m -v -run '^TestRestoreAtFullSize$' ./e2e/backup -history-mb=2000 "$@"`},
	{name: "machines", minutes: 10, what: "the commands of the operations pages, in systemd containers", needs: "nspawn jq age prometheus", script: `
		programs etcd etcdutl
		for pages in machines production debian; do test/deploy/machines/$pages.sh; done # reads $ETCD_DEBS`},
	{name: "packages", minutes: 10, what: "installing, upgrading and removing the packages, in systemd containers", needs: "nspawn dpkg rpm history",
		script: `make dist; test/deploy/machines/packages.sh # these read $PLATFORMS, $IMAGES and $BEFORE`},
	{name: "ansible", minutes: 55, what: "the Ansible collection, over ssh in systemd containers", needs: playbookNeeds,
		script: `native_dist; test/deploy/machines/ansible.sh --time-limits ${SCENARIOS//,/ } # reads $SEED and $LOGS`},
	{name: "kubeadm", minutes: 40, what: "kubeadm clusters and the Helm chart, in systemd containers", needs: "nspawn docker containerd nftables openssl jq",
		script: `test/deploy/machines/kubeadm.sh $CASE`},
	{name: "bench-rows", minutes: 5, what: "that every benchmark works, at a tiny size", needs: "linux", script: `
		programs etcd etcdctl etcdutl benchmark
		go test -C test -timeout 20m ./bench "$@"`},
	{name: "bench-kubernetes", minutes: 10, what: "the latency of creating objects through a kube-apiserver, against etcd", needs: "linux", script: `
		programs kube-apiserver kubeadm etcd
		go test -C test/deploy/kubernetes -timeout 60m -v -run '^TestCreates$' . "$@"`},
	// Without a package argument, go test prints the tables as they are written.
	{name: "availability", minutes: 40, what: "what a client experiences during faults, against etcd", needs: "namespaces haproxy python3-etcd3", script: `
		programs etcd; use_commit $COMMIT
		go test -C test/bench/availability -timeout 0 -skip '^Test(Placement|LinkBetweenSites|Departures|NeverWorseThanEtcd)$' ${PARALLEL:+-rows=$PARALLEL} "$@"`},
	{name: "never-worse", minutes: 25, what: "that no kind of client does worse than on etcd, in any event", needs: "namespaces haproxy python3-etcd3", script: `
		programs etcd etcdutl; use_commit $COMMIT
		go test -C test/bench/availability -timeout 90m -run '^TestNeverWorseThanEtcd$' "$@"`},
	{name: "stability", minutes: 30, what: "that no election happens in ten minutes of overload, slow syncs or slow links", needs: "namespaces", script: `
		use_commit $COMMIT
		go test -C test/bench/availability -timeout 0 -run '^TestAvailability$' -members=3 -scenarios=stability -systems=quorumkv -rows=${PARALLEL:-1} "$@"`},
	{name: "placement", minutes: 4, what: "where the leader is after 20 kills beside a distant tie-breaker, against etcd", needs: "namespaces", script: `
		programs etcd
		go test -C test/bench/availability -timeout 0 -run '^Test(Placement|LinkBetweenSites)$' ${PARALLEL:+-rows=$PARALLEL} "$@"`},
	{name: "departures", minutes: 4, what: "the latency with and without each departure from etcd's Raft", needs: "namespaces",
		script: `go test -C test/bench/availability -timeout 0 -run '^TestDepartures$' "$@"`},
	{name: "workflows", minutes: 1, background: true, what: "the GitHub workflows, with a pinned actionlint", script: `go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12`},
	{name: "soak-sim", minutes: 30, what: "the simulator, on new seeds for SOAK=30m",
		script: `new_seeds; sim -for ${SOAK:-30m} -seeds ${QUORUMKV_SEED_BASE}000.. -coverage`},
	{name: "soak-compare", minutes: 30, what: "the responses to random requests against etcd's, on new seeds for SOAK=30m", needs: "linux", script: `
		programs etcd etcdctl; new_seeds
		go test -C test -timeout 0 -v -run '^TestDifferential$' ./e2e/differential -soak=${SOAK:-30m}`},
	{name: "soak-lifecycle", minutes: 30, what: "random sequences of operating procedures, on new seeds for SOAK=30m", needs: "linux history", script: `
		programs etcd etcdctl etcdutl s3server $previous; new_seeds
		go test -C test -timeout 0 -parallel 3 -v -run '^TestLifecycle$' ./e2e/lifecycle -soak=${SOAK:-30m}`},
	{name: "soak-locks", minutes: 30, what: "that a lock has at most one holder, on new seeds for SOAK=30m", needs: "linux", script: `
		new_seeds
		go test -C test -timeout 0 -v -run '^TestMutualExclusion$' ./e2e -soak=${SOAK:-30m}`},
	{name: "soak-skewed", minutes: 10, what: "skewed data, on 200 new seeds", needs: "linux", script: `
		new_seeds
		go test -C test -timeout 0 -parallel 4 ./e2e/skewed -seeds=${QUORUMKV_SEED_BASE}000..${QUORUMKV_SEED_BASE}199`},
	{name: "endurance", minutes: 130, what: "the playbook's whole setup under random faults, for DURATION=2h", needs: playbookNeeds + " namespaces patroni", script: `
		native_dist
		go test -C test -timeout 0 -v ./faults/endurance "$@"`},
}

const playbookNeeds = "nspawn ansible ssh jq openssl nftables haproxy prometheus rpm age dnsmasq history"
