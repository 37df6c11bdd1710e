# `make help` lists the targets. The times are for 2 cores and a warm build cache.
GO       ?= go
# Overrides the version that internal/cli/buildinfo defines.
VERSION  ?=
RELEASE   = $(shell deploy/package/version.sh --release)
LDFLAGS  := -s -w -X main.version=$(VERSION)
SEEDS    ?= 1..3000
# Other targets than sim have their own default seeds.
GIVEN_SEEDS = $(if $(filter file,$(origin SEEDS)),,$(SEEDS))
SOAK     ?= 30m
FUZZTIME ?= 10s
# The tests with real processes need Linux. HOST_OS=Darwin runs what other systems run in their place.
HOST_OS  := $(shell uname -s)

SIM      = $(GO) run -C test/tools ./sim/cmd/sim -quiet
LINT_NEW = $(GO) run -C test/tools ./vet/cmd/lintnew
PROTOGEN = $(GO) run -C test/tools ./protogen
RETEST   = $(GO) run -C test/tools ./retest
RUN_STEPS = $(GO) run -C test/tools ./steps
# Builds external programs and earlier releases. A target calls it before its tests, whose timeouts would otherwise include the builds.
PROGRAMS = $(GO) run -C test ./internal/programs

# One way to build for programs, tests and tools, so that each package is compiled once. The race detector needs C.
export CGO_ENABLED := 0
export GOFLAGS     := -trimpath $(GOFLAGS)

.DEFAULT_GOAL := help

# One step at a time, also with -j: other work on the machine disturbs the end-to-end tests.
.NOTPARALLEL:

MAIN_TARGETS := build run test presubmit stress test-full check sim bench dist

help: ## list the targets
	@awk -F ':.*## ' -v main='$(MAIN_TARGETS)' ' \
	  /^[a-z0-9-]+:.*## / { order[++count] = $$1; line[$$1] = sprintf("  %-17s %s\n", $$1, $$2) } \
	  END { print "Main targets:"; n = split(main, names, " "); \
	    for (i = 1; i <= n; i++) { printf "%s", line[names[i]]; delete line[names[i]] } \
	    print "\nOther targets:"; for (i = 1; i <= count; i++) printf "%s", line[order[i]] }' $(MAKEFILE_LIST)

build: ## build bin/quorumkv and bin/quorumctl
	$(GO) build -ldflags '$(LDFLAGS)' -o bin/ ./cmd/quorumkv ./cmd/quorumctl

run: build ## start a three-member cluster on this machine
	bin/quorumkv cluster

image: build ## build the container image quorumkv:latest
	docker build -t quorumkv -f deploy/Dockerfile bin

# kubeadm compares tags as versions, and this one grows with each commit.
TAG ?= $(RELEASE)$(shell TZ=UTC git log -1 --format=-%cd --date=format-local:%Y%m%d%H%M%S 2>/dev/null)

image-kubeadm: build ## build the container image quorumkv/etcd:TAG, which replaces etcd under kubeadm
	docker build -t quorumkv/etcd:$(TAG) -f deploy/kubeadm/Dockerfile bin

dist: ## build archives, packages, images, the Ansible collection, SBOMs and checksums in dist/; options: PLATFORMS=linux/amd64, IMAGES=no
	GO='$(GO)' deploy/package/dist.sh '$(VERSION)'

release: package-tests ## build the files of make dist as a release, with release notes; see docs/releasing.md
	GO='$(GO)' deploy/package/dist.sh --release

# With QUORUMKV_NO_SKIP, each of these suites must fail if the machine cannot run it. The first line enforces time limits.
RELEASE_SUITES := time-limits states kubernetes drills
RELEASE_SUITES += can-stop survival verdicts patroni full-disk alerts pods etcd-tests takeover machines packages ansible
RELEASE_SUITES += kubeadm envtest restore-at-scale race fuzz zoo
RELEASE_SUITES += power-loss conditions soak endurance

GIVEN_VARIABLES = $(foreach name,$(sort $(.VARIABLES)),$(if $(findstring command line,$(origin $(name))),$(name)))
RECORDED_STEPS  = $(RUN_STEPS) -records suite-results -since '$(or $(SINCE),HEAD)'

release-tests: export SUITE_OPTIONS = $(foreach name,$(filter-out SUITES SINCE,$(GIVEN_VARIABLES)),$(name)=$($(name)))
release-tests: ## run or resume the long suites of a release; options: SUITES, SINCE; needs root; see docs/releasing.md (over 8 h)
	@$(RECORDED_STEPS) -options "$$SUITE_OPTIONS" -repeat '$(SUITES)' $(RELEASE_SUITES)

release-results: ## print the commit, result and duration of each suite of make release-tests; option: SINCE
	@$(RECORDED_STEPS) -print $(RELEASE_SUITES)

package-tests: ## test the image builder of make dist
	cd deploy/package && $(GO) vet ./... && $(GO) test -count=1 ./...

docs: ## regenerate docs/reference from the code
	UPDATE_DOCS=1 $(GO) test -count=1 -run 'ReferenceIsCurrent$$' ./cmd/quorumkv ./cmd/quorumctl ./server

generate: ## regenerate the Go code of the .proto files
	$(PROTOGEN)

TEST_STEPS := format-check unit-short sim-short e2e-short
# CI runs both stages. No step repeats a test of another step at the same size.
FIRST_STAGE  := test sim-first check unit-rest race-quick models compare
SECOND_STAGE := programs sim-rest e2e-main e2e-drills bench-rows fuzz-quick chart package-tests ansible-lint memory-limit power-loss-quick verdicts-quick drills-docker
STEPS        := $(FIRST_STAGE) $(SECOND_STAGE)

test: export QUORUMKV_SEED_BASE :=
test: build ## run the unit tests, simulator seeds, and clusters and drills with real processes; needs only Go (5 min)
	@$(RUN_STEPS) $(TEST_STEPS)

# The simulator does not read the real clock, so it can use the CPU time that the other steps leave idle.
presubmit: ## run the first stage of CI, which is the check before a submission; also needs spin and a C compiler (20 min)
	@$(RUN_STEPS) -background sim-first -budget 25m $(FIRST_STAGE)

test-full: ## run both stages of CI; STEPS='unit sim' selects steps (60 min)
	@$(RUN_STEPS) -background sim,sim-first,sim-rest -budget 1h $(STEPS)

stress: SINCE = main
stress: COUNT = 10
stress: build ## repeat the tests that differ from SINCE=main COUNT=10 times, while all processors are busy
	$(RETEST) changed '$(SINCE)' -count=$(COUNT) -failfast -vet=off -parallel 4 -timeout 0

quick: format-check vet unit-short sim-short ## run go vet, and make test without the tests with real processes (3 min)

programs: ## build etcd, an S3 server and earlier releases for the end-to-end tests
	$(PROGRAMS) etcd etcdctl etcdutl s3server 80772fc c4c9b72 e3aa914e 0fd1b59c f55bf04e 7115c3f4 clientv3.5 clientv3.6 clientv3.7

check: format-check vet ## run the static checks: gofmt, go vet, staticcheck, determinism, API compatibility, type sizes, links, other platforms, generated code
	$(LINT_NEW) .
	$(LINT_NEW) test/tools
	$(LINT_NEW) test
	$(LINT_NEW) test/internal/s3server
	$(LINT_NEW) test/e2e/clientretry/client
	$(GO) run -C test/tools ./vet/cmd/vet
	$(GO) run -C test/tools ./vet/cmd/api
	$(GO) run -C test/tools ./vet/cmd/methods
	$(GO) run -C test/tools ./vet/cmd/links
	$(GO) run -C test/tools ./vet/cmd/systems
	$(PROTOGEN) -check

format-check:
	@out=$$(gofmt -l .) || exit 1; if [ -n "$$out" ]; then echo "gofmt would change:"; echo "$$out"; exit 1; fi

vet:
	$(GO) vet ./...
	cd test/tools && $(GO) vet ./...
ifeq ($(HOST_OS),Linux)
	cd test && $(GO) vet ./...
else
	@echo "vet: skipped the module test, which needs Linux"
endif
	cd test/internal/s3server && $(GO) vet ./...

# Many tests wait for timers, so more of them run at a time than a small machine has cores. make check runs go vet.
UNIT = $(GO) test -count=1 -vet=off -p 4 -parallel 8 -timeout 30m

unit: ## run the unit tests at full size
	$(UNIT) ./...
	cd test/tools && $(UNIT) ./...

# Package server starts first, because it takes longest. The tests of the other tools are left out, because they compile programs.
unit-short:
	$(UNIT) -short ./server ./...
	cd test/tools && $(UNIT) $(QUICK_TOOLS)
	cd test && $(UNIT) -short ./internal/planted

QUICK_TOOLS := ./sim/... ./internal/...

unit-rest: ## run the part of make unit that make test shrinks or leaves out
	$(RETEST) sized -count=1 -vet=off -parallel 8 -timeout 30m
	cd test/tools && $(UNIT) $$($(GO) list ./... | grep -vxF "$$($(GO) list $(QUICK_TOOLS))")

sim: ## run the simulator on the seeds of corpus.txt and on SEEDS=1..3000, and check their coverage (12 min)
	$(SIM) -corpus -seeds $(SEEDS) -floor

sim-short:
	$(SIM) -corpus -seeds 1..30 -counts=false

# The seeds up to 400, and the later ones that are known to detect a planted bug.
sim-first:
	$(SIM) -seeds 31..400 -counts=false
	for seed in $$(awk '$$1 == "detector:" && $$2 == "sim" && $$3 > 400 { print $$3 }' test/faults/zoo/bugs/*/*.txt | sort -u); do \
	  $(SIM) -seed $$seed -counts=false || exit 1; \
	done

sim-rest:
	$(SIM) -seeds 401..3000 -floor

models: ## check the models of elections, leases and reads exhaustively; needs spin and a C compiler (1 min)
	test/tools/models/check.sh

soak: export QUORUMKV_SEED_BASE := $(shell date +%s)
soak: build programs ## run the simulator, the comparison with etcd, and the lifecycle and lock tests on new seeds, for SOAK=30m each, and 200 skewed histories
	$(SIM) -for $(SOAK) -seeds $$(date +%s)000.. -coverage
	cd test && QUORUMKV_SOAK=$(SOAK) $(GO) test -count=1 -timeout 0 -v -run TestDifferential ./e2e/differential
	cd test && QUORUMKV_SOAK=$(SOAK) $(GO) test -count=1 -timeout 0 -parallel 3 -v -run TestNewSeeds ./e2e/lifecycle
	cd test && QUORUMKV_SOAK=$(SOAK) $(GO) test -count=1 -timeout 0 -v -run TestMutualExclusion ./e2e
	cd test && QUORUMKV_SKEWED_SEEDS=$(QUORUMKV_SEED_BASE)000..$(QUORUMKV_SEED_BASE)199 $(GO) test -count=1 -timeout 0 -parallel 4 ./e2e/skewed

zoo: build programs ## check that the simulator, the tests and the drills find every planted bug; options: ZOO='-since main' (about 1 h)
	$(GO) run -C test ./faults/zoo $(ZOO)

# Three packages run at a time, because each spends much of its time waiting for processes. The longest start first, so that none
# runs alone at the end.
E2E = cd test && $(GO) test -count=1 -p 3 -parallel 4 -timeout 45m

# The tests of make test need no other server: golden files hold etcd's responses. It runs SHORT_E2E and SHORT_DRILLS at full size, so
# e2e-main and e2e-drills skip them, and SHRUNK_E2E at a smaller size.
SHORT_E2E    := HealthAndStatus|LocalClusterIsResized|Quorumctl|Gateway
SHRUNK_E2E   := KVScripts|KillUnderLoad|SnapshotCatchUp
SHORT_DRILLS := ^TestScenarios$$/^failover$$|^TestFiveMembers$$/^split-brain$$

# A drill that only misses a threshold passes here, because the machine may be busy.
e2e-short: build
ifeq ($(HOST_OS),Linux)
	$(E2E) -vet=off -short -run '^Test($(SHORT_E2E)|$(SHRUNK_E2E))$$' ./e2e
	$(E2E) -vet=off -short -run '$(SHORT_DRILLS)' ./e2e/drills
else
	@echo "e2e-short: skipped the end-to-end tests, which need Linux; the failover and split-brain drills run in their place"
	@tmp=$$(mktemp -d) && cd "$$tmp" && for drill in 'failover --local 3' 'split-brain --local 5'; do \
	  '$(CURDIR)/bin/quorumctl' drill $$drill --rounds 2 | tee output; grep -Eq '^(PASSED|MISSED):' output || exit 1; \
	done && rm -r "$$tmp"
endif

e2e: e2e-short e2e-main e2e-drills ## run all end-to-end tests, with real processes and etcd's own clients

e2e-main: build programs ## run the end-to-end tests except those of make test and e2e-drills
	$(E2E) -skip '^Test($(SHORT_E2E))$$' ./e2e ./e2e/differential ./e2e/tls ./e2e/backup ./e2e/lifecycle $$($(GO) list ./... | grep -vE '/(drills|browser|powercut|powerloss)$$')

e2e-drills: build ## run the end-to-end tests of the drills and the web UI, except those of make test
	$(E2E) -skip '$(SHORT_DRILLS)' ./e2e/drills ./e2e/browser

# See internal/dev/timelimit. Only the packages that import it are tested.
TIMED = $$($(GO) list -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ./... | grep '\[.*/timelimit' | cut -d ' ' -f 1)

time-limits: export QUORUMKV_TIME_LIMITS := 1
time-limits: build programs ## run the tests that have time limits, one at a time, and enforce the limits; needs an idle machine (about 1 h)
	$(GO) test -count=1 -p 1 -parallel 1 $(TIMED)
	cd test && $(GO) test -count=1 -p 1 -parallel 1 -timeout 90m $(TIMED)

compare: build ## compare the responses to 52,000 random requests with etcd's, and quorumctl with etcdctl (2 min)
	etcd=$$($(PROGRAMS) etcd) && etcdctl=$$($(PROGRAMS) etcdctl) && \
	REFERENCE_ETCD=$$etcd REFERENCE_ETCDCTL=$$etcdctl $(GO) test -count=1 -run '^Test(AgainstEtcdctl|Scripts)$$' ./cmd/quorumctl
	cd test && QUORUMKV_DIFFERENTIAL_REQUESTS=52000 $(GO) test -count=1 -run '^TestDifferential$$' ./e2e/differential

etcd-tests: build programs ## run etcd's own tests of membership, authentication and --force-new-cluster against QuorumKV (15 min)
	cd test/e2e/etcdtests/own && $(GO) test -c -tags=e2e -o /dev/null go.etcd.io/etcd/tests/v3/common go.etcd.io/etcd/tests/v3/e2e
	cd test && QUORUMKV_ETCD_TESTS=1 $(GO) test -count=1 -timeout 45m -v ./e2e/etcdtests

takeover: build programs ## kill etcd under load 20 times for each cluster size, and take over its data; then repeat all takeover tests with etcd 3.5 and 3.6
	cd test && QUORUMKV_TAKEOVER_KILLS=20 $(GO) test -count=1 -timeout 60m -v ./e2e/takeover
	for version in 3.5 3.6; do \
		etcd=$$($(PROGRAMS) etcd$$version) && etcdutl=$$($(PROGRAMS) etcdutl$$version) && \
		ETCD_BIN=$$etcd ETCDUTL_BIN=$$etcdutl QUORUMKV_TAKEOVER_KILLS=3 $(GO) test -C test -count=1 -timeout 30m -v ./e2e/takeover || exit 1; \
	done

restore-at-scale: build ## restore 2 GB of history over 50 MB of live data on a volume of 400 MB; needs root
	cd test && QUORUMKV_RESTORE_HISTORY_MB=2000 $(GO) test -count=1 -timeout 30m -v -run TestRestoreAtFullSize ./e2e/backup

chart: ## test the Helm chart, and check that deploy/kubernetes matches it
	$(LINT_NEW) test/deploy/chart
	cd test/deploy/chart && $(GO) vet ./... && $(GO) test -count=1 ./... $(CHARTFLAGS)

manifests: CHARTFLAGS = -update
manifests: chart ## regenerate deploy/kubernetes from deploy/chart

pods: build ## test the StatefulSet of deploy/kubernetes, with processes in place of pods (1 min)
	cd test && QUORUMKV_PODS=1 $(GO) test -count=1 -v -run '^TestPods' ./e2e

kubernetes: export QUORUMKV_TIME_LIMITS := 1
kubernetes: build ## test a real kube-apiserver on QuorumKV, with time limits; needs an idle machine (7 min; the first run also builds Kubernetes)
	@echo "The programs of Kubernetes are built first, unless they are there: that takes minutes without output."
	$(PROGRAMS) kube-apiserver kubectl kubeadm etcd etcdctl etcdutl 3f7baac
	$(LINT_NEW) test/deploy/kubernetes
	cd test/deploy/kubernetes && $(GO) vet ./... && $(GO) test -count=1 -timeout 60m -v ./...

envtest: build ## run controller-runtime's envtest with QuorumKV as its etcd (the first run also builds Kubernetes)
	$(PROGRAMS) kube-apiserver kubectl
	cd test/deploy/kubernetes && QUORUMKV_ENVTEST=1 $(GO) test -count=1 -timeout 60m -v ./envtest

kubeadm: build ## run kubeadm clusters and the Helm chart in systemd containers; needs root, systemd-nspawn and Docker; CASE=new, takeover or workloads
	test/deploy/machines/kubeadm.sh $(CASE)

# Prometheus without its clients of clouds.
alerts: export GOFLAGS := -tags=remove_all_sd $(GOFLAGS)
alerts: build ## test the alerts and the dashboard with Prometheus (1 min; the first run also builds Prometheus)
	$(LINT_NEW) test/deploy/monitoring/prometheus
	cd test/deploy/monitoring/prometheus && $(GO) vet ./... && \
	$(GO) tool promtool check config --syntax-only ../../../deploy/prometheus/prometheus.yml && \
	$(GO) tool promtool check rules ../../../deploy/prometheus/quorumkv.rules.yml && \
	$(GO) tool promtool test rules ../../../deploy/prometheus/quorumkv.test.yml && \
	$(GO) test -count=1 ./...

drills: export QUORUMKV_TIME_LIMITS := 1
drills: build ## run every drill at full length, and write the reports to drills/ (45 min)
	mkdir -p drills
	cd test && QUORUMKV_DRILLS=$(CURDIR)/drills/$$(date +%Y%m%d-%H%M%S) $(GO) test -count=1 -timeout 90m -v -run 'TestScenarios|TestFiveMembers|TestOverTLS|TestWithPriorities' ./e2e/drills
	etcd=$$($(PROGRAMS) etcd) && etcd35=$$($(PROGRAMS) etcd3.5) && etcd36=$$($(PROGRAMS) etcd3.6) && cd test && \
	ETCD_BIN=$$etcd ETCD35_BIN=$$etcd35 ETCD36_BIN=$$etcd36 \
	QUORUMKV_DRILLS=$(CURDIR)/drills/$$(date +%Y%m%d-%H%M%S) $(GO) test -count=1 -timeout 40m -v \
	  -exec '$(CGROUP_EXEC) env "PATH=$(PATH)"' ./e2e/drills/external

# With cgroup v2, CGROUP_EXEC must start the test in a delegated cgroup; see docs/internals/testing.md.
memory-limit: build ## test heavy clients against members limited to 512 MiB; options: CASE=NAME, and SEEDS for the drawn cases; needs cgroups (6 min)
	cd test && QUORUMKV_MEMORY_LIMIT=1 QUORUMKV_MEMORY_LIMIT_SEEDS='$(GIVEN_SEEDS)' QUORUMKV_MEMORY_LIMIT_CRASH_LOOPS='$(findstring crash-loop,$(CASE))' \
	$(GO) test -count=1 -timeout 40m -v -exec '$(CGROUP_EXEC)' -run '^TestMemoryLimit$$/($(CASE))' ./faults/memorylimit

full-disk: build ## test starts, reads and snapshots on full ext4 and XFS volumes; needs root (2 min)
	QUORUMKV_FULL_DISK=1 QUORUMKV_NO_SKIP=1 $(GO) test -C test -count=1 -timeout 20m -v -exec '$(CGROUP_EXEC)' ./faults/fulldisk

POWER_LOSS = etcd=$$($(PROGRAMS) etcd) && etcdutl=$$($(PROGRAMS) etcdutl) && \
	released=$$($(PROGRAMS) 0fd1b59c) && uncompressed=$$($(PROGRAMS) c4c9b72) && \
	server=$(if $(COMMIT),$$($(PROGRAMS) $(COMMIT)),$(CURDIR)/bin/quorumkv) && [ -n "$$server" ] && \
	$(GO) test -C test -count=1 -exec '$(CGROUP_EXEC)' ./internal/powercut && \
	ETCD_BIN=$$etcd ETCDUTL_BIN=$$etcdutl QUORUMKV_BIN=$$server QUORUMCTL_BIN=$${server%/*}/quorumctl \
	$(GO) test -C test -count=1 -timeout 150m -parallel 4 -v -exec '$(CGROUP_EXEC)' -run '/$(CASE)' ./faults/powerloss -cuts=$(CUTS) \
	  -released="$$released" -uncompressed="$$uncompressed"

power-loss: CUTS = 20
power-loss: export QUORUMKV_NO_SKIP := 1
power-loss: build ## cut the power below ext4, XFS and btrfs; options: CUTS, CASE, COMMIT; needs root, FUSE and qemu-user (30 min)
	GOARCH=arm64 $(GO) build -o bin/arm64/ ./cmd/quorumkv
	unsynced=$$($(PROGRAMS) unsynced-wal) && $(POWER_LOSS) -unsynced="$$unsynced" -arm64='$(CURDIR)/bin/arm64/quorumkv'

power-loss-quick: CUTS = 3
power-loss-quick: build ## run a sample of make power-loss; needs root and FUSE (2 min)
	$(POWER_LOSS) -quick

endurance: DURATION = 2h
endurance: export PLATFORMS = linux/$(shell $(GO) env GOARCH)
endurance: export IMAGES = no
endurance: dist ## run the playbook's whole setup under random faults; options: DURATION=2h, SEED, EVENTS, MODE, COMMIT, LOGS; needs what make ansible and make patroni need
	$(GO) test -C test -count=1 -timeout 0 -v -run '^TestStaging$$' ./faults/endurance -duration='$(DURATION)' $(SEED:%=-seed=%) \
	  -events='$(EVENTS)' -mode='$(MODE)' -commit='$(COMMIT)' -logs='$(abspath $(LOGS))'

# The suites of test/internal/testbed run as root, so they build nothing themselves. build-releases builds the commits on which the plans in a
# directory fail. suite-environment enters the module test, and passes the programs and options to the suite that a variable enables.
build-releases = $(if $(filter release,$(STORED)),$(PROGRAMS) $$(sed -n 's/^fails-on: //p' $(1)/*.yaml | sort -u))
suite-environment = server=$(if $(COMMIT),$$($(PROGRAMS) $(COMMIT)),$(CURDIR)/bin/quorumkv) && [ -n "$$server" ] && cd test && \
	QUORUMKV_BIN=$$server QUORUMCTL_BIN=$${server%/*}/quorumctl QUORUMKV_COMMIT='$(COMMIT)' QUORUMKV_STORED='$(STORED)' \
	$(1)=1 $(1)_SEEDS='$(GIVEN_SEEDS)' $(1)_PLANS='$(PLANS)'

conditions: PARALLEL = 2
conditions: build ## compare QuorumKV with etcd in poor conditions and random faults; options: SEEDS, PLANS, FAULT_SEEDS, FAULT_PLANS, STORED, PARALLEL, COMMIT, OLD; needs root (60 min)
	$(call build-releases,test/faults/conditions/testdata/*)
	etcd=$$($(PROGRAMS) etcd) && $(if $(OLD),old=$$($(PROGRAMS) $(OLD)) &&) $(call suite-environment,QUORUMKV_CONDITIONS) ETCD_BIN=$$etcd \
	QUORUMKV_CONDITIONS_OLD='$(OLD)' QUORUMKV_CONDITIONS_OLD_BIN=$$old \
	QUORUMKV_CONDITIONS_FAULT_SEEDS='$(FAULT_SEEDS)' QUORUMKV_CONDITIONS_FAULT_PLANS='$(FAULT_PLANS)' \
	$(GO) test -count=1 -timeout 0 -p 1 -parallel $(PARALLEL) -v -exec '$(CGROUP_EXEC)' ./internal/hosts ./internal/testbed ./faults/conditions

can-stop: PARALLEL = 8
can-stop: build ## ask status --can-stop under random faults, then stop the member and check the answer; options: SEEDS, PLANS, STORED, PARALLEL, COMMIT; needs root (10 min)
	$(call build-releases,test/faults/canstop/testdata)
	$(call suite-environment,QUORUMKV_CAN_STOP) QUORUMKV_NO_SKIP=1 \
	$(GO) test -count=1 -timeout 0 -parallel $(PARALLEL) -v -exec '$(CGROUP_EXEC)' ./faults/canstop

VERDICTS = etcd=$$($(PROGRAMS) etcd) && etcdutl=$$($(PROGRAMS) etcdutl) && $(call suite-environment,QUORUMKV_VERDICTS) \
	ETCD_BIN=$$etcd ETCDUTL_BIN=$$etcdutl QUORUMKV_VERDICTS_REPORTS='$(abspath $(REPORTS))' \
	$(GO) test -count=1 -timeout 0 -parallel $(PARALLEL) -v -exec '$(CGROUP_EXEC)' -run '^TestVerdicts$$' ./faults/verdicts

verdicts verdicts-quick: PARALLEL = 8
verdicts: export QUORUMKV_NO_SKIP := 1
verdicts: build ## stage drills correctly and wrongly, and check their verdicts; options: SEEDS, PLANS, STORED, PARALLEL, COMMIT, REPORTS; needs root and haproxy (10 min)
	$(call build-releases,test/faults/verdicts/testdata)
	$(VERDICTS)

verdicts-quick: GIVEN_SEEDS = 3,9
verdicts-quick: PLANS = restore,partition-ends-early
verdicts-quick: build ## run a sample of make verdicts; needs root and haproxy (30 s)
	$(VERDICTS)

survival: PARALLEL = 4
survival: build ## compare with etcd which watches, lock waits and elections survive random faults; options: SEEDS, PLANS, STORED, PARALLEL, COMMIT; needs root and golang-etcd-server-dev (10 min)
	$(PROGRAMS) etcd application3.5 application3.6 application3.7
	$(call build-releases,test/faults/survival/testdata)
	$(call suite-environment,QUORUMKV_SURVIVAL) QUORUMKV_NO_SKIP=1 \
	$(GO) test -count=1 -timeout 0 -parallel $(PARALLEL) -v -exec '$(CGROUP_EXEC)' ./faults/survival

patroni: build ## check that Patroni keeps its primary beside a member with old data; option: COMMIT; needs root, patroni, python3-etcd and postgresql (2 min)
	server=$(if $(COMMIT),$$($(PROGRAMS) $(COMMIT)),$(CURDIR)/bin/quorumkv) && [ -n "$$server" ] && cd test && \
	QUORUMKV_BIN=$$server QUORUMKV_PATRONI=1 $(GO) test -count=1 -timeout 20m -v -exec '$(CGROUP_EXEC)' ./deploy/patroni

states: export QUORUMKV_TIME_LIMITS := 1
states: build ## compare starting and stopping members with etcd's, and restart members under load; option: COMMIT; needs haproxy and python3-etcd3 (7 min)
	server=$(if $(COMMIT),$$($(PROGRAMS) $(COMMIT)),$(CURDIR)/bin/quorumkv) && [ -n "$$server" ] && cd test && \
	QUORUMKV_BIN=$$server QUORUMKV_STATES=1 QUORUMKV_NO_SKIP=1 $(GO) test -count=1 -timeout 20m -parallel 4 -v ./e2e/states

availability: OLD = e3aa914e
availability: build ## measure what a client experiences during faults, on QuorumKV and etcd; options: see test/bench/availability/doc.go; needs root (30 min)
	etcd=$$($(PROGRAMS) etcd) && server=$(if $(COMMIT),$$($(PROGRAMS) $(COMMIT)),$(CURDIR)/bin/quorumkv) && [ -n "$$server" ] && \
	$(if $(MIXED),old=$$($(PROGRAMS) $(OLD)) &&) cd test/bench/availability && \
	ETCD_BIN=$$etcd QUORUMKV_BIN=$$server QUORUMCTL_BIN=$${server%/*}/quorumctl QUORUMKV_AVAILABILITY=1 QUORUMKV_NO_SKIP=1 \
	QUORUMKV_COMMIT='$(COMMIT)' QUORUMKV_OLD='$(if $(MIXED),$(OLD))' \
	$(GO) test -timeout 0 -args $(SCENARIOS:%='-scenarios=%') $(MEMBERS:%=-members=%) $(SYSTEMS:%=-systems=%) $(PARALLEL:%=-rows=%) \
	  $(DURATION:%=-duration=%) $(KILLS:%=-kills=%) $(SECURE:%=-secure=%) $(KEEPALIVE:%=-keepalive=%) $(MIXED:%=-mixed=% -old="$$old") \
	  $(PUBLISH:%=-publish=%) -logs='$(abspath $(LOGS))'

placement: build ## measure where the leader is after KILLS=20 kills beside a distant tie-breaker, on QuorumKV and etcd; needs root (4 min)
	etcd=$$($(PROGRAMS) etcd) && cd test/bench/availability && ETCD_BIN=$$etcd QUORUMKV_AVAILABILITY=1 QUORUMKV_NO_SKIP=1 \
	$(GO) test -timeout 0 -run '^Test(Placement|LinkBetweenSites)$$' -args -placement $(KILLS:%=-kills=%) $(PARALLEL:%=-rows=%)

drills-docker: build ## run the split-brain drill in containers; needs Docker (1 min)
	test/e2e/drills/docker.sh

machines: build ## run the commands of the operations pages in systemd containers; needs root and systemd-nspawn
	$(PROGRAMS) etcd etcdutl
	test/deploy/machines/machines.sh
	test/deploy/machines/production.sh
	test/deploy/machines/debian.sh

packages: build dist ## install, upgrade and remove the packages in systemd containers; needs root and systemd-nspawn
	test/deploy/machines/packages.sh

ansible: export PLATFORMS = linux/$(shell $(GO) env GOARCH)
ansible: export IMAGES = no
ansible: dist ## run the Ansible collection over ssh in systemd containers; option: SCENARIOS; needs root and the programs in test/deploy/machines/ansible.sh (55 min)
	test/deploy/machines/ansible.sh $(SCENARIOS)

ansible-lint: ## build, install and lint the Ansible collection, and test its decisions; needs ansible-lint and mypy (20 s)
	deploy/ansible/tests/check.sh

race race-quick: export CGO_ENABLED := 1

race: ## run all unit tests with the race detector (5 min)
	$(GO) test -race -count=1 -timeout 30m ./...
	cd test/tools && $(GO) test -race -count=1 -timeout 30m ./...
	cd test && $(GO) test -race -count=1 ./internal/planted ./faults/zoo

RACING := ./server/... ./transport ./internal/env ./internal/fault ./internal/local ./internal/drill ./internal/drill/load \
	./internal/drill/localcluster ./cmd/quorumctl/drills/live

# This test copies gigabytes, which takes a minute under the race detector. make unit runs it.
LARGE := ^TestRequestsAtTheLimit$$

RACES = cc=$$($(GO) env CC); command -v $${cc%% *} >/dev/null

race-quick: ## run the unit tests of the concurrent packages with the race detector (3 min)
	@if $(RACES); then \
	  $(GO) test -race -count=1 -skip '$(LARGE)' $(RACING) && \
	  $(GO) test -race -count=1 -run '^TestReadersBesideTheWriter$$' ./storage/mvcc; \
	else echo "race-quick: skipped: the race detector needs a C compiler"; fi

fuzz: CORPUS = $$($(GO) env GOCACHE)/fuzz/quorumkv
fuzz: ## run every fuzz target for FUZZTIME=10s, continuing from earlier runs
fuzz-quick: CORPUS = $$tmp/corpus
fuzz-quick: FUZZTIME = 3s
fuzz-quick: ## run every fuzz target for 3 seconds, starting from its seed corpus
# Go reports the end of the time as a failure now and then, on a busy machine: only what it calls a failing input is one.
fuzz fuzz-quick:
	@tmp=$$(mktemp -d) && trap 'rm -rf "$$tmp"' EXIT && export tmp && \
	grep -rlE '^func Fuzz' --include='*_test.go' --exclude-dir=test . | xargs -n 1 dirname | sort -u | \
	xargs -P 2 -n 1 sh -c 'bin=$$tmp/$$(echo $$0 | tr / -).test; \
	  $(GO) test -c -fuzz=. -o $$bin $$0 && cd $$0 || exit 1; \
	  for f in $$($$bin -test.list "^Fuzz"); do \
	    out=$$($$bin -test.run "^$$" -test.fuzz "^$$f\$$" -test.fuzztime $(FUZZTIME) -test.fuzzminimizetime 10x \
	      -test.parallel 1 -test.fuzzcachedir $(CORPUS)/$$0 2>&1) || \
	      { echo "$$out" | grep -q "^ *context deadline exceeded" && ! echo "$$out" | grep -q "Failing input"; } || \
	      { echo "FAIL $$0 $$f"; echo "$$out"; exit 1; }; \
	    echo "ok   $$0 $$f $$(echo "$$out" | grep -Eo "execs: [0-9]+" | tail -n 1 | grep . || echo "seeds only")"; \
	  done'

bench: build ## benchmark QuorumKV and etcd, and update docs/benchmarks.md; needs root (40 min); options: BENCH='-rows put-1000', BENCH=-all, BENCH=-cloud, BENCH=-resume
	cd test && $(GO) run -exec '$(CGROUP_EXEC)' ./bench -results ../bench-results -document ../docs/benchmarks.md $(BENCH)

bench-quick: build ## run the first few benchmarks on QuorumKV and etcd (2 min)
	cd test && $(GO) run ./bench -quick $(BENCH)

bench-rows: build ## run every benchmark and the capacity test at a tiny size, to check that they work (3 min)
	$(PROGRAMS) etcd etcdctl etcdutl benchmark
	cd test && QUORUMKV_BENCH_ROWS=1 $(GO) test -count=1 -timeout 20m -run '^Test(Rows|Capacity)$$' ./bench

bench-growth: build ## measure how cost grows with keys, members, value size and clients, and update the charts in docs/ (10 min)
	cd test && $(GO) run ./bench -growth -results ../bench-results -document ../docs/benchmarks.md $(BENCH)

capacity: SIZE = 30
capacity: MEMBERS = 3
capacity: build ## test a store with SIZE=30 GB of values and MEMBERS=3 under the load of 5,000 nodes, and print figures for sizing (27 min)
	cd test && $(GO) run ./bench -capacity '$(SIZE)' -members '$(MEMBERS)'

bench-kubernetes: build ## benchmark creating objects through a kube-apiserver on QuorumKV and etcd (10 min)
	$(PROGRAMS) kube-apiserver kubeadm etcd
	cd test/deploy/kubernetes && QUORUMKV_KUBERNETES_ROUNDS=4 $(GO) test -count=1 -timeout 60m -v -run '^TestCreates$$' .

bench-paths: ## run the Go microbenchmarks of the hot paths
	$(GO) test -run '^$$' -bench . -benchtime 1s ./storage/... ./raftnode/... ./internal/env/... ./transport/...

# These two programs are pinned here and not in go.mod, so that users of the module do not depend on them.
vulncheck: ## look for known vulnerabilities in the dependencies; reads https://vuln.go.dev
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./...
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.10.0 -C test/tools ./...

lint-workflows: ## check the GitHub workflows with actionlint
	$(GO) run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12

clean: ## remove bin/ and the data of make run
	rm -rf bin cluster.quorumkv

.PHONY: help build run image image-kubeadm dist release docs generate quick test check format-check vet unit sim sim-short soak zoo e2e e2e-main e2e-drills \
	time-limits compare etcd-tests takeover chart manifests pods kubernetes envtest kubeadm alerts drills memory-limit drills-docker machines packages \
	race race-quick fuzz fuzz-quick bench bench-quick bench-rows bench-growth capacity bench-kubernetes bench-paths vulncheck lint-workflows clean \
	test-full programs unit-short e2e-short package-tests conditions survival can-stop availability restore-at-scale endurance placement models \
	full-disk power-loss power-loss-quick patroni states presubmit stress unit-rest sim-first sim-rest verdicts verdicts-quick ansible ansible-lint \
	release-tests release-results
