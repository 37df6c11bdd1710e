# `make help` lists the targets, and `make suite` the test suites, which test/tools/steps defines. The times are for 2 cores
# and a warm build cache.
GO      ?= go
# Overrides the version that internal/cli/buildinfo defines.
VERSION ?=
STEPS    = $(GO) run -C test/tools ./steps

# One way to build for programs, tests and tools, so that each package is compiled once.
export CGO_ENABLED := 0
export GOFLAGS     := -trimpath $(GOFLAGS)
export GO

# One target at a time, also with -j: other work on the machine disturbs the end-to-end tests.
.NOTPARALLEL:

help:
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## build bin/quorumkv and bin/quorumctl
	$(GO) build -ldflags '-s -w -X main.version=$(VERSION)' -o bin/ ./cmd/quorumkv ./cmd/quorumctl

run: build ## start a three-member cluster on this machine
	bin/quorumkv cluster

test: export QUORUMKV_SEED_BASE :=
test: build ## run the unit tests, simulator seeds, and clusters and drills with real processes; needs only Go (5 min)
	@$(STEPS) test

check: ## run the static checks (4 min)
	@$(STEPS) format vet lint

presubmit: build ## run the first part of CI, which is the check before a submission (20 min)
	@$(STEPS) presubmit

test-full: build ## run all of CI (1 h)
	@$(STEPS) ci

stress: build ## repeat the tests that differ from SINCE=main COUNT=10 times, while all processors are busy
	$(GO) run -C test/tools ./retest changed '$(or $(SINCE),main)' -count=$(or $(COUNT),10) -failfast -vet=off -parallel 4 -timeout 0

# The variables on the command line are options of the suite, except those that configure make or are environment variables of the tests.
GIVEN   := $(foreach name,$(sort $(.VARIABLES)),$(if $(findstring command line,$(origin $(name))),$(name)))
OPTIONS := $(filter-out NAME GO VERSION CGROUP_EXEC TMPDIR QUORUMKV_% %_BIN,$(GIVEN))
SUITE   := $(if $(filter NAME,$(GIVEN)),$(NAME))

suite: $(if $(filter-out results,$(SUITE)),build) ## list the test suites; NAME=e2e runs one, and NAME=release runs or resumes the release gate
	@$(STEPS) -options '$(OPTIONS)' $(SUITE)

generate: ## regenerate the Go code of the .proto files, docs/reference and deploy/kubernetes
	$(GO) run -C test/tools ./protogen
	$(MAKE) docs manifests

bench: build ## benchmark QuorumKV and etcd, and update docs/benchmarks.md; needs root (about 1 h); BENCH=-h lists the options; ALL=true adds the other measurements (3 h)
	$(GO) run -C test -exec '$(CGROUP_EXEC)' ./bench -results ../bench-results -document ../docs/benchmarks.md $(BENCH)
	$(if $(filter true,$(ALL)),@$(STEPS) measurements)

soak: build ## search for faults on new seeds; needs root (1 h); ALL=true adds the long searches and what the release gate only samples (10 h)
	@export QUORUMKV_SEED_BASE=$$(date +%s); echo "QUORUMKV_SEED_BASE=$$QUORUMKV_SEED_BASE"; $(STEPS) soak $(if $(filter true,$(ALL)),soak-long)

dist: ## build archives, packages, images, the Ansible collection, SBOMs and checksums in dist/; options: PLATFORMS=linux/amd64, IMAGES=no
	deploy/package/dist.sh '$(VERSION)'

release: ## build the files of make dist as a release, with release notes; see docs/releasing.md
	@$(STEPS) dist-tools
	deploy/package/dist.sh --release

clean: ## remove the programs, and the cluster of make run
	rm -rf bin cluster.quorumkv

docs: ## regenerate only docs/reference
	UPDATE_DOCS=1 $(GO) test -count=1 -run 'ReferenceIsCurrent$$' ./cmd/quorumkv ./cmd/quorumctl ./server

manifests: ## regenerate only deploy/kubernetes
	$(GO) test -C test/deploy/chart -count=1 ./... -update

image: build ## build the container image quorumkv:latest
	docker build -t quorumkv -f deploy/Dockerfile bin

# kubeadm compares tags as versions, and this one grows with each commit.
TAG ?= $(shell deploy/package/version.sh --release)$(shell TZ=UTC git log -1 --format=-%cd --date=format-local:%Y%m%d%H%M%S 2>/dev/null)

image-kubeadm: build ## build the image that replaces etcd's under kubeadm; option: TAG
	docker build -t quorumkv/etcd:$(TAG) -f deploy/kubeadm/Dockerfile bin

capacity: build ## measure a large store, for docs/sizing.md; options: SIZE=30 (GB), MEMBERS=3
	$(GO) run -C test ./bench -capacity '$(or $(SIZE),30)' -members '$(or $(MEMBERS),3)'

availability: build ## measure what clients experience during faults, against etcd; needs root (40 min)
placement: build ## measure where the leader is after kills beside a distant member, against etcd; needs root (4 min)
chart: build ## check the Helm chart, and that deploy/kubernetes matches it
availability placement chart:
	@$(STEPS) -options '$(OPTIONS)' $@

.PHONY: help build run test check presubmit test-full stress suite generate bench soak dist release clean docs manifests image \
	image-kubeadm capacity availability placement chart
