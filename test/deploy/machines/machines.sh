#!/usr/bin/env bash
# Runs the documented commands on machines with systemd, without authentication: the unit, a three-member mTLS cluster, a snapshot and its
# restore, a member with an empty disk, and the migration from etcd and back. production.sh covers the production checklist.
set -euo pipefail
cd "$(dirname "$0")/../../.."

. test/deploy/machines/boot.sh
. test/deploy/machines/cluster.sh
. test/deploy/machines/unit.sh
. test/deploy/machines/crashes.sh

echo "machines: three members"
bootstrap
boot other 10.0.0.9
on kv1 "$variables; quorumctl put fruit apple"

echo "machines: snapshots"
workstation "$(page backup-restore.md#prepare-the-backup-host "cert client backup")"
on other "$(page backup-restore.md#prepare-the-backup-host useradd)"
on other "$(page backup-restore.md#snapshots quorumkv-snapshot.timer)"
on other "$(page backup-restore.md#continuous-backup "enable --now quorumkv-backup")"
eventually on other "$(page backup-restore.md#continuous-backup "backup status")"
on other '! systemctl --quiet is-failed "quorumkv-*"'

echo "machines: restore"
on kv1 "$variables; quorumctl put fruit pear"
on other "cp \$(ls /var/lib/quorumkv-snapshots/*.db | tail -n 1) backup.db
	$(page backup-restore.md#restore-a-snapshot "snapshot status")"
start_restored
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
on kv3 "$(page membership.md#replace-a-member "systemctl stop")
	rm $overrides/fast.conf
	$(page membership.md#replace-a-member QUORUMKV_REPLACE)"
expect $'fruit\napple' "$(on kv3 "$variables; quorumctl --endpoints https://10.0.0.3:2379 get fruit")"
on kv1 "$variables; quorumctl member remove kv3"
on kv3 "timeout 60 sh -c 'until [ \$(systemctl is-active quorumkv) = inactive ]; do sleep 0.2; done'"
echo "machines: a removed member stays down, also after a reboot"
on kv3 'if systemctl start quorumkv; then exit 1; fi
	test "$(systemctl is-active quorumkv)" = failed # and not "activating", as before a restart'

etcd=${XDG_CACHE_HOME:-$HOME/.cache}/quorumkv-test # where the suite machines builds it
if [ ! -x "$etcd/etcd" ] || [ ! -x "$etcd/etcdutl" ]; then
	cannot_run "the migration needs etcd, which make suite NAME=machines builds"
fi
echo "machines: migration from etcd, and back"
cp "$etcd/etcd" "$etcd/etcdutl" "$work/other/root/usr/local/bin/"
start_etcd='systemd-run --quiet --unit etcd --property Type=notify etcd --name n1 --listen-client-urls http://10.0.0.9:2379
	--advertise-client-urls http://10.0.0.9:2379 --data-dir'
on other "${start_etcd//$'\n'/} /root/first; quorumctl --endpoints http://10.0.0.9:2379 put fruit plum"
everywhere "systemctl disable --now quorumkv; rm -r /var/lib/quorumkv
	$(page migrate-from-etcd.md#prepare-the-migration "install -d")"
migrate() { page migrate-from-etcd.md#migrate-the-data "$1" | sed 's/ETCD:/10.0.0.9:/'; }
workstation "PATH=\$PWD/bin:\$PATH
	$(migrate "snapshot save etcd.db")
	$(migrate "snapshot since")
	$(migrate "scp -r restored")"
everywhere "$(migrate chown)"
expect $'fruit\nplum' "$(on kv1 "$variables; quorumctl get fruit")"
on kv1 "$variables; quorumctl put fruit cherry; $(page migrate-from-etcd.md#migrate-back-to-etcd "snapshot save")"
cp "$work/kv1/root/root/quorumkv.db" "$work/other/root/root/"
back=$(page migrate-from-etcd.md#migrate-back-to-etcd etcdutl | sed 's/DIR/second/; s/10.0.0.1:/10.0.0.9:/g; s/,n2=.*//')
on other "$back; systemctl stop etcd; ${start_etcd//$'\n'/} /root/second"
expect $'fruit\ncherry' "$(on other 'quorumctl --endpoints http://10.0.0.9:2379 get fruit')"
echo "machines: everything works as it is written"
