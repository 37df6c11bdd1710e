# The scenarios of ansible.sh for the playbook restore, and for a recovery.

restore_playbook=${deploy_command/cluster.deploy/cluster.restore}

# manual_restore [TIME] prints the manual's command.
manual_restore() {
	page backup-restore.md#restore-with-ansible cluster.restore | sed "s/ -e quorumkv_restore_time=\S*/${1:+ -e quorumkv_restore_time=$1}/"
}

# await_backup waits until the backup has every write that was acknowledged so far.
await_backup() {
	eventually on other "quorumctl backup status --quick -w json /var/lib/quorumkv-backup |
		jq --exit-status 'any(.clusters[]; .complete_until > \"$(date --utc --date '1 second' +%FT%T)\")'" >/dev/null
}

revision() {
	admin 'quorumctl get greeting -w json' | jq .header.revision
}

greeting_is() {
	expect "$1" "$(admin 'quorumctl get greeting --print-value-only')"
}

# All members' hosts are lost, and hosts with other names take their place.
scenario_lost() {
	cluster 3
	local name before
	add_other
	add_proxy
	echo 'all: {vars: {quorumkv_backup_environment: {QUORUMCTL_KEEP: 1s}}}' >>"$home/inventory.yml"
	deploy
	add_application shop
	start_writer shop
	cp "$work/acknowledged" "$work/backed-up"
	before=$(revision)
	await_backup
	for name in "${members[@]}"; do destroy "$name"; done
	cp "$work/backed-up" "$work/acknowledged" # later writes may be lost

	sed -i 's/kv1:/kv4:/; s/kv2:/kv5:/; s/kv3:/kv6:/' "$home/inventory.yml"
	members=(kv4 kv5 kv6)
	bare_hosts kv4 kv5
	with "$(manual_restore)" deploy_fails 'kv6 is unreachable.*split brain'
	on kv4 'test ! -e /etc/quorumkv'
	bare_hosts kv6
	on other 'systemctl stop quorumkv-backup; find /var/lib/quorumkv-backup -mindepth 2 -type f -exec sha256sum {} + >source; systemctl start quorumkv-backup'
	with "$(manual_restore)" deploy
	stop_writer
	is_complete
	[ "$(revision)" -gt $((before + 1000000000)) ] || complain "the revision was not raised"
	on other 'sha256sum --quiet --check source; ! compgen -G "/var/cache/quorumkv-restore*"'
	observed changes_nothing
}

# typing TEXT COMMAND prints a command that types the text when the playbook asks, in a terminal.
typing() {
	printf 'rm -f typed; { until grep -qs "type the cluster" typed; do sleep 0.2; done; sleep 2; printf "%%s\\r" %q; } | script -qefc %q typed' "$1" "$2"
}

# A running cluster returns to the time before a mistake.
scenario_rewind() {
	cluster 3
	local command id
	add_other
	deploy
	admin 'quorumctl put greeting right; quorumctl snapshot save ~/backup.db; head -c 5000 ~/backup.db >~/corrupt.db' >/dev/null 2>&1
	await_backup
	command=$(manual_restore "$(date --utc +%FT%TZ)")
	await_backup
	admin 'quorumctl put greeting mistake' >/dev/null
	await_backup

	with "$restore_playbook" refused 'corrupt.db cannot be restored' -e quorumkv_restore_from=corrupt.db -e quorumkv_confirm=production
	with "$restore_playbook" refused 'no preview' -e quorumkv_restore_from=backup.db --check
	with "$command" refused 'was not confirmed'
	with "$(typing staging "$command")" refused 'was not confirmed'
	with "$command" refused 'unknown key' -e quorumkv_confirm=production -e '{quorumkv_settings: {quota-backend-byte: 1}}'
	greeting_is mistake
	with "$(typing production "$command")" deploy
	greeting_is right
	is_complete
	on kv2 'quorumctl check files /var/lib/quorumkv/data.old.*' >/dev/null
	with "$command" refused 'was not confirmed'

	# The first run ends before the members have served, and the second after that. The third must keep their writes.
	command="$restore_playbook -e quorumkv_restore_from=backup.db -e quorumkv_confirm=production"
	with "$command" deploy_killed $((1 + RANDOM % 3)) 'Stop and disable|Write the configuration|Replace the data'
	with "$command" deploy_killed 1 'Record the cluster ID'
	id=$(status .cluster)
	observed with "$command" deploy
	status_is "$id" .cluster
	is_complete
	greeting_is right

	# A restore whose backup host has failed is not finished either.
	with "$command" deploy_fails 'not current' -e '{quorumkv_timeout: 15, quorumkv_backup_environment: {BACKUP_TO: /usr/backup}}'
	admin 'mv ~/backup.db ~/first.db; quorumctl snapshot save ~/backup.db' >/dev/null 2>&1
	with "${command% -e *}" refused 'was not confirmed' # another snapshot under the same name is a new restore
	user 'mv first.db backup.db'
	with "$command" undisturbed deploy
	said 'An earlier run has restored'
	eventually user '! compgen -G ".ansible/tmp/*/restore"'
}

# An encrypted backup in a bucket, for members with a mount point as their data directory, a separate WAL, and an observer.
scenario_bucket() {
	begin 4
	local name s3='AWS_ENDPOINT_URL=http://10.0.0.10:9000 AWS_ACCESS_KEY_ID=access AWS_SECRET_ACCESS_KEY=secret AWS_REGION=test'
	cp "$(go run -C test ./internal/programs s3server)" "$home/s3server"
	user 'mkdir -p buckets/backups; rm -f key.txt; age-keygen -o key.txt 2>/dev/null'
	on workstation 'systemd-run --quiet --collect --unit s3 sh -c "sleep infinity | ~deployer/s3server 10.0.0.10:9000 ~deployer/buckets test access secret"'
	settings 'data-dir: /srv/my data' 'wal-dir: /mnt/wal'
	for name in kv1 kv2; do on $name 'mkdir "/srv/my data"; mount -t tmpfs -o size=1500m data "/srv/my data"'; done
	sed -i /kv4:/d "$home/inventory.yml"
	deploy
	sed -i 's/^  vars:/    kv4: {quorumkv_host_settings: {observer: true}}\n&/' "$home/inventory.yml"
	add_other
	echo "all: {vars: {quorumkv_backup_environment: {BACKUP_TO: 's3://backups/production', QUORUMCTL_RECIPIENT: $(user 'age-keygen -y key.txt'),
		$(sed 's/=/: /g; s/ AWS/, AWS/g' <<<"$s3")}}}" | tr -d '\n\t' >>"$home/inventory.yml"
	admin 'quorumctl put greeting stored' >/dev/null
	deploy

	with "$s3 $restore_playbook" deploy -e quorumkv_restore_from=s3://backups/production -e quorumkv_restore_options=--identity=key.txt \
		-e quorumkv_confirm=production
	greeting_is stored
	status_is kv4 '.members[] | select(.votes | not).name'
	eventually hashes_agree
	on kv1 'cd "/srv/my data"; test -e data.old.*/identity; test -d data.old.*/wal/; test "$(dirname "$(readlink wal)")" = /mnt/wal'
	on kv3 'test -e "/srv/my data".old.*/identity'
	observed changes_nothing
	on workstation 'systemctl stop s3; rm -r ~deployer/{buckets,s3server}'
}

scenario_etcd() {
	begin 3
	local steps=migrate-from-etcd.md#migrate-with-ansible etcdctl='etcdctl --endpoints other:2379' before restore since writer
	bare_hosts other
	cp "$(go run -C test ./internal/programs etcd)" "$work/other/root/usr/bin/etcd"
	cp "$(go run -C test ./internal/programs etcdctl)" "$work/workstation/root/usr/bin/etcdctl"
	on other 'systemd-run --quiet --unit etcd --property Type=notify etcd --data-dir /root/etcd --listen-client-urls http://0.0.0.0:2379 \
		--advertise-client-urls http://other:2379'
	user "$etcdctl put leased yes --lease \$($etcdctl lease grant 3600 | cut -d ' ' -f 2); touch writing" >/dev/null
	restore=$(page $steps cluster.restore | sed s/ETCD:/other:/)
	since=$(page $steps 'snapshot since' | sed s/ETCD:/other:/)

	# One client was not stopped. Step 3 reveals its writes, and the repeated step 2 copies them.
	user "while [ -e writing ]; do $etcdctl put key/\$((++n)) \$RANDOM >/dev/null; echo key/\$n; sleep 0.3; done" >"$work/acknowledged" &
	writer=$!
	await_writes
	with "$restore" deploy
	user 'rm writing'
	wait $writer
	fails_with key/ admin "$since"
	with "$restore" deploy -e quorumkv_confirm=production
	admin "$since" >/dev/null
	expect "$(LC_ALL=C sort "$work/acknowledged")" "$(admin 'quorumctl get --prefix key/ --keys-only' | grep .)"
	echo "  $(wc -l <"$work/acknowledged") writes to etcd, none lost"
	before=$(user "$etcdctl get --prefix '' -w json" | jq .kvs)
	expect "$before" "$(admin "quorumctl get --prefix '' -w json" | jq .kvs)"
	is_complete
	observed changes_nothing
	destroy other
	reusable=yes
}

# kv3 is lost, and kv2 has stopped, so the cluster is recovered from kv1.
scenario_recover() {
	cluster 3
	reusable=
	local steps=disaster-recovery.md#recover-from-a-surviving-member name token
	admin 'ETCDCTL_ENDPOINTS=https://kv1:2379 quorumctl put greeting recovered' >/dev/null
	bare_hosts kv3
	for name in kv1 kv2; do on $name 'systemctl --quiet disable --now quorumkv'; done
	token=$(on kv1 "$(page $steps --plan)" | grep -oP -m 1 -- '--accept-loss \K\w+')
	on kv1 "$(page $steps --accept-loss | sed "s/TOKEN/$token/")
		$(page $steps chown)" >/dev/null
	user "$(page ../deploy/ansible/README.md#finish-a-recovery 'ansible -i')" </dev/null >/dev/null
	deploy_fails 'pass -e quorumkv_adopt='
	deploy -e "$(grep -oE 'quorumkv_adopt=\w+' "$log")"
	is_complete
	greeting_is recovered
	observed changes_nothing
}
