# `make help` lists the targets, and `make suite` the test suites, whose commands are in test/tools/steps/table.go. The times are for 2 cores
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
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-10s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## build bin/quorumkv and bin/quorumctl
	$(GO) build -ldflags '-s -w -X main.version=$(VERSION)' -o bin/ ./cmd/quorumkv ./cmd/quorumctl

run: build ## start a three-member cluster on this machine
	bin/quorumkv cluster

test: export QUORUMKV_SEED_BASE :=
test: build ## run the unit tests, simulator seeds, and clusters and drills with real processes; needs only Go (5 min)
	@$(STEPS) test

check: ## run the static checks (4 min)
	@$(STEPS) format vet lint

presubmit: build ## run the first part of CI, which is the check before a submission (22 min)
	@$(STEPS) presubmit

test-full: build ## run all of CI (about 1 h with empty caches)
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

bench: build ## benchmark QuorumKV and etcd, and update docs/benchmarks.md; needs root (about 1 h); BENCH=-h lists the options, such as BENCH=-quick
	$(GO) run -C test -exec '$(CGROUP_EXEC)' ./bench -results ../bench-results -document ../docs/benchmarks.md $(BENCH)

dist: ## build archives, packages, images, the Ansible collection, SBOMs and checksums in dist/; options: PLATFORMS=linux/amd64, IMAGES=no
	deploy/package/dist.sh '$(VERSION)'

release: ## build the files of make dist as a release, with release notes; see docs/releasing.md
	@$(STEPS) dist-tools
	deploy/package/dist.sh --release

# make help does not list the remaining targets. The manual or a generated file names most of them.
quick:
	@$(STEPS) format vet unit-short sim-short

clean:
	rm -rf bin cluster.quorumkv

docs:
	UPDATE_DOCS=1 $(GO) test -count=1 -run 'ReferenceIsCurrent$$' ./cmd/quorumkv ./cmd/quorumctl ./server

manifests:
	$(GO) test -C test/deploy/chart -count=1 ./... -update

image: build
	docker build -t quorumkv -f deploy/Dockerfile bin

# kubeadm compares tags as versions, and this one grows with each commit.
TAG ?= $(shell deploy/package/version.sh --release)$(shell TZ=UTC git log -1 --format=-%cd --date=format-local:%Y%m%d%H%M%S 2>/dev/null)

image-kubeadm: build
	docker build -t quorumkv/etcd:$(TAG) -f deploy/kubeadm/Dockerfile bin

capacity: build
	$(GO) run -C test ./bench -capacity '$(or $(SIZE),30)' -members '$(or $(MEMBERS),3)'

SUITE_TARGETS := availability placement chart memory-limit power-loss survival
$(SUITE_TARGETS): build
	@$(STEPS) -options '$(OPTIONS)' $@

.PHONY: help build run test check presubmit test-full stress suite generate bench dist release quick clean docs manifests image \
	image-kubeadm capacity $(SUITE_TARGETS)
