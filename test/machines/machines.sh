#!/usr/bin/env bash
# Types what docs/operations.md says, on machines with a systemd of their own: sets up three members with TLS, backs them up, restores
# them, moves an etcd over, and goes back. The machines have the addresses of the page.
set -euo pipefail
cd "$(dirname "$0")/../.."

document=docs/operations.md
. test/machines/boot.sh

# ssh runs a command on a member as the docs do, at root@ADDRESS.
ssh() {
	on "kv${1#root@10.0.0.}" "${*:2}"
}

# scp copies between machines as the page does, to root@ADDRESS:PATH.
scp() {
	[ "$1" != -r ] || shift
	local to=${*: -1} m
	case $to in *@10.0.0.9:*) m=other ;; *@10.0.0.*) m=kv$(expr "$to" : '.*@10.0.0.\(.\)') ;; esac
	cp -r "${@:1:$#-1}" "$work/$m/root/$(expr "$to" : '[^:]*:\(.*\)' \| root)"
}

# everywhere COMMANDS runs them on all members at once; each starts when a majority does.
everywhere() {
	local jobs=() n
	for n in 1 2 3; do
		on kv$n "$1" &
		jobs+=($!)
	done
	for n in "${jobs[@]}"; do wait "$n"; done
}

# expect WANT GOT
expect() {
	[ "$1" = "$2" ] || { printf 'machines: want\n%s\ngot\n%s\n' "$1" "$2" >&2; return 1; }
}

. test/machines/unit.sh

for n in 1 2 3; do boot kv$n 10.0.0.$n; done
boot other 10.0.0.9

echo "machines: three members"
repository=$PWD
mkdir "$work/own" && cp -r bin deploy "$work/own"
(
	cd "$work/own"
	eval "$(cd "$repository" && page "Three machines" "cert init" | grep -v '^make build$')" >/dev/null
)
for n in 1 2 3; do
	on kv$n "$(page "Three machines" useradd | sed "s/^name=kv1/name=kv$n/")"
	page "Three machines" client-transport-security | sed "1,5 { s/10.0.0.1/10.0.0.$n/g; s/kv1/kv$n/ }" \
		>"$work/kv$n/root/etc/quorumkv/config.yaml"
done
everywhere "$(page "Three machines" "systemctl daemon-reload")"
check=$(page "Three machines" "endpoint health")
on kv1 "$check"
variables=$(grep '^export' <<<"$check")
on kv1 "$variables; quorumctl put fruit apple"

echo "machines: backups"
(
	cd "$work/own"
	eval "$(cd "$repository" && page Backups "cert client backup")" >/dev/null
)
on other "$(page Backups useradd)"
on other "$(page Backups quorumkv-snapshot.timer)"
on other "$(page Backups "enable --now quorumkv-backup")"
on other 'until quorumctl backup status /var/lib/quorumkv-backup; do sleep 0.5; done; ! systemctl --quiet is-failed "quorumkv-*"'

echo "machines: restore"
on kv1 "$variables; quorumctl put fruit pear"
cp "$work"/other/root/var/lib/quorumkv-snapshots/*.db "$work/own/backup.db"
restore() { # from files of the machine where the page has them restored
	everywhere 'systemctl stop quorumkv; mv /var/lib/quorumkv/data /var/lib/quorumkv/data.$(date +%N)'
	local copy
	copy=$(grep -o 'for n in .* scp -r restored/.*; done' "$document")
	(cd "$1" && eval "$copy")
	everywhere 'chown -R quorumkv: /var/lib/quorumkv/ && systemctl start quorumkv'
}
(
	cd "$work/own"
	PATH=$PWD/bin:$PATH
	eval "$(cd "$repository" && page Restore "snapshot status")"
)
restore "$work/own"
expect $'fruit\napple' "$(on kv1 "$variables; quorumctl get fruit")"

echo "machines: a member with an empty disk is refused, replaced and removed"
term="$variables; quorumctl --endpoints https://10.0.0.1:2379 endpoint status -w fields | grep -m 1 RaftTerm"
on kv3 'systemctl stop quorumkv; rm -r /var/lib/quorumkv/data'
on kv1 "$variables; quorumctl put fruit apple"
before=$(on kv1 "$term")
# The short delay gives many restarts within a test's time.
on kv3 "mkdir -p $overrides; printf '[Service]\nRestartSec=100ms\n' >$overrides/fast.conf
	systemctl daemon-reload; systemctl start --no-block quorumkv
	timeout 120 sh -c 'until [ \$(systemctl show --value --property NRestarts quorumkv) -gt 6 ]; do sleep 0.2; done'
	journalctl --unit quorumkv | grep -q 'refused by a peer'"
expect "$before" "$(on kv1 "$term")" # the restarts caused no election
on kv3 "systemctl stop quorumkv; rm -r /var/lib/quorumkv/data $overrides/fast.conf; systemctl daemon-reload
	$(page "More or other members" QUORUMKV_REPLACE)"
expect $'fruit\napple' "$(on kv3 "$variables; quorumctl --endpoints https://10.0.0.3:2379 get fruit")"
on kv1 "$variables; quorumctl member remove kv3"
on kv3 "timeout 60 sh -c 'until [ \$(systemctl is-active quorumkv) = inactive ]; do sleep 0.2; done'"

etcd=${XDG_CACHE_HOME:-$HOME/.cache}/quorumkv-test # where the other tests build it
if [ ! -x "$etcd/etcd" ] || [ ! -x "$etcd/etcdutl" ]; then
	echo "machines: moving from etcd is skipped: no test has built one yet"
	exit 0
fi
echo "machines: from etcd, and back"
cp "$etcd/etcd" "$etcd/etcdutl" "$work/other/root/usr/local/bin/"
start_etcd='systemd-run --quiet --unit etcd --property Type=notify etcd --name n1 --listen-client-urls http://10.0.0.9:2379
	--advertise-client-urls http://10.0.0.9:2379 --data-dir'
on other "${start_etcd//$'\n'/} /root/first; quorumctl --endpoints http://10.0.0.9:2379 put fruit plum"
on other "$({ page "From etcd, and back" "snapshot save etcd.db"; page "From etcd, and back" "snapshot since"; } | sed 's/ETCD:/10.0.0.9:/')"
restore "$work/other/root/root"
expect $'fruit\nplum' "$(on kv1 "$variables; quorumctl get fruit")"
on kv1 "$variables; quorumctl put fruit cherry; quorumctl snapshot save quorumkv.db"
cp "$work/kv1/root/root/quorumkv.db" "$work/other/root/root/"
back=$(page "From etcd, and back" etcdutl | grep -v 'snapshot save' | sed 's/DIR/second/; s/10.0.0.1:/10.0.0.9:/g; s/,n2=.*//')
on other "$back; systemctl stop etcd; ${start_etcd//$'\n'/} /root/second"
expect $'fruit\ncherry' "$(on other 'quorumctl --endpoints http://10.0.0.9:2379 get fruit')"
echo "machines: everything works as it is written"
