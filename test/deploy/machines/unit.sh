# Part of machines.sh: the systemd unit on a single member.

boot single 10.0.0.8
cp bin/quorumkv bin/quorumctl "$work/single/root/usr/local/bin/"
cp deploy/quorumkv.service "$work/single/root/etc/systemd/system/"
overrides=/etc/systemd/system/quorumkv.service.d
has_data='quorumctl get fruit | grep -qx apple'

echo "machines: upgrade from a unit with DynamicUser"
on single "useradd --system --user-group quorumkv
	mkdir $overrides
	printf '[Service]\nDynamicUser=yes\n' >$overrides/old.conf
	systemctl daemon-reload; systemctl start quorumkv
	quorumctl put fruit apple
	test -d /var/lib/private/quorumkv/data
	rm $overrides/old.conf; systemctl daemon-reload; systemctl stop quorumkv

	# systemd cannot move a mount point: the unit must refuse to start, and leave the link to the data alone.
	mount --bind /var/lib/private/quorumkv /var/lib/private/quorumkv
	if systemctl start quorumkv; then exit 1; fi
	test -L /var/lib/quorumkv
	umount /var/lib/private/quorumkv

	systemctl start quorumkv
	test ! -L /var/lib/quorumkv
	$has_data"

echo "machines: a disk at /var/lib/quorumkv, the WAL on another, and an audit log"
on single "systemctl stop quorumkv
	mount --bind /var/lib/quorumkv /var/lib/quorumkv
	echo QUORUMKV_AUDIT_LOG=/var/log/quorumkv/audit.log >/etc/default/quorumkv
	mkdir /mnt/wal
	$(page production.md#put-the-wal-on-a-separate-disk "ln -s")
	$(page production.md#put-the-wal-on-a-separate-disk ReadWritePaths)
	test -L /var/lib/quorumkv/data/wal
	$has_data
	test -f /var/log/quorumkv/audit.log"

echo "machines: an address that comes late"
# The short delay makes the restarts exceed systemd's default limit of five within a test's time.
on single "printf '[Service]\nRestartSec=100ms\n' >$overrides/fast.conf
	echo QUORUMKV_LISTEN_CLIENT_URLS=http://127.0.0.1:2379,http://10.0.0.18:2379 >>/etc/default/quorumkv
	echo QUORUMKV_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379 >>/etc/default/quorumkv
	systemctl daemon-reload; systemctl restart --no-block quorumkv
	timeout 60 sh -c 'until [ \$(systemctl show --value --property NRestarts quorumkv) -gt 6 ]; do sleep 0.2; done'
	ip address add 10.0.0.18/24 dev eth0
	timeout 60 sh -c 'until systemctl is-active --quiet quorumkv; do sleep 0.2; done'
	$has_data
	systemctl stop quorumkv"
