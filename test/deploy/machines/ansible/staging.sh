# Deploys the example inventory for test/faults/endurance, and keeps the hosts powered until that test ends. The test starts this script in a
# network namespace of its own, which becomes that of app1. They share these files in DIRECTORY:
#
#   volumes/HOST   from the test: the volume for a member's data or for the backup
#   HOST.off       from the test: the host stays off once it has stopped
#   HOST.pid       the host's first process, while the host runs
#   machines       a link to the hosts' files
#   ready          the deployment is complete

shared=$1 mode=$2 commit=${3:-} scenario=staging
common_options=("${nspawn_options[@]}")
declare -A mount_point=([other]=/var/lib/quorumkv-backup)
for name in kv{1..3}; do mount_point[$name]=/var/lib/quorumkv; done
address[app2]=10.0.0.11

select_options() {
	nspawn_options=("${common_options[@]}")
	[ -z "${mount_point[$1]:-}" ] || nspawn_options+=(--bind "$shared/volumes/$1:${mount_point[$1]}")
}

publish_pid() {
	echo "${leader[$1]}" >"$shared/pid"
	mv "$shared/pid" "$shared/$1.pid"
}

add_host() {
	select_options "$1"
	bare_hosts "$1"
	# A host counts as booted while its member still waits for a quorum, and its journal outlasts a reboot.
	on "$1" 'echo DefaultDependencies=no >>/etc/systemd/system/machine.target; mkdir -p /var/log/journal; journalctl --flush'
	publish_pid "$1"
}

keep_powered() {
	! kill -0 "${container[$1]}" 2>/dev/null || return 0
	unset "leader[$1]"
	[ ! -e "$shared/$1.pid" ] || rm "$shared/$1.pid"
	[ ! -e "$shared/$1.off" ] || return 0
	select_options "$1"
	power_on "$1" "${nspawn_options[@]}"
	publish_pid "$1"
}

trap 'kill -KILL "${leader[@]}" || true; exit 0' TERM # the test has saved the journals
ln -s "$work" "$shared/machines"
ip netns attach "$net-app1" $$
publish_pid workstation
for name in kv{1..3} other app1; do add_host "$name"; done

cp deploy/ansible/inventory.example.yml "$home/inventory.yml"
if [ "$mode" = patroni ]; then
	add_host app2
	sed -i "/app1:/ a\\    app2: {ansible_host: ${address[app2]}}" "$home/inventory.yml"
	echo '    quorumkv_auth: false' >>"$home/inventory.yml"
fi
if [ -n "$commit" ]; then
	pack_release "$commit"
	echo '    quorumkv_package: old.deb' >>"$home/inventory.yml"
fi
deploy
start_prometheus
admin 'quorumctl cert client app'
[ "$mode" = patroni ] || admin 'quorumctl auth status -w json | jq --exit-status .enabled
	quorumctl role add app
	for prefix in stored queue leased lock; do quorumctl role grant-permission app readwrite $prefix/ --prefix; done
	quorumctl user add app --no-password
	quorumctl user grant-role app app'
touch "$shared/ready"

while kill -0 $PPID 2>/dev/null; do
	for name in kv{1..3}; do keep_powered "$name"; done
	sleep 0.2
done
