# The scenarios of ansible.sh.

# first_run [OPTION...] must give a healthy cluster. Its time limit applies only with --time-limits.
first_run() {
	local start=$SECONDS cpu
	cpu=$(cpu_seconds)
	deploy "$@"
	echo "  ${#members[@]} hosts took $((SECONDS - start)) s, with $(($(cpu_seconds) - cpu)) s of CPU"
	[ -z "$time_limits" ] || [ $((SECONDS - start)) -le 180 ] || complain "the first run took over three minutes"
	said "All ${#members[@]} members are reachable"
	is_complete
}

scenario_bootstrap() {
	begin 3
	deploy --check --diff
	user 'test ! -e .quorumkv/production'
	on kv1 'test ! -e /etc/quorumkv'
	first_run --diff
	never_said 'PRIVATE KEY|Could not match'
	eventually user "$(page $guide admin.sh)"
	fails_with "certificate required" admin 'curl --silent --show-error --cacert tls/ca.crt https://kv1:2379/health'
	expect "" "$(grep -rlF "$(sed -sn 3p "$home"/.quorumkv/production/tls/{ca,client-root}.key)" "$work"/kv?/own)"
	changes_nothing
	changes_nothing --check --diff
	reusable=yes
}

# An inventory of nothing but host names.
scenario_five() {
	begin 5
	sed -i '/vars:/,$d' "$home/inventory.yml"
	first_run
}

scenario_setting() {
	cluster 3
	settings 'quota-backend-bytes: 1000000000' 'enable-drills: true' 'drills-token: not-for-any-log\0123456789'
	undisturbed deploy --check --diff
	said '^\+quota-backend-bytes: 1000000000'
	never_said not-for-any-log
	admin "quorumctl move-leader $(status '.members[] | select(.name == "kv1").id')" >/dev/null
	observed deploy --diff -vvv
	never_said 'not-for-any-log|PRIVATE KEY'
	expect "" "$(on kv1 'journalctl | grep not-for-any-log')"
	quota_is 1000000000
	expect $'kv2\nkv3\nkv1' "$(start_order)"
}

scenario_refusals() {
	cluster 3
	cp "$home/inventory.yml" "$work/inventory.yml"
	refused 'without --limit' --limit kv1
	settings 'max-learners: 8' # would restart the other members
	sed -i 's/kv3:/kv3: {quorumkv_host_settings: {quota-backend-byte: 1}}/' "$home/inventory.yml"
	refused 'unknown key.*quota-backend-bytes'
	settings
	refused 'Remove force-new-cluster' -e '{quorumkv_settings: {force-new-cluster: true, replace: true}}'
	said 'Remove replace'
	refused "kv1 has name 'kv1'" -e '{quorumkv_name: "new-{{ inventory_hostname }}", quorumkv_settings: {data-dir: /srv/data}}'
	said 'kv1 has data-dir'
	repack broken.deb 'cp /bin/false usr/bin/quorumkv'
	refused 'dry-run exited with 1' -e quorumkv_package=broken.deb

	user 'mv .quorumkv/production lost'
	refused 'There is no CA.*Restore that directory'
	user 'test ! -e .quorumkv/production; mv lost .quorumkv/production'

	inventory kv1 kv2 kv3 kv4
	refused 'kv4 is unreachable'
	expect "" "$(grep kv4 "$home/$state/admin.sh")"
	bare_hosts kv4 kv5 kv6
	on kv4 'mkdir -p /var/lib/etcd/default/member/{snap,wal}'
	refused "kv4 has etcd's data"
	on kv4 'rm -r /var/lib/etcd'

	inventory kv4 kv5 kv6
	deploy -e quorumkv_cluster=staging
	local before name
	before=$(fingerprint kv4)
	inventory kv1 kv2 kv3 kv4
	refused 'kv4 trusts another CA.*take it out of the inventory'
	cp "$work"/kv1/root/etc/quorumkv/ca.cr? "$work/kv4/root/etc/quorumkv/"
	refused 'kv4 has the data of cluster.*take it out of the inventory'
	expect "$before" "$(fingerprint kv4)"

	for name in kv4 kv5 kv6; do destroy $name; done
	inventory kv1 kv2 kv3
	cp "$work/inventory.yml" "$home/"
	is_complete
}

scenario_halt() {
	cluster 3
	local name before
	admin "quorumctl move-leader $(status '.members[] | select(.name == "kv1").id')" >/dev/null
	# The dry run can write there, but the unit's sandbox cannot.
	for name in "${members[@]}"; do on "$name" 'install -d -o quorumkv /srv/logs'; done
	settings 'audit-log: /srv/logs/audit.log'
	before=$(fingerprint kv1 kv3)
	deploy_fails 'kv2 did not return'
	said 'read-only file system'
	deploy_fails 'kv2 did not return'
	expect "$before" "$(fingerprint kv1 kv3)"
	eventually admin 'quorumctl put still serving' >/dev/null

	admin "ETCDCTL_ENDPOINTS=https://kv1:2379 quorumctl move-leader $(status '.members[] | select(.name == "kv3").id')" >/dev/null
	settings 'audit-log: /var/log/quorumkv/audit.log'
	deploy
	expect $'kv2\nkv1\nkv3' "$(start_order)"

	# All members keep up with the leader kv3, but the other two could not elect one of themselves.
	admin "quorumctl move-leader $(status '.members[] | select(.name == "kv3").id')" >/dev/null
	on kv1 'ip route add blackhole 10.0.0.2'
	eventually fails_with 'cannot be stopped' admin 'quorumctl status --can-stop kv3'
	sed -i 's/kv3:/kv3: {quorumkv_host_settings: {max-learners: 9}}/' "$home/inventory.yml"
	before=$(status '.members[] | select(.name == "kv3").started')
	deploy_fails 'kv3 cannot be stopped' -e quorumkv_timeout=10
	status_is "$before" '.members[] | select(.name == "kv3").started'
	on kv1 'ip route delete blackhole 10.0.0.2'
	deploy # finds the configuration written, and the restart pending
	eventually status_is true ".members[] | select(.name == \"kv3\").started > $before"
	is_complete
}

scenario_quota() {
	cluster 3
	settings 'quota-backend-bytes: 5000000'
	deploy
	fails_with 'database space exceeded' admin 'for n in {1..20}; do head -c 400000 /dev/zero | quorumctl put large/$n; done'
	eventually fails_with NOSPACE admin 'quorumctl endpoint health'
	settings
	deploy
	admin 'head -c 400000 /dev/zero | quorumctl put large/more' >/dev/null
}

# serves_certificate_for DAYS checks that kv1's certificate is valid that long.
serves_certificate_for() {
	admin "openssl s_client -connect kv1:2379 </dev/null 2>/dev/null | openssl x509 -noout -checkend $(($1 * 86400))"
}

scenario_certificates() {
	cluster 3
	admin 'cd tls; sha256sum ca.* *.key kv2.crt >~/unchanged
		for name in kv1 client-root; do
			openssl x509 -x509toreq -in $name.crt -key $name.key -copy_extensions copy -out ~/request
			openssl req -in ~/request -CA ca.crt -CAkey ca.key -config /dev/null -copy_extensions copy -days 20 -out $name.crt
		done
		ssh kv1 sudo tee /etc/quorumkv/member.crt <kv1.crt >/dev/null'
	eventually fails_with 'will expire' serves_certificate_for 30
	observed undisturbed deploy
	eventually serves_certificate_for 300 >/dev/null
	admin 'cd tls; sha256sum --quiet --check ~/unchanged; openssl x509 -in client-root.crt -noout -checkend 25000000' >/dev/null
}

targets_up() {
	expect "$1" "$(on other "promtool query instant --format json http://127.0.0.1:9090 'sum(up{cluster=\"production\"})'" | jq -r '.[].value[1]')"
}

# The example inventory.
scenario_groups() {
	begin 3
	bare_hosts other app1
	cp "$home/.ansible/collections/ansible_collections/quorumkv/cluster/inventory.example.yml" "$home/inventory.yml"
	deploy --check --diff
	on other 'mkdir /etc/quorumkv; echo BACKUP_TO=/mine >/etc/quorumkv/backup.env'
	deploy_fails 'backup.env was written by hand'
	on other 'grep -q mine /etc/quorumkv/backup.env; rm -r /etc/quorumkv'
	deploy --check --diff
	deploy --diff
	never_said 'PRIVATE KEY'
	status_is 'a b c' '[.members[].zone] | sort | join(" ")'
	cmp /etc/haproxy/haproxy.cfg "$work/app1/root/etc/haproxy/haproxy.cfg"
	cmp /etc/prometheus/prometheus.yml "$work/other/root/etc/prometheus/prometheus.yml"
	tail -n +2 "$work/app1/root/etc/haproxy/quorumkv.cfg" | cmp - deploy/haproxy/haproxy.cfg

	admin 'scp -q "$(command -v quorumctl)" tls/ca.crt tls/client-root.* app1:'
	eventually user 'ssh app1 ./quorumctl --endpoints 127.0.0.1:23790 --cacert ca.crt --cert client-root.crt --key client-root.key put a b'
	on other "$(page backup-restore.md#continuous-backup 'backup status')" >/dev/null
	start_prometheus
	eventually targets_up 4
	changes_nothing
	deploy_fails 'complete only until' -e '{quorumkv_timeout: 5, quorumkv_backup_environment: {QUORUMCTL_ENDPOINTS: "https://10.0.0.1:2378"}}'
	deploy_fails 'line break' -e '{quorumkv_backup_environment: {BACKUP_TO: "two\nlines"}}'
	deploy -e "{quorumkv_backup_environment: {BACKUP_TO: /var/lib/quorumkv-backup/encrypted, QUORUMCTL_RECIPIENT: $(age-keygen 2>/dev/null | age-keygen -y)}}"
	deploy_fails 'The backup is not current' -e '{quorumkv_timeout: 10, quorumkv_backup_environment: {BACKUP_TO: /usr/backup}}'
}

scenario_drills() {
	cluster 3
	local example drill
	allow_root "${members[@]}"
	for example in systemd:stop systemd:kill nftables:nft systemd:reboot; do
		next_log
		admin "$(page "drills.md#${example%:*}" "${example#*:}")" >"$log" 2>&1 &
		drill=$!
		allow_reboots_while kill -0 $drill
		wait $drill || complain "the drill failed"
		grep ^PASSED "$log"
	done
}

# The playbook drill, with a sudo password, and with a workstation that dies during each kind of fault.
scenario_faults() {
	cluster 3
	reusable=
	local name commands running
	for name in "${members[@]}"; do on "$name" 'echo deployer:sesame | chpasswd; sed -i s/NOPASSWD:// /etc/sudoers.d/deployer'; done
	user 'rm -rf drill-*; echo sesame >password'
	commands=$(page production.md#run-a-drill-with-ansible cluster.drill | sed 's/$/ --become-password-file password/')
	with "$commands" deploy
	expect 'passed passed' "$(user 'ls drill-{failover,split-brain}-*/report.html >/dev/null; jq -r .verdict drill-*/report.json | xargs')"
	with "$(tail -n 1 <<<"$commands")" deploy_fails ABORTED -e quorumkv_drill_options=--max-write-gap=200ms
	never_said 'does not expire'
	has_no_table

	for name in failover split-brain; do
		eventually status_is true 'all(.members[]; .keepsUp)'
		next_log
		user "$(grep "=$name" <<<"$commands")" </dev/null >"$log" 2>&1 &
		running=$!
		until has_fault; do kill -0 $running; sleep 0.2; done
		crash_workstation
		wait $running || true
		[ $name = failover ] || has_fault # a killed member may be back before the workstation
		eventually fails_with '' has_fault
		is_complete
	done
	with "$(tail -n 1 <<<"$commands")" deploy -e quorumkv_drill_options=--rounds=1
	has_no_table
}

has_no_table() {
	local name
	for name in "${members[@]}"; do expect "" "$(on "$name" 'nft list tables')"; done
}

# has_fault reports whether a member is down or cut off.
has_fault() {
	local name
	for name in "${members[@]}"; do
		on "$name" '! systemctl --quiet is-active quorumkv || nft list ruleset | grep -q expires' && return
	done
	return 1
}

scenario_reboot() {
	cluster 3
	local playbook name
	admin "quorumctl move-leader $(status '.members[] | select(.name == "kv1").id')" >/dev/null
	for name in "${members[@]}"; do on "$name" 'touch /run/not-rebooted'; done
	next_log
	user "$(page $guide cluster.reboot)" </dev/null >"$log" 2>&1 &
	playbook=$!
	allow_reboots_while kill -0 $playbook
	wait $playbook || complain "the playbook failed"
	for name in "${members[@]}"; do on "$name" 'test ! -e /run/not-rebooted'; done
	expect $'kv2\nkv3\nkv1' "$(start_order)"
	is_complete
}

scenario_grow() {
	cluster 3
	local before
	before=$(fingerprint kv1 kv2 kv3 | grep InvocationID)
	bare_hosts kv4 kv5
	cp "$home/inventory.yml" "$home/three.yml"
	sed -i 's/^  vars:/    kv4:\n    kv5:\n&/' "$home/inventory.yml"
	members+=(kv4 kv5)
	undisturbed deploy --check --diff
	said 'kv5: join'
	observed deploy
	expect "$before" "$(fingerprint kv1 kv2 kv3 | grep InvocationID)"
	deploy_command=${deploy_command/inventory.yml/three.yml} deploy
	said 'kv5 is not in the inventory, and stays'
	is_complete
}

# kv2 loses its disk, and kv3 its whole host.
lose_and_replace() {
	on kv2 'systemctl stop quorumkv; rm -r /var/lib/quorumkv/data; systemctl start --no-block quorumkv'
	bare_hosts kv3
	echo '    quorumkv_replace: kv2,kv3' >>"$home/inventory.yml" # has no effect there
	deploy_fails 'pass -e quorumkv_replace=kv2'
	deploy -e quorumkv_replace=kv2,kv3
}

scenario_replace() {
	cluster 5
	observed lose_and_replace
	is_complete
	changes_nothing -e quorumkv_replace=kv2,kv3

	local before steps=membership.md#replace-a-member
	before=$(status '.members[] | select(.name == "kv3").id')
	on kv3 "$(page $steps 'systemctl stop')"
	with "$(page $steps cluster.deploy)" deploy
	status_is false "any(.members[]; .id == \"$before\")"
	is_complete
}

# adopt confirms the ID of a cluster without authentication.
adopt() {
	deploy_fails 'pass -e quorumkv_adopt='
	local option
	option=$(grep -oE 'quorumkv_adopt=\w+' "$log")
	deploy -e "$option" --check --diff
	deploy -e "$option"
	said 'Authentication stays disabled'
	expect null "$(admin 'quorumctl auth status -w json' | jq .enabled)"
}

# All disks are unmounted, return, and are finally lost.
scenario_restore() {
	cluster 3
	reusable=
	local name
	admin 'quorumctl put greeting restored; quorumctl snapshot save backup.db' >/dev/null 2>&1
	for name in "${members[@]}"; do on "$name" 'systemctl stop quorumkv; mv /var/lib/quorumkv/data /srv/'; done
	deploy_fails 'no host has its data.*restore a backup'
	for name in "${members[@]}"; do on "$name" 'test ! -e /var/lib/quorumkv/data; mv /srv/data /var/lib/quorumkv/'; done
	deploy
	is_complete

	admin 'quorumctl snapshot restore backup.db --without-auth --data-dir restored \
		--initial-cluster kv1=https://kv1:2380,kv2=https://kv2:2380,kv3=https://kv3:2380' >/dev/null
	for name in "${members[@]}"; do
		on "$name" 'systemctl stop quorumkv; rm -r /var/lib/quorumkv/data'
		cp -r "$home/.quorumkv/production/restored/$name" "$work/$name/root/var/lib/quorumkv/data"
		on "$name" 'chown -R quorumkv: /var/lib/quorumkv'
	done
	adopt
	expect restored "$(admin 'quorumctl get greeting --print-value-only')"
}

# Adopts the cluster of the manual steps, and then recovers from the loss of its CA, both as in the collection's README.
scenario_adopt() {
	local n
	begin 3
	allow_root "${members[@]}"
	install -D deploy/quorumkv.service "$home/deploy/quorumkv.service"
	user "mkdir -p bin .quorumkv/production; tar -xzf dist/quorumkv-*-linux-$(dpkg --print-architecture).tar.gz --strip-components 1 -C bin
		$(page $setup 'cert init' | grep -vx 'make build')
		mv tls .quorumkv/production" >/dev/null
	for n in 1 2 3; do
		install_member $n
		on kv$n 'systemctl daemon-reload; systemctl --quiet enable --now --no-block quorumkv'
	done
	eventually on kv1 "$(page $setup 'endpoint health')" >/dev/null

	sed -i -E 's/kv(.):/& {ansible_host: 10.0.0.\1}/; s/auto-compaction-retention.*/quota-backend-bytes: 2147483648/' "$home/inventory.yml"
	deploy_fails 'kv1 has /usr/local/bin/quorumkv'
	for n in 1 2 3; do
		cp dist/quorumkv_*_"$(dpkg --print-architecture)".deb "$work/kv$n/root/root/"
		on kv$n 'dpkg --force-confold --install *.deb 2>&1
			rm /usr/local/bin/quorum{kv,ctl} /etc/systemd/system/quorumkv.service
			systemctl reenable quorumkv 2>&1' >/dev/null
	done
	adopt
	expect 'initial-cluster initial-cluster-token join' "$(on kv2 '/usr/bin/python3 - /etc/quorumkv/config.yaml{,.*~}' <<-'EOF'
		import sys, yaml
		playbook, manual = (yaml.safe_load(open(name)) for name in sys.argv[1:])
		print(*sorted(key for key in {**playbook, **manual} if playbook.get(key) != manual.get(key)))
	EOF
	)"

	user 'cd .quorumkv/production; rm -r ./*; mkdir tls; scp "root@kv1:/etc/quorumkv/ca.cr?" tls'
	# The functions of step 1, as the manual adapts them to addresses and root logins.
	local rotation_shell="cd .quorumkv/production; PATH=~/bin:\$PATH; export ETCDCTL_ENDPOINTS=https://10.0.0.1:2379,https://10.0.0.2:2379
		$(page $rotation members=)
		on() { $(grep -o 'ssh "root@[^`]*' docs/tls.md); }"
	trust_both_cas
	replace_member_certificates
	distrust_old_ca
	adopt
}

scenario_upgrade() {
	pack_release "$previous_release"
	local is_old=".version == \"$packed_version\""
	begin 3
	# A first run that leaves the members running, but unreachable, must be repairable too.
	deploy_fails 'this workstation reach port 2379' -e quorumkv_package=old.deb \
		-e '{quorumkv_timeout: 5, quorumkv_settings: {listen-client-urls: "https://127.0.0.1:2379"}}'
	deploy -e quorumkv_package=old.deb
	undisturbed deploy --check --diff
	said 'kv1: update'
	status_is true "all(.members[]; $is_old)"
	observed deploy
	status_is false "any(.members[]; $is_old)"
	is_complete

	echo '    quorumkv_package: old.deb' >>"$home/inventory.yml"
	observed deploy
	said 'kv1 has QuorumKV .*old.deb is a downgrade to 0.0.1'
	status_is true "all(.members[]; $is_old)"
	eventually hashes_agree
	on kv1 'systemctl kill --signal=QUIT quorumkv' # exits with the status of a panic
	eventually on kv1 'systemctl show --property NRestarts quorumkv | grep -qx NRestarts=1'
	is_complete
}

# Kills the first run, a rolling restart and a replacement at random tasks.
scenario_interrupt() {
	begin 3
	deploy_killed $((1 + RANDOM % 25)) ^TASK
	deploy_killed 1 'Start the member\]'
	deploy_killed $((25 + RANDOM % 18)) ^TASK
	deploy
	is_complete

	settings 'quota-backend-bytes: 1000000000'
	deploy_killed $((1 + RANDOM % 12)) 'Write the configuration|Wait until|Start or restart'
	deploy
	quota_is 1000000000

	bare_hosts kv3
	deploy_killed $((1 + RANDOM % 5)) 'Stop the service|Remove the members|Add the member|Write the configuration|Start or restart' -e quorumkv_replace=kv3
	deploy -e quorumkv_replace=kv3
	is_complete
	changes_nothing
}

# The rpm package, other directories, a sudo password, and later authentication and an observer.
scenario_custom() {
	begin 3
	bare_hosts kv4
	on kv1 'echo deployer:sesame | chpasswd; sed -i s/NOPASSWD:// /etc/sudoers.d/deployer'
	local options=(-e "quorumkv_package=$(ls dist/quorumkv-*."$(uname -m)".rpm)" -e ansible_become_password=sesame)
	deploy_fails 'kv1 could not be inspected.*--ask-become-pass'
	settings 'data-dir: /srv/my data' 'wal-dir: /mnt/wal'
	deploy "${options[@]}" -e quorumkv_auth=false
	expect null "$(admin 'quorumctl auth status -w json' | jq .enabled)"
	on kv1 'test -e "/srv/my data/identity"; test -d /mnt/wal/quorumkv-*; rpm --erase --justdb --noscripts quorumkv' # so that it counts as new
	sed -i 's/^  vars:/    kv4: {quorumkv_host_settings: {observer: true}}\n&/' "$home/inventory.yml"
	deploy "${options[@]}"
	expect true "$(admin 'quorumctl auth status -w json' | jq .enabled)"
	status_is kv4 '.members[] | select(.votes | not).name'
	expect kv1 "$(start_order | tail -n 1)"
	changes_nothing "${options[@]}"
}
