#!/bin/sh
# Checks the models with spin; see README.md. Usage: check.sh [elections|leases|reads]
set -eu

only=${1:-}
case $only in
"" | elections | leases | reads) ;;
*) echo "usage: $0 [elections|leases|reads]" >&2 && exit 2 ;;
esac

cc=${CC:-cc}
for program in spin "${cc%% *}"; do
	if ! command -v "$program" >/dev/null; then
		echo "models: $program is not installed" >&2
		exit 1
	fi
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
cp "$(dirname "$0")"/*.pml "$(dirname "$0")"/*.h "$work"
cd "$work"

# promela runs spin on the current model with the current definitions.
promela() {
	# shellcheck disable=SC2046,SC2086
	spin "-P$cc -E -x c" $(printf -- '-D%s ' $definitions) "$@" "$model.pml"
}

fail() {
	[ ! -f "$model.pml.trail" ] || promela -t -p || true
	cat output
	echo "models: FAILED: $model $definitions: $1" >&2
	exit 1
}

# search builds the verifier with the given optimization flag, and runs it. Its exit status does not reflect the result.
search() {
	rm -f pan pan.* ./*.trail
	promela -a >output 2>&1 || fail "spin rejected the model"
	# All state is global, so partial order reduction would gain nothing.
	$cc -w "$1" -DSAFETY -DNOFAIR -DNOREDUCE -DMEMLIM=1024 -o pan pan.c >output 2>&1 || fail "the verifier does not compile"
	# -E: an execution that has reached its bounds is not a deadlock.
	./pan -E -n -w22 -m10000 >output 2>&1 || fail "the verifier failed"
	states=$(awk '/states, stored/ { print $1 }' output)
}

report() {
	printf 'models: %-9s %-12s %8s states  %s\n' "$model" "$1" "$states" "$definitions"
}

# holds MODEL BOUNDS requires a complete search without an error.
holds() {
	model=$1 bounds=$2 definitions=$2
	[ "${only:-$model}" = "$model" ] || return 0
	search -O1
	grep -q 'errors: 0$' output || fail "the search found an error"
	! grep -Eq 'Search not completed|depth too small|MEMLIM|out of memory' output || fail "the search is incomplete"
	report holds
}

# breaks SWITCH ASSERTION repeats the preceding search with a switch, and requires a violation of that assertion.
breaks() {
	definitions="$bounds $1"
	[ "${only:-$model}" = "$model" ] || return 0
	search -O0 # most of these searches take less time than the optimizer
	grep -q "assertion violated *!($2)" output || fail "the search did not find $2"
	report "$2"
}

# The switches introduce these faults:
#
#   LEAD_BEFORE_SYNC            A candidate leads before its term is durable
#   REQUEST_VOTES_BEFORE_SYNC   It counts votes after the sync, but requests them before
#   HINT_VOLATILE_COMMIT        A hint combines raft's commit index with the durable log
#   TRUST_HALF_OF_VOTERS        A survey trusts fewer real deadlines than a quorum
#   NEW_LEADER_KEEPS_DEADLINES  An inherited membership change does not reset the leader's deadlines
#   LEADER_ASSUMES_DEADLINES    A survey ignores the leader's deadlines after a state rebuild
#   RAISE_ONLY_AS_LEADER        A deposed leader's read index omits follower-side commits
#   LEARNER_CONFIRMS_READ       A learner's request confirms its own read

# Sets of members are bit masks: 1 is member 0, 2 is member 1, and 7 is members 0 to 2.

# Any of three voters campaigns, and a follower with a slow disk crashes.
holds elections "N=3 TERMS=2 ENTRIES=2 WRITES=2 C2=7 SLOW=2 CRASHES=1"
breaks LEAD_BEFORE_SYNC lost_write
breaks REQUEST_VOTES_BEFORE_SYNC lost_write
# Two successive elections.
holds elections "N=3 TERMS=3 ENTRIES=2 WRITES=2 C2=2 C3=1 SLOW=2 CRASHES=1"
# The leader of five voters has a slow disk, and is replaced.
holds elections "N=5 TERMS=2 ENTRIES=1 WRITES=1 C2=4 SLOW=1 CRASHES=1"
breaks HINT_VOLATILE_COMMIT lost_write

# 3, 2 and 3 voters.
holds leases "N=3 V0=7 V1=3 V2=7 TERMS=3 FAULTS=2"
breaks TRUST_HALF_OF_VOTERS early_expiry
breaks LEADER_ASSUMES_DEADLINES early_expiry
# 3, 2 and 1 voters, and the reverse.
holds leases "N=3 V0=7 V1=3 V2=2 TERMS=3 FAULTS=2"
holds leases "N=3 V0=1 V1=3 V2=7 TERMS=3 FAULTS=2"
# 4, 3 and 2 voters.
holds leases "N=4 V0=15 V1=7 V2=3 TERMS=2 FAULTS=1"
# 3, 4 and 3 voters: one is replaced.
holds leases "N=4 V0=7 V1=15 V2=11 TERMS=3 FAULTS=0"
breaks NEW_LEADER_KEEPS_DEADLINES early_expiry

# A leader with a slow disk crashes or is deposed.
holds reads "N=3 TERMS=2 ENTRIES=2 WRITES=2 C2=2 SLOW=1 CRASHES=1"
breaks RAISE_ONLY_AS_LEADER stale_read
breaks LEARNER_CONFIRMS_READ stale_read
# The first leader returns in term 3, and receives a request from term 1.
holds reads "N=3 TERMS=3 ENTRIES=3 WRITES=1 C2=2 C3=1 SLOW=0 CRASHES=0"
