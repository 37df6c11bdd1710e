#!/bin/sh
# The server program for `quorumctl drill --local 5 --tls`, which has no option for authentication. This script does what an administrator
# would do, and then runs $SERVER. If $OLDER is set, n4 runs that program instead.
#
# The drill calls it as: --config-file DIRECTORY/NAME.yaml [--join URL --replace]
set -eu
dir=${2%/*} name=$(basename "$2" .yaml)

setting() { sed -n "s/^$1: //p" "$dir/$2.yaml"; }

admin() {
	"$QUORUMCTL" --endpoints "$endpoint" --command-timeout 1m --dial-timeout 1m \
		--cacert "$dir/tls/ca.crt" --cert "$dir/tls/client-root.crt" --key "$dir/tls/client-root.key" "$@"
}

# The drill waits for all members, so authentication is enabled before its first request.
if [ "$name" = n5 ] && [ ! -e "$AUTH_STATUS" ]; then
	endpoint=$(setting advertise-client-urls n1)
	admin user add root --no-password
	admin user grant-role root root
	admin auth enable
	admin auth status >"$AUTH_STATUS"
fi

# With authentication, only an administrator can replace a member's entry; see docs/membership.md#replace-a-member.
if [ "${5:-}" = --replace ]; then
	endpoint=$4
	admin member remove "$name"
	admin member add "$name" --peer-urls "$(setting initial-advertise-peer-urls "$name")"
fi

if [ "$name" = n4 ] && [ -n "$OLDER" ]; then
	exec "$OLDER" "$@"
fi
exec "$SERVER" "$@"
