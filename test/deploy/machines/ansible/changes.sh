# The scenarios of ansible.sh in which hosts, addresses or other runs change things behind the playbook's back.

# add_proxy puts a new host in the group for HAProxy.
add_proxy() {
	bare_hosts app1
	echo 'quorumkv_haproxy: {hosts: {app1: }}' >>"$home/inventory.yml"
	reusable=
}

# add_application NAME creates a user for the prefix NAME/, and gives the host app1 its files.
add_application() {
	admin "quorumctl role add $1; quorumctl role grant-permission $1 readwrite $1/ --prefix
		quorumctl user add $1 --no-password; quorumctl user grant-role $1 $1; quorumctl cert client $1
		scp -q \"\$(command -v quorumctl)\" app1:" >/dev/null
	give_application "$1" tls tls
}

# give_application NAME CA_DIRECTORY DIRECTORY replaces the application's three files in one step.
give_application() {
	admin "to=\$(ssh app1 mktemp -d -p .); scp -q $2/ca.crt $3/client-$1.{crt,key} app1:\$to; ssh app1 ln -sfnT \$to $1"
}

# application NAME ARGUMENTS runs quorumctl on app1, through the proxy.
application() {
	on app1 "cd -P ~deployer/$1; ../quorumctl --endpoints 127.0.0.1:23790 --cacert ca.crt --cert client-$1.crt --key client-$1.key $2"
}

# start_writer NAME makes the application write numbered keys through the proxy, until stop_writer.
start_writer() {
	writer_name=$1 writer_prefix=$1/$((++runs))/
	: >"$work/acknowledged" >"$work/failed" >"$work/writing"
	(
		n=0
		while [ -e "$work/writing" ]; do
			key=$writer_prefix$((++n))
			if application "$1" "put $key value" >/dev/null 2>>"$work/failed"; then echo "$key" >>"$work/acknowledged"; else echo "$key" >>"$work/failed"; fi
			sleep 0.3 # limits the rate
		done
	) &
	writer=$!
	await_writes
}

await_writes() {
	eventually awk -v before="$(wc -l <"$work/acknowledged")" 'END { exit NR < before + 5 }' "$work/acknowledged"
}

# stop_writer checks that every key in the file acknowledged is stored.
stop_writer() {
	await_writes
	rm "$work/writing"
	wait $writer
	application "$writer_name" "get $writer_prefix --prefix --keys-only" >"$work/stored"
	expect "" "$(grep -vxFf "$work/stored" "$work/acknowledged")"
	echo "  $(wc -l <"$work/acknowledged") writes through the proxy, none lost"
}

# written_through_proxy NAME COMMAND... runs the command while the application writes. No write may fail.
written_through_proxy() {
	start_writer "$1"
	"${@:2}"
	stop_writer
	expect "" "$(cat "$work/failed")"
}

# start_dns makes app1 find kv2 and kv3 in DNS, under a search domain. kv1 stays in its /etc/hosts.
start_dns() {
	printf '10.0.0.%s kv%s.cluster.test\n' 2 2 3 3 >"$work/workstation/root/etc/dns-hosts"
	on workstation 'systemd-run --quiet --collect --unit dns dnsmasq --keep-in-foreground --no-resolv --no-hosts --local=/#/ \
		--addn-hosts=/etc/dns-hosts --listen-address=10.0.0.10 --bind-interfaces'
	on app1 'sed -i "/ kv[23]$/d" /etc/hosts; rm -f /etc/resolv.conf; printf "nameserver 10.0.0.10\nsearch cluster.test\n" >/etc/resolv.conf'
	eventually on app1 'getent hosts kv2' >/dev/null
}

# change_address N gives kvN the address 10.0.0.2N under its name.
change_address() {
	local name
	on "kv$1" "ip address delete 10.0.0.$1/24 dev eth0; ip address add 10.0.0.2$1/24 dev eth0"
	for name in "${!leader[@]}"; do on "$name" "sed -i 's/^10.0.0.$1 /10.0.0.2$1 /' /etc/hosts"; done
	on workstation "sed -i 's/^10.0.0.$1 /10.0.0.2$1 /' /etc/dns-hosts; systemctl kill --signal HUP dns; rm -rf ~deployer/.ansible/cp"
	eventually admin "quorumctl status --can-stop kv$(($1 % 3 + 1))" >/dev/null
}

# serves_without MEMBER checks the proxy while that member is stopped.
serves_without() {
	eventually admin "quorumctl status --can-stop $1" >/dev/null
	on "$1" 'systemctl stop quorumkv'
	eventually application shop 'put shop/probe value' >/dev/null
	written_through_proxy shop await_writes
	on "$1" 'systemctl start quorumkv'
}

change_addresses() {
	change_address 2
	change_address 3
	serves_without kv1 # the proxy follows DNS without a run
	change_address 1
	deploy
	on app1 'ip route add blackhole 10.0.0.22; ip route add blackhole 10.0.0.23'
	eventually application shop 'put shop/probe value' >/dev/null
	on app1 'ip route flush type blackhole'
}

scenario_addresses() {
	cluster 3
	add_proxy
	start_dns
	local port
	for port in 2381 2379; do
		on app1 "nft 'table ip test { chain output { type filter hook output priority 0; tcp dport $port reject with tcp reset; }; }'"
		deploy_fails 'The proxy serves no request' -e quorumkv_timeout=5
		on app1 'nft delete table ip test'
	done
	deploy -vvv
	never_said 'PRIVATE KEY'
	add_application shop
	observed change_addresses
	changes_nothing

	# The proxy keeps its addresses while DNS is down, and starts although a name is gone.
	on workstation 'systemctl kill --signal STOP dns'
	serves_without kv1
	on workstation 'systemctl kill --signal CONT dns; sed -i /kv3/d /etc/dns-hosts; systemctl kill --signal HUP dns'
	eventually fails_with '' on app1 'getent hosts kv3'
	on app1 'systemctl restart quorumkv-haproxy'
	eventually application shop 'put shop/probe value' >/dev/null
	on workstation 'systemctl stop dns; sed -i -E "s/^10.0.0.2([123]) /10.0.0.\1 /" /etc/hosts'
}

# reinstall HOST replaces the host with a new one that has the old /var/lib/quorumkv, owned by another user ID.
reinstall() {
	on "$1" 'systemctl stop quorumkv'
	cp -a "$work/$1/root/var/lib/quorumkv" "$home/disk"
	bare_hosts "$1"
	mv "$home/disk" "$work/$1/root/var/lib/quorumkv"
	on "$1" 'chown -R 4711:4711 /var/lib/quorumkv'
	deploy
}

scenario_reinstall() {
	cluster 3
	local ids='[.members[].id] | sort' before
	before=$(status "$ids")
	observed reinstall kv3
	status_is "$before" "$ids"
	is_complete
	changes_nothing
}

revoke_without_kv1() {
	local before
	before=$(fingerprint kv2 kv3)
	on kv1 'ip link set eth0 down'
	user 'rm -rf .ansible/cp'
	admin "$(page tls.md#revoke-a-certificate 'cert revoke')" >/dev/null
	settings 'max-learners: 8'
	add_proxy
	deploy_fails 'kv1 is unreachable. The other hosts have'
	said 'Postponed steps: kv2: update, kv3: update'
	said 'WARNING: .*client-expiring.crt is valid only until'
	said 'WARNING: .*/issued/.* Its name is moved'
	never_said 'WARNING: .*(client-|name is )(alice|root)'
	expect "$before" "$(fingerprint kv2 kv3)"
	on app1 'systemctl --quiet is-active quorumkv-haproxy'
	eventually fails_with certificate as_client alice kv2
	eventually fails_with certificate as_client alice kv3
	next_log
	! user "$(page $guide cluster.reboot)" </dev/null >"$log" 2>&1 || complain "the reboot did not wait for kv1"
	said 'kv1 is unreachable'
	on kv1 'ip link set eth0 up'
	deploy
}

scenario_down() {
	cluster 3
	admin 'for name in alice expiring moved; do
			quorumctl cert client $name
			openssl x509 -x509toreq -in tls/client-$name.crt -key tls/client-$name.key -copy_extensions copy -out ~/request
			openssl req -in ~/request -CA tls/ca.crt -CAkey tls/ca.key -config /dev/null -copy_extensions copy -days 3 -out tls/client-$name.crt
		done
		# The only trace of a certificate that was moved to its application is the record of the CA.
		for file in tls/issued/*; do if openssl x509 -in $file -noout -subject | grep -q moved; then mv tls/client-moved.crt $file; fi; done
		rm tls/client-moved.key
		cp tls/client-alice.* ~' >/dev/null
	as_client alice kv2 >/dev/null
	observed revoke_without_kv1
	is_locked_out alice
	is_complete
}

# start_paused_run starts a run that waits after the playbook, until a line is written to the file resume.
start_paused_run() {
	cat >"$home/paused.yml" <<-'EOF'
		- import_playbook: quorumkv.cluster.deploy
		- {name: Paused, hosts: localhost, gather_facts: false, tasks: [{command: cat /home/deployer/resume}]}
	EOF
	next_log
	user 'rm -f resume; mkfifo resume; ansible-playbook -i inventory.yml paused.yml' </dev/null >"$log" 2>&1 &
	paused=$!
	eventually grep -q 'PLAY .Paused' "$log"
}

scenario_lock() {
	cluster 3
	local paused
	start_paused_run
	refused 'Another run is in progress: deployer on workstation' -e '{quorumkv_settings: {max-learners: 7}}'
	deploy --check
	user 'echo >resume'
	wait $paused

	start_paused_run
	crash_workstation
	wait $paused || true
	on kv1 'read -r _ expires _ </run/quorumkv-playbook.lock; test $expires -gt $(cut -d . -f 1 /proc/uptime)'
	deploy
}

scenario_uninstall() {
	cluster 3
	local name
	add_other
	add_proxy
	deploy
	user "$(page install.md#uninstall dpkg)
		$(page install.md#uninstall quorumkv-haproxy)" </dev/null >/dev/null
	for name in "${members[@]}" other app1; do
		expect "" "$(on "$name" 'find /etc /usr/bin /usr/lib/systemd /var/cache -name "*quorum[kc]*" ! -path "/etc/prometheus/*" ! -path /var/cache/quorumkv-backup
			systemctl list-units --no-legend --state running "quorumkv*"')"
	done
	on kv1 'test -e /var/lib/quorumkv/data/identity'
	deploy # the data is intact
	is_complete
}
