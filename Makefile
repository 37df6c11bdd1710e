# The verbs of this project; `make help` lists them.
GO       ?= go
VERSION  ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
LDFLAGS  := -s -w -X main.version=$(VERSION)
SEEDS    ?= 1..3000
SOAK     ?= 30m
FUZZTIME ?= 10s

# One way to build for programs, tests and tools, so that each package is compiled once. The race detector needs C.
export CGO_ENABLED := 0
export GOFLAGS     := -trimpath $(GOFLAGS)

.DEFAULT_GOAL := help

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## bin/quorumkv and bin/quorumctl
	$(GO) build -ldflags '$(LDFLAGS)' -o bin/ ./cmd/quorumkv ./cmd/quorumctl

run: build ## a three-node cluster on this machine, ready to use
	bin/quorumkv cluster

image: build ## container image quorumkv:latest
	docker build -t quorumkv -f deploy/Dockerfile bin

# kubeadm compares tags as versions, and this one grows with each commit.
TAG ?= $(shell TZ=UTC git log -1 --format=0.0.0-%cd --date=format-local:%Y%m%d%H%M%S 2>/dev/null || echo 0.0.0)

image-kubeadm: build ## container image quorumkv/etcd:TAG, which kubeadm runs in the place of its etcd
	docker build -t quorumkv/etcd:$(TAG) -f deploy/kubeadm/Dockerfile bin

dist: ## archives, .deb and .rpm packages, checksums and lists of modules, in dist/: some minutes
	GO='$(GO)' deploy/package/dist.sh '$(VERSION)'

test: check ## everything that has to pass: about 15 minutes on 2 cores
	$(MAKE) -j 2 sim-beside slow-tests

slow-tests:
	$(MAKE) -j 1 unit-once race-quick e2e

check: ## formatter, vet, linter, determinism, other systems
	@out=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$out" ]; then echo "gofmt would change:"; echo "$$out"; exit 1; fi
	$(GO) vet ./...
	cd test && $(GO) vet ./...
	$(GO) tool staticcheck ./...
	$(GO) run ./internal/dev/vet/cmd/vet ./...
	$(GO) run ./internal/dev/vet/cmd/systems

unit: ## tests of every package
	$(GO) test ./...

# Packages that race-quick tests are left out, unless it cannot. LARGE is a test that copies gigabytes, for which the race detector
# takes a minute.
LARGE := ^TestRequestsAtTheLimit$$
unit-once:
	@if $(RACES); then \
	  $(GO) test $$($(GO) list ./... | grep -vxF "$$($(GO) list $(RACING))") && $(GO) test -run '$(LARGE)' ./server; \
	else $(MAKE) unit; fi

sim: ## the simulator: seeds that ever failed, then SEEDS (1..3000), and that they came across enough
	$(GO) run ./internal/sim/cmd/sim -corpus -seeds $(SEEDS) -quiet -floor

# The simulator takes the processor time that other tests leave while they wait; nice keeps it out of their way. These are
# the first seeds of make sim; .ci/run plays the others.
sim-beside:
	nice -n 19 $(MAKE) sim SEEDS=1..350

soak: build ## the simulator on new seeds, the comparison with etcd, then the lifecycle test, each for SOAK (30m), with totals and coverage
	$(GO) run ./internal/sim/cmd/sim -for $(SOAK) -seeds $$(date +%s)000.. -quiet -coverage
	cd test && QUORUMKV_SOAK=$(SOAK) $(GO) test -count=1 -timeout 0 -v -run TestDifferential ./differential
	cd test && QUORUMKV_SOAK=$(SOAK) $(GO) test -count=1 -timeout 0 -parallel 3 -v -run TestNewSeeds ./lifecycle

zoo: build ## planted bugs, which must be found: by the simulator within 2,000 seeds or 5 minutes each, by the test named, by drills, by the lifecycle test: 40 minutes
	$(GO) run ./internal/sim/cmd/zoo
	$(GO) run ./internal/drill/cmd/planted
	cd test && QUORUMKV_PLANTED=1 $(GO) test -count=1 -timeout 20m -v -run TestPlantedBugsAreFound ./lifecycle

# Three packages run at a time, for each waits for processes now and then. The longest come first, so that none runs alone at the end.
e2e: build ## real processes, driven by etcd's own client and etcdctl
	cd test && $(GO) test -count=1 -p 3 -parallel 4 -timeout 20m ./e2e ./drills ./differential ./tls ./backup ./lifecycle ./browser ./...

compare: build ## the comparison with a real etcd, until every kind of answer was met: a minute
	cd test && QUORUMKV_DIFFERENTIAL_REQUESTS=52000 $(GO) test -count=1 -run '^TestDifferential$$' ./differential

etcd-tests: build ## etcd's own tests of members and users, on QuorumKV: about 15 minutes
	cd test && QUORUMKV_ETCD_TESTS=1 $(GO) test -count=1 -timeout 45m -v ./etcdtests

chart: ## renders the Helm chart, checks its objects, and that deploy/kubernetes has them: seconds; the first run compiles for minutes
	cd test/chart && $(GO) vet ./... && $(GO) test -count=1 ./... $(CHARTFLAGS)

manifests: CHARTFLAGS = -update
manifests: chart ## deploy/kubernetes anew from deploy/chart

pods: build ## the StatefulSet of deploy/kubernetes, played with processes that lose their volumes: a minute
	cd test && QUORUMKV_PODS=1 $(GO) test -count=1 -v -run '^TestPods' ./e2e

kubernetes: build ## a real kube-apiserver on QuorumKV: four minutes; the first run builds Kubernetes, about 12 minutes of processor time
	@echo "The programs of Kubernetes are built first, unless they are there: that takes minutes without output."
	cd test/kubernetes && $(GO) vet ./... && $(GO) test -count=1 -timeout 60m -v ./...

# Prometheus without its clients of clouds.
alerts: export GOFLAGS := -tags=remove_all_sd $(GOFLAGS)
alerts: build ## alerts and dashboard, with Prometheus: a minute; the first run builds it, about 4 minutes of processor time
	cd test/monitoring/prometheus && $(GO) vet ./... && \
	$(GO) tool promtool check config --syntax-only ../../../deploy/prometheus/prometheus.yml && \
	$(GO) tool promtool check rules ../../../deploy/prometheus/quorumkv.rules.yml && \
	$(GO) tool promtool test rules ../../../deploy/prometheus/quorumkv.test.yml && \
	$(GO) test -count=1 ./...

drills: build ## every drill at full length, three nodes, five and over TLS, reports in drills/: about 19 minutes
	mkdir -p drills
	cd test && QUORUMKV_DRILLS=$(CURDIR)/drills/$$(date +%Y%m%d-%H%M%S) $(GO) test -count=1 -timeout 60m -v -run 'TestScenarios|TestFiveMembers|TestOverTLS' ./drills

memory-limit: build ## heavy clients against members in cgroups of 512 MiB: four minutes; CASE=large-delete; skipped without cgroups
	cd test && QUORUMKV_MEMORY_LIMIT=1 $(GO) test -count=1 -timeout 40m -v -run '^TestMemoryLimit$$/($(CASE))' ./memorylimit

drills-docker: build ## split brain in containers, cut by Docker: 45 s; skipped where no engine runs
	test/drills/docker.sh

machines: build ## what docs/operations.md says, typed on machines with systemd: 25 s; skipped without root and systemd-nspawn
	test/machines/machines.sh

packages: build dist ## installs them on machines with systemd, upgrades and removes them, and types docs/install.md; skipped as machines is
	test/machines/packages.sh

race race-quick: export CGO_ENABLED := 1

race: ## unit tests under the race detector
	$(GO) test -race ./...

RACING := ./server/... ./transport ./internal/env ./internal/fault ./internal/local ./internal/drill ./internal/drill/load \
	./internal/drill/localcluster ./cmd/quorumctl/drills/live

RACES = cc=$$($(GO) env CC); command -v $${cc%% *} >/dev/null

race-quick: ## those of the packages that run goroutines, under the race detector
	@if $(RACES); then \
	  $(GO) test -race -count=1 -skip '$(LARGE)' $(RACING) && \
	  $(GO) test -race -count=1 -run '^TestReadersBesideTheWriter$$' ./storage/mvcc; \
	else echo "race-quick: skipped: the race detector needs a C compiler"; fi

fuzz: CORPUS = $$($(GO) env GOCACHE)/fuzz/quorumkv
fuzz: ## every fuzz target for FUZZTIME (10s), from what earlier runs found
fuzz-quick: CORPUS = $$tmp/corpus
fuzz-quick: FUZZTIME = 3s
fuzz-quick: ## every fuzz target for 3 seconds, from its seeds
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

bench: build ## every row beside a real etcd, into docs/benchmarks.md: about 100 minutes; BENCH='-rows put-1000', BENCH=-resume
	cd test && $(GO) run ./bench -results ../bench-results -document ../docs/benchmarks.md $(BENCH)

bench-quick: build ## the first rows beside a real etcd: two minutes
	cd test && $(GO) run ./bench -quick $(BENCH)

bench-rows: build ## every row of make bench at a tiny size, so that none rots: two minutes
	cd test && QUORUMKV_BENCH_ROWS=1 $(GO) test -count=1 -timeout 20m -run '^TestRows$$' ./bench

bench-growth: build ## cost by keys, nodes, size of values and clients, as pictures in docs/: ten minutes
	cd test && $(GO) run ./bench -growth -results ../bench-results -document ../docs/benchmarks.md $(BENCH)

bench-kubernetes: build ## creates through a kube-apiserver beside a real etcd, in four turns each: ten minutes
	cd test/kubernetes && QUORUMKV_KUBERNETES_ROUNDS=4 $(GO) test -count=1 -timeout 60m -v -run '^TestCreates$$' .

bench-paths: ## Go's benchmarks of the hot paths
	$(GO) test -run '^$$' -bench . -benchtime 1s ./storage/... ./raftnode/... ./internal/env/... ./transport/...

clean: ## remove what make made, with the data of make run
	rm -rf bin cluster.quorumkv

.PHONY: help build run image image-kubeadm dist test check unit unit-once slow-tests sim sim-beside soak zoo e2e compare etcd-tests chart manifests pods kubernetes bench-kubernetes alerts drills memory-limit drills-docker machines packages race race-quick fuzz fuzz-quick bench bench-quick bench-rows bench-growth bench-paths clean
