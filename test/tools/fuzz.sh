#!/usr/bin/env bash
# Usage: fuzz.sh DURATION [CORPUS]
#
# Runs every fuzz target of the product for a duration, two packages at a time. The fuzzers continue from the inputs in the directory
# CORPUS, or else start from their seeds.
set -eu
cd "$(dirname "$0")/../.."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export work duration=$1 corpus=${2:-$work/corpus}

fuzz_package() {
	local binary=$work/${1//\//-}.test target out
	"${GO:-go}" test -c -fuzz=. -o "$binary" "$1" && cd "$1" || return
	for target in $("$binary" -test.list '^Fuzz'); do
		# On a busy machine, Go sometimes reports the end of the time as a failure. That is a real failure only with a failing input.
		if ! out=$("$binary" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "$duration" -test.fuzzminimizetime 10x -test.parallel 1 \
			-test.fuzzcachedir "$corpus/$1" 2>&1) && { ! grep -q '^ *context deadline exceeded' <<<"$out" || grep -q 'Failing input' <<<"$out"; }; then
			printf 'FAIL %s %s\n%s\n' "$1" "$target" "$out"
			return 1
		fi
		echo "ok   $1 $target $(grep -Eo 'execs: [0-9]+' <<<"$out" | tail -n 1 | grep . || echo "seeds only")"
	done
}
export -f fuzz_package

grep -rlE '^func Fuzz' --include='*_test.go' --exclude-dir=test . | xargs -n 1 dirname | sort -u | xargs -P 2 -n 1 bash -c 'fuzz_package "$0"'
