#!/usr/bin/env bash
# Replaces the program under Debian's own etcd unit as docs/install.md describes, on a directory that Debian's etcd wrote, and rolls back.
# It downloads Debian's packages with apt-get, unless ETCD_DEBS names a directory that has them.
set -euo pipefail
cd "$(dirname "$0")/../../.."

. test/deploy/machines/boot.sh

debs=${ETCD_DEBS:-$work}
if [ -z "${ETCD_DEBS:-}" ]; then
	command -v apt-get >/dev/null || cannot_run "there is no apt-get"
	(cd "$debs" && apt-get download etcd-server etcd-client)
fi

boot debian 10.0.0.1
cp "$debs"/etcd-{server,client}_*.deb "$work/debian/root/root/"
cp bin/quorumkv bin/quorumctl "$work/debian/root/usr/bin/"
# step COMMANDS runs them on the machine, and shows the unit's log if they fail.
step() {
	on debian "sudo() { \"\$@\"; }; $1" && return
	on debian 'journalctl --no-pager --unit etcd | tail -n 40'
	return 1
}
# The keys with their revisions and leases, and the member's ID.
state='{ etcdctl get --prefix "" -w fields | grep -v "ClusterID\|RaftTerm"; etcdctl member list | cut -d , -f 1; }'
program='basename "$(readlink /proc/$(systemctl show --value --property MainPID etcd)/exe)"'

echo "debian: etcd writes a directory"
step "rm -f /usr/sbin/policy-rc.d; dpkg --install etcd-*.deb >/dev/null; systemctl start etcd
	test \$($program) = etcd
	etcdctl put fruit apple; etcdctl put fruit pear
	etcdctl put leased yes --lease \$(etcdctl lease grant 3600 | cut -d ' ' -f 2)
	$state >before; grep -q pear before; systemctl cat etcd >unit"

echo "debian: the same unit runs QuorumKV"
step "$(page install.md#keep-debians-etcd-unit "ln -s")
	test \$($program) = quorumkv
	systemctl cat etcd | cmp - unit
	$state | diff before -
	etcdctl get fruit --rev 2 | grep -x apple
	etcdctl put fruit plum"

echo "debian: a restart, and an upgrade of Debian's package, keep QuorumKV and its data"
step "systemctl restart etcd
	dpkg --install etcd-server_*.deb >/dev/null
	systemctl is-active --quiet etcd
	test \$($program) = quorumkv
	etcdctl get fruit | grep -x plum"

echo "debian: etcd refuses the directory until it is rolled back"
step "$(page install.md#keep-debians-etcd-unit "--remove")
	if systemctl start etcd; then exit 1; fi
	systemctl stop etcd; systemctl reset-failed etcd || true
	(cd /var/lib/etcd/default; mkdir member.quorumkv; mv member member.quorumkv/; mv member.quorumkv/member/etcd member)
	systemctl start etcd
	test \$($program) = etcd
	$state | diff before -"
echo "debian: the unit works with only the program replaced"
