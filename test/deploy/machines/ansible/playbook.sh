# Runs the playbooks as docs/production.md prints them, and examines the cluster.

guide=production.md#set-up-a-cluster-with-ansible
deploy_command=$(page $guide cluster.deploy)
members=() # the hosts in the inventory
reusable=  # set if the cluster has the manual's inventory, so that the next scenario can use it
logs=${LOGS:-$work} runs=0
mkdir -p "$logs"

admin() {
	user "$(page $guide admin.sh | grep admin.sh); $1"
}

# inventory HOST... writes the manual's inventory with these hosts.
inventory() {
	members=("$@")
	page $guide quorumkv_settings | sed "/kv[23]:/d; s/^ *kv1:/$(printf '    %s:\\n' "$@")/" >"$home/inventory.yml"
}

# settings LINE... replaces the settings that the inventory has in addition to the manual's.
settings() {
	inventory "${members[@]}"
	printf '      %s\n' "$@" >>"$home/inventory.yml"
}

# begin COUNT discards the cluster, and starts bare hosts.
begin() {
	local name
	for name in "${!leader[@]}"; do [ "$name" = workstation ] || destroy "$name"; done
	user 'rm -rf .quorumkv/production host_vars'
	reusable=
	inventory $(seq -f kv%g "$1")
	bare_hosts "${members[@]}"
}

# cluster COUNT provides a cluster of that size.
cluster() {
	[ "$reusable ${#members[@]}" != "yes $1" ] || return 0
	begin "$1"
	deploy
	reusable=yes
}

next_log() {
	log=$logs/$scenario-$((++runs)).log
	: >"$log"
}

# complain MESSAGE fails with the end of the last playbook's output.
complain() {
	tail -n 60 "$log" >&2
	echo "ansible: $scenario: $1" >&2
	return 1
}

said() {
	grep -qE -- "$1" "$log" || complain "the output lacks: $1"
}

never_said() {
	! grep -E -- "$1" "$log" || complain "the output has: $1"
}

# deploy [OPTION...]
deploy() {
	next_log
	user "$deploy_command ${*@Q}" </dev/null >"$log" 2>&1 || complain "the playbook failed"
}

# deploy_fails PATTERN [OPTION...]
deploy_fails() {
	local pattern=$1
	shift
	next_log
	! user "$deploy_command ${*@Q}" </dev/null >"$log" 2>&1 || complain "the playbook succeeded"
	said "$pattern"
}

# deploy_killed COUNT PATTERN [OPTION...] kills the playbook within a second after that many matching lines. It may finish before that.
deploy_killed() {
	local count=$1 pattern=$2 delay=0.$((RANDOM % 10))
	shift 2
	next_log
	user "setsid $deploy_command ${*@Q} & echo \$! >playbook.pid; wait" </dev/null >"$log" 2>&1 &
	while kill -0 $! 2>/dev/null && [ "$(grep -cE "$pattern" "$log")" -lt "$count" ]; do sleep 0.1; done
	sleep $delay
	user 'kill -KILL -- -$(cat playbook.pid) 2>/dev/null || true'
	wait $!
	never_said '^(fatal|ERROR)'
	echo "  killed at $(grep ^TASK "$log" | tail -n 1 | tr -d '*')"
}

# with COMMAND FUNCTION [ARGUMENT...] calls deploy or one of its variants with another command.
with() {
	deploy_command=$1 "${@:2}"
}

# changes_nothing [OPTION...]
changes_nothing() {
	undisturbed deploy "$@"
	never_said 'changed=[1-9]'
}

# fingerprint HOST... prints what a restart, a package or a configuration would change.
fingerprint() {
	local name
	for name; do
		on "$name" 'systemctl show --property InvocationID quorumkv; stat -c "%i %z" /usr/bin/quorumkv /etc/quorumkv/config.yaml'
	done
}

# undisturbed COMMAND... checks that the command leaves the first three members alone, and that they serve.
undisturbed() {
	local before
	before=$(fingerprint "${members[@]:0:3}")
	"$@"
	expect "$before" "$(fingerprint "${members[@]:0:3}")"
	eventually on "${members[0]}" 'cd /etc/quorumkv; quorumctl --endpoints 127.0.0.1:2379 --cacert ca.crt --cert member.crt --key member.key endpoint health' >/dev/null
}

# refused PATTERN [OPTION...]
refused() {
	undisturbed deploy_fails "$@"
}

# status FILTER applies a jq filter to quorumctl status.
status() {
	admin 'quorumctl status -w json' | jq -r "$1"
}

status_is() {
	expect "$1" "$(status "$2")"
}

# is_complete checks what every successful run must leave behind.
is_complete() {
	local name
	eventually status_is "${members[*]}" '[.members[] | if .votes and .keepsUp then .name else "unhealthy" end] | sort | join(" ")'
	status_is "$(jq -r .id "$home/.quorumkv/production/cluster.json")" '"0000000000000000" + .cluster | .[-16:]'
	expect true "$(admin 'quorumctl auth status -w json' | jq .enabled)"
	for name in "${members[@]}"; do
		on "$name" 'grep -q ^join: /etc/quorumkv/config.yaml; systemctl --quiet is-enabled quorumkv'
	done
}

# quota_is BYTES asks each member's process.
quota_is() {
	local name
	for name in "${members[@]}"; do
		expect "$1" "$(admin "ETCDCTL_ENDPOINTS=https://$name:2379 quorumctl status -w json" | jq .store.quota)"
	done
}

hashes_agree() {
	admin 'quorumctl endpoint hashkv --cluster -w json' |
		jq --exit-status "[.[].HashKV.hash | numbers] | length == ${#members[@]} and min == max" >/dev/null
}

start_order() {
	status '.members | sort_by(.started)[].name'
}

# observed COMMAND... runs the command under drill observe, which gets the environment variables in $observer.
observed() {
	local report=$logs/$scenario-drill.log drill
	user 'rm -f enter; mkfifo enter'
	admin "${observer:-} quorumctl drill observe --duration 1h --rate 50 <>~/enter" >"$report" 2>&1 &
	drill=$!
	eventually grep -q observing "$report"
	"$@"
	kill -0 $drill
	user 'echo >enter'
	wait $drill || { cat "$report"; return 1; }
	grep -E '^PASSED|writes lost' "$report" | sed 's/^/  /'
}

# repack FILE COMMANDS builds a package on the workstation, after the commands have changed the files of the current one.
repack() {
	dpkg-deb --raw-extract dist/quorumkv_*_"$(dpkg --print-architecture)".deb "$home/unpacked"
	(cd "$home/unpacked" && eval "$2" && find usr -type f -exec md5sum {} + >DEBIAN/md5sums)
	dpkg-deb -Znone --build "$home/unpacked" "$home/$1" >/dev/null
	rm -r "$home/unpacked"
}

# pack_release COMMIT builds old.deb, with the programs and units of that commit, and a package version below the current one. It sets
# packed_version to the version that those programs report.
pack_release() {
	local server
	server=$(go run -C test ./internal/programs "$1")
	packed_version=$("$server" --version | sed -n 's/^quorumkv Version: //p')
	git show "$1:deploy/quorumkv.service" | sed 's|/usr/local/bin/||' >"$work/quorumkv.service"
	git show "$1:deploy/quorumkv-backup.service" | sed 's|/usr/local/bin/|/usr/bin/|' >"$work/quorumkv-backup.service"
	repack old.deb 'cp "$server" "${server%/*}/quorumctl" usr/bin/; cp "$work"/quorumkv*.service usr/lib/systemd/system/
		sed -i "s/^Version:.*/Version: 0.0.1/" DEBIAN/control'
}

# start_prometheus starts the distribution's Prometheus on the host other, with the files that the playbook has written.
start_prometheus() {
	on other "cd /etc/prometheus
		echo 'global: {scrape_interval: 5s, evaluation_interval: 5s}' >prometheus.yml
		{ echo '$(grep ^rule_files deploy/ansible/README.md)'; cat quorumkv-production/scrape.yml; } >>prometheus.yml
		systemctl --quiet unmask prometheus; systemctl start prometheus"
}
