# The scenarios of ansible.sh in which the cluster's state moves on, and leaves a copy of the workstation's files behind.

state=.quorumkv/production
rotation=tls.md#rotate-the-ca-manually

# add_other puts a new host in the groups for the backup and Prometheus.
add_other() {
	bare_hosts other
	printf '%s: {hosts: {other: }}\n' quorumkv_backup quorumkv_prometheus >>"$home/inventory.yml"
	reusable=
}

# installed prints the certificates, keys, CRLs and package versions of all hosts.
installed() {
	local name
	for name in "${members[@]}" other; do
		on "$name" 'find /etc/quorumkv /etc/prometheus -type f | sort | xargs sha256sum; dpkg-query --show quorumkv'
	done
}

# refused_early PATTERN [OPTION...] also checks that no file has changed, on a host or in the workstation's directory tls.
refused_early() {
	local before
	before=$(installed; sha256sum "$home/$state"/tls/*.*)
	refused "$@"
	said 'Nothing was changed'
	expect "$before" "$(installed; sha256sum "$home/$state"/tls/*.*)"
}

# follow_advice runs the commands that the last refusal has printed.
follow_advice() {
	user "$(sed -En 's/^  (\(umask .*|ansible --inventory.*|\S+ cert revoke .*)$/\1/p' "$log")" </dev/null >/dev/null
}

# as_client NAME MEMBER asks a member for its status, with a certificate in the workstation's home directory.
as_client() {
	admin "ETCDCTL_ENDPOINTS=https://$2:2379 ETCDCTL_CERT=~/client-$1.crt ETCDCTL_KEY=~/client-$1.key quorumctl endpoint status"
}

# is_locked_out NAME checks that each member rejects the client, and serves the administrator.
is_locked_out() {
	local name
	for name in "${members[@]}"; do
		eventually fails_with certificate as_client "$1" "$name"
		admin "ETCDCTL_ENDPOINTS=https://$name:2379 quorumctl endpoint status" >/dev/null
	done
}

scenario_copies() {
	cluster 3
	local before
	admin 'for name in billing shop; do quorumctl cert client $name; cp tls/client-$name.* ~; done' >/dev/null
	as_client billing kv1 >/dev/null
	user "rm -rf older; cp -a $state older"
	add_other
	admin 'quorumctl cert revoke tls/client-billing.crt; quorumctl cert member kv2 kv2 proxy.example.org' >/dev/null
	deploy
	is_locked_out billing

	user "rm -r $state; mv older $state"
	admin 'quorumctl cert revoke tls/client-shop.crt' >/dev/null
	refused_early "kv3 has a newer /etc/quorumkv/ca.crl.*lacks [0-9a-f]+" --check --diff
	refused_early "kv1 has a newer /etc/quorumkv/ca.crl.*lacks [0-9a-f]+"
	said "kv2 has a newer /etc/quorumkv/member.crt.*proxy.example.org.*The workstation's is valid"
	said "other has a newer /etc/quorumkv/client-backup.crt.*The workstation's is missing"
	said 'other has a newer /etc/prometheus/quorumkv-production/client-prometheus.crt'
	before=$(installed | grep -v ca.crl)
	follow_advice
	expect "" "$(find "$home/$state/tls" -name '*.key' -perm /077)"
	deploy
	expect "$before" "$(installed | grep -v ca.crl)"
	is_locked_out billing
	is_locked_out shop
	# A certificate that was fetched is revoked together with its renewal.
	expect 2 "$(admin 'cp -a tls tls-trial; quorumctl cert client --dir tls-trial backup >/dev/null
		quorumctl cert revoke --dir tls-trial tls-trial/client-backup.crt -w json' | jq .revoked)"

	user "mv $state/tls/ca.crl ."
	refused_early "kv1 has a newer /etc/quorumkv/ca.crl.*The workstation's is missing"
	user "mv ca.crl $state/tls/; mkdir -p older-dist; cp dist/*-linux-*.tar.gz older-dist/"
	repack "older-dist/quorumkv_0.3.1_$(dpkg --print-architecture).deb" 'sed -i "s/^Version:.*/Version: 0.3.1/" DEBIAN/control'
	refused_early 'kv1 has QuorumKV [0-9].* is a downgrade to 0.3.1' -e quorumkv_dist=older-dist --check
	refused_early 'other has QuorumKV [0-9].* is a downgrade to 0.3.1' -e quorumkv_dist=older-dist
	said 'Roll back a package'

	# A backup host that is down does not hold up a revocation.
	admin 'quorumctl cert client audit; cp tls/client-audit.* ~; quorumctl cert revoke tls/client-audit.crt' >/dev/null
	destroy other
	deploy_fails 'other.*UNREACHABLE'
	is_locked_out audit
}

# rotate TEXT runs the commands of the manual's CA rotation that contain the text, after those in rotation_shell.
rotate() {
	local output
	output=$(user "timeout 300 bash -ec $(printf %q "$rotation_shell"$'\n'"$(page $rotation "$1")")" </dev/null 2>&1) || { echo "$output"; return 1; }
}

trust_both_cas() {
	rotate 'cert init'
	eventually rotate 'check both.crt'
	rotation_shell+=$'\n'$(page $rotation PWD/both.crt)
}

replace_member_certificates() {
	rotate 'cert member'
	eventually rotate 'check tls-new'
}

distrust_old_ca() {
	rotate 'mv tls'
	rotate 'systemctl restart'
}

# on_backup_host COMMANDS gives the backup new files with the manual's functions, and restarts it.
on_backup_host() {
	user "$rotation_shell
		$1; on other 'systemctl restart quorumkv-backup'" </dev/null >/dev/null
}

scenario_rotation() {
	cluster 3
	local rotation_shell before
	rotation_shell=$(page $guide admin.sh | grep admin.sh; page $rotation members=)
	add_other
	deploy
	admin 'quorumctl put greeting rotated; cp tls/client-root.* ~' >/dev/null
	user "rm -rf older; cp -a $state older"

	trust_both_cas
	on_backup_host 'push other both.crt ca.crt'
	replace_member_certificates

	# kv3 returns to its old certificate, and rejects a new one that lacks its name. The old CA must stay trusted.
	user "$rotation_shell
		push kv3 tls/kv3.key member.key; push kv3 tls/kv3.crt member.crt"
	eventually fails_with kv3:2379 rotate 'check tls-new'
	user "$rotation_shell
		quorumctl cert member --dir tls-new kv3 10.0.0.3; push kv3 tls-new/kv3.key member.key; push kv3 tls-new/kv3.crt member.crt" >/dev/null
	eventually user "$rotation_shell
		check both.crt | grep 'not valid for'" >/dev/null
	before=$(installed)
	fails_with kv3:2379 rotate 'mv tls'
	expect "$before" "$(installed)"
	user "$rotation_shell
		push kv3 tls/kv3.crt member.crt"
	replace_member_certificates

	on_backup_host 'quorumctl cert client --dir tls-new backup; for f in client-backup.{key,crt}; do push other tls-new/$f $f; done'
	distrust_old_ca
	is_complete
	expect rotated "$(admin 'quorumctl get greeting --print-value-only')"
	is_locked_out root

	before=$(on kv1 'cat /etc/quorumkv/{ca,member}.crt')
	undisturbed deploy
	expect "$before" "$(on kv1 'cat /etc/quorumkv/{ca,member}.crt')"
	cmp "$home/$state/tls/ca.crt" "$work/other/root/etc/quorumkv/ca.crt"
	cmp "$home/$state/tls/ca.crt" "$work/other/root/etc/prometheus/quorumkv-production/ca.crt"

	user "rm -r $state; mv older $state"
	refused_early 'kv1 trusts another CA.*The host has QuorumKV CA \w+, and the workstation has QuorumKV CA \w+.*After a rotation'
}

# paused_rotation begins the playbook's rotation, which must wait for the applications.
paused_rotation() {
	local steps=tls.md#rotate-the-ca
	with "$(page $steps rotate_ca)" deploy_killed $((20 + RANDOM % 20)) ^TASK
	with "$(page $steps rotate_ca)" deploy_fails 'still need the old CA: audit, shop\.'
	admin 'quorumctl cert revoke ~/client-audit.crt' >/dev/null
	deploy
	is_locked_out audit
	with "$(page $steps quorumkv_moved)" deploy_fails 'still need the old CA: shop\.'
	admin "$(page $steps 'cert client')" >/dev/null
	with "$(page $steps rotate_ca)" deploy_fails 'still need the old CA: shop\.'
	give_application shop tls-both tls-next
	user "rm -rf older; cp -a $state older"
}

finish_rotation() {
	local command
	command=$(page tls.md#rotate-the-ca quorumkv_moved)
	with "$command" deploy_killed 2 'Install the certificates, which'
	with "$command" deploy
	said 'The CA is rotated'
	with "$command" deploy_fails 'No rotation is in progress'
}

# The playbook rotate_ca, with a backup, Prometheus and an application behind the proxy.
scenario_rotate() {
	cluster 3
	local old
	add_other
	add_proxy
	admin 'quorumctl cert member kv2 kv2 proxy.example.org; quorumctl cert client audit; mv tls/client-audit.* ~; cp tls/client-root.* ~' >/dev/null
	deploy
	add_application shop
	old=$(cat "$home/$state/tls/ca.crt")
	written_through_proxy shop observed undisturbed paused_rotation
	# The drill's own certificate is of the new CA, and its files must stay in place.
	user "cp -a $state/tls-next new; cp $state/tls-both/ca.crt new/"
	observer='ETCDCTL_CACERT=~/new/ca.crt ETCDCTL_CERT=~/new/client-root.crt ETCDCTL_KEY=~/new/client-root.key' \
		written_through_proxy shop observed undisturbed finish_rotation

	is_locked_out root
	expect "" "$(grep -rlF "$(sed -n 3p <<<"$old")" "$work"/{kv?,other}/root/etc/{quorumkv,prometheus})"
	expect "" "$(on other 'journalctl --unit quorumkv-backup --output cat | grep -iE "warning|error"')"
	on kv2 'quorumctl cert show /etc/quorumkv/member.crt | grep -q proxy.example.org'
	give_application shop tls tls
	application shop 'put shop/rotated yes' >/dev/null
	changes_nothing
	user "rm -r new $state; mv older $state"
	refused_early 'kv1 trusts another CA'
}

# The collection of the previous release sets up its example inventory, and the current collection takes over with the same files.
scenario_successor() {
	local collection=earlier/ansible_collections/quorumkv/cluster
	begin 3
	bare_hosts other app1
	mkdir -p "$work/release" "$home/${collection%/*}"
	git archive "$previous_release" deploy/{ansible,haproxy,prometheus} | tar -x -C "$work/release"
	cp -rL "$work/release/deploy/ansible" "$home/$collection"
	cp "$home/$collection/inventory.example.yml" "$home/inventory.yml"
	sed -i 's/name: Take the lock$/& in the previous release/' "$home/$collection/playbooks/shared/lock.yml" # shows which collection runs
	with "ANSIBLE_COLLECTIONS_PATH=earlier $deploy_command" deploy
	said 'Take the lock in the previous release'
	observed undisturbed deploy
	never_said 'Take the lock in the previous release'
	said 'Send a request through the proxy'
	is_complete
	changes_nothing
	rm -r "$work/release" "$home/earlier"
}
