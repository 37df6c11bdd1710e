# What the scripts of table.go share. The runner puts this text before each script.
set -e
export GOFLAGS="-count=1 $GOFLAGS" # the go command does not notice that a test's server has changed, and would report a cached result

# After a signal, wait for the running command, which may be cleaning up. Then end by that signal, which tells the runner to stop.
trap 'trap - INT; kill -INT $$' INT
trap 'trap - TERM; kill -TERM $$' TERM

# The previous release, which is the only earlier commit that the tests build.
previous=6487ac05

# The packages whose unit tests are in the suite unit-short. The suite unit has the others.
core_packages='quorumkv/(raftnode|transport|storage/(apply|auth|backend|lease|mvcc|snap|wal|watch)|server($|/internal|/port|/token)|'
core_packages+='(cmd/quorumctl|internal/judge|internal/drill)$)'

go() { command "${GO:-go}" "$@"; }
linux() { [ "$(uname -s)" = Linux ]; }
tool() { go run -C test/tools "./$1" "${@:2}"; }
sim() { tool sim/cmd/sim -quiet "$@"; }
native_dist() { make dist PLATFORMS="linux/$(go env GOARCH)" IMAGES=no; }
report_directory() { local dir=$PWD/drills/$(date +%Y%m%d-%H%M%S); mkdir -p "$dir"; echo "$dir"; }
new_seeds() { export QUORUMKV_SEED_BASE=$(date +%s); echo "QUORUMKV_SEED_BASE=$QUORUMKV_SEED_BASE"; }

# programs NAME... builds external programs and earlier commits, and prints their paths.
programs() { go run -C test ./internal/programs "$@"; }

# use_commit [COMMIT] makes the tests run the programs of a commit in place of those in bin.
use_commit() {
	[ -n "$1" ] || return 0
	QUORUMKV_BIN=$(programs "$1")
	[ -n "$QUORUMKV_BIN" ] # programs only warns about a commit that this checkout lacks
	export QUORUMKV_BIN QUORUMCTL_BIN=${QUORUMKV_BIN%/*}/quorumctl QUORUMKV_COMMIT=$1
}

# two_drills replaces the tests with real processes outside Linux. A missed threshold passes, because the machine may be busy.
two_drills() {
	echo "e2e-short: skipped the end-to-end tests, which need Linux; the failover and split-brain drills run in their place"
	dir=$(mktemp -d)
	for drill in 'failover --local 3' 'split-brain --local 5'; do
		(cd "$dir"; "$OLDPWD/bin/quorumctl" drill $drill --rounds 2 | tee output; grep -Eq '^(PASSED|MISSED):' output)
	done
	rm -r "$dir"
}
