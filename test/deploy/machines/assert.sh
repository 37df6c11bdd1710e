# Assertions for the scripts beside this one.

# expect WANT GOT
expect() {
	[ "$1" = "$2" ] || { printf 'line %s: want\n%s\ngot\n%s\n' "$(caller)" "$1" "$2" >&2; return 1; }
}

# eventually COMMAND... repeats the command until it succeeds, for at most three minutes.
eventually() {
	local deadline=$((SECONDS + 180)) output
	until output=$("$@" 2>&1); do
		[ $SECONDS -lt $deadline ] || { printf 'line %s: timed out: %s\n%s\n' "$(caller)" "$*" "$output" >&2; return 1; }
		sleep 1
	done
	[ -z "$output" ] || echo "$output"
}

# fails_with TEXT COMMAND...
fails_with() {
	local output
	if output=$("${@:2}" 2>&1) || [[ $output != *"$1"* ]]; then
		printf 'line %s: want a failure with "%s", got\n%s\n' "$(caller)" "$1" "$output" >&2
		return 1
	fi
}
