#!/usr/bin/env bash
# Takes one cluster through the production checklist of docs/production.md, with the commands of the linked pages: mTLS, RBAC, backups,
# Prometheus, the replacement of a machine, a point-in-time restore, and encrypted backups in a bucket. Needs jq, age, and Prometheus
# installed as a systemd service.
set -euo pipefail
cd "$(dirname "$0")/../../.."

. test/deploy/machines/boot.sh
for program in jq age-keygen prometheus promtool; do
	command -v $program >/dev/null || cannot_run "there is no $program"
done
. test/deploy/machines/cluster.sh

# admin COMMANDS runs them in the admin shell.
admin() {
	workstation "$(page authentication.md#set-up-the-administrator-certificate "export PATH")
		$1"
}

# as USER ARGUMENTS runs quorumctl with the user's certificate.
as() {
	admin "ETCDCTL_CERT=tls/client-$1.crt ETCDCTL_KEY=tls/client-$1.key quorumctl ${*:2}"
}

# enforces_rbac N checks the permissions of the user billing through kvN.
enforces_rbac() {
	local member="--endpoints https://10.0.0.$1:2379"
	expect hello "$(as billing "$member" get billing/greeting --print-value-only)"
	fails_with "permission denied" as billing "$member" put shop/greeting hello
}

# metric_is WANT QUERY asks Prometheus.
metric_is() {
	expect "$1" "$(on other "promtool query instant --format json http://127.0.0.1:9090 '$2'" | jq -r '.[].value[1]')"
}

# monitored COUNT TIME waits until Prometheus sees three members with one leader, COUNT of which were started after TIME.
monitored() {
	eventually metric_is "$1" "count(process_start_time_seconds{cluster=\"production\"} > $2)"
	eventually metric_is 3 'sum(etcd_server_has_leader)'
	eventually metric_is 1 'sum(etcd_server_is_leader)'
}

# backup_satisfies FILTER applies a jq filter to the status of the continuous backup, whatever its exit code.
backup_satisfies() {
	expect true "$(on other 'quorumctl backup status /var/lib/quorumkv-backup -w json' | jq "$1")"
}

# backed_up waits until the continuous backup has the cluster's current revision.
backed_up() {
	local revision
	revision=$(admin 'quorumctl get any -w json' | jq .header.revision)
	eventually backup_satisfies "any(.chains[]; .last_revision == $revision)"
}

# backed_up_after TIME waits until the continuous backup is complete beyond a Unix time.
backed_up_after() {
	eventually backup_satisfies ".clusters[0].complete_until | sub(\"[.][0-9]*\"; \"\") | fromdate > $1"
}

member_id() {
	admin 'quorumctl member list' | awk -F ', ' -v name="$1" '$3 == name { print $1 }'
}

# has_three_voters uses endpoint status, because member list shows an added member as a voter before its promotion.
has_three_voters() {
	expect '[false,false,false]' "$(admin 'quorumctl endpoint status --cluster -w json' | jq -c 'map(.Status.isLearner // false)')"
}

echo "production: three members with mTLS"
bootstrap
boot other 10.0.0.9
fails_with "certificate required" workstation 'curl --silent --show-error --cacert tls/ca.crt https://10.0.0.1:2379/health'

echo "production: RBAC"
workstation "$(page authentication.md#set-up-the-administrator-certificate "cert client root")"
admin "$(page authentication.md#set-up-the-administrator-certificate "endpoint health")"
for step in "user add root" "for app in" "auth enable" billing/greeting; do
	admin "$(page authentication.md#enable-authentication "$step")"
done
enforces_rbac 1
on kv1 "$(page $setup "endpoint health")" # a member's certificate allows health checks, but no access to keys
fails_with "permission denied" on kv1 "$variables; quorumctl get billing/greeting"

echo "production: backups"
admin "$(page backup-restore.md#prepare-the-backup-host "cert client backup")"
admin "$(page backup-restore.md#prepare-the-backup-host "user add backup")"
on other "$(page backup-restore.md#prepare-the-backup-host useradd)"
on other "$(page backup-restore.md#snapshots quorumkv-snapshot.timer)"
on other "$(page backup-restore.md#continuous-backup "enable --now quorumkv-backup")"
backup_status=$(page backup-restore.md#continuous-backup "backup status")
eventually on other "$backup_status"

echo "production: monitoring"
on other 'systemctl unmask prometheus'
for step in "cert client prometheus" "scp deploy/prometheus" "systemctl restart prometheus"; do
	workstation "$(page monitoring.md#prometheus "$step")"
done
monitored 3 0
rules_are_healthy() {
	expect "$(grep -c -- '- alert:' deploy/prometheus/quorumkv.rules.yml)" "$(on other 'curl --silent http://127.0.0.1:9090/api/v1/rules' |
		jq '[.data.groups[].rules[] | select(.type == "alerting" and .health == "ok")] | length')"
}
eventually rules_are_healthy

echo "production: a new machine replaces kv3"
old_id=$(member_id kv3)
destroy kv3
as billing put billing/invoice unpaid
eventually metric_is 1 'count(ALERTS{alertname="QuorumKVMemberDown", instance="10.0.0.3:2379"})'
replaced_at=$(date +%s)
boot kv3 10.0.0.3
admin "$(page membership.md#replace-a-member "scp bin/quorumkv")"
install_member 3
admin "$(page membership.md#replace-a-member "member remove kv3")"
on kv3 "$(page membership.md#replace-a-member QUORUMKV_REPLACE)"
eventually has_three_voters
admin "$(page membership.md#replace-a-member "endpoint status")"
new_id=$(member_id kv3)
test "${new_id:?}" != "${old_id:?}"
on kv3 'systemctl is-enabled quorumkv; systemctl restart quorumkv' # with the ordinary configuration, as after a reboot
expect unpaid "$(as billing --endpoints https://10.0.0.3:2379 get billing/invoice --consistency s --print-value-only)"
enforces_rbac 3
monitored 1 "$replaced_at"

echo "production: point-in-time restore"
# Neither this key nor this user is in the snapshot with which the backup began.
as billing put billing/invoice paid
admin "$(page authentication.md#certificate-users "user add alice")"
backed_up
# The backup polls the users, and a restore leaves out a change that it has not yet seen at the restore point.
backed_up_after $(($(date +%s) + 1))
restore_point=$(($(date +%s) + 1))
backed_up_after $restore_point
# The mistakes that the restore must undo.
admin 'quorumctl del billing/ --prefix; quorumctl user delete alice; quorumctl put billing/mistake yes'
last_revision=$(admin 'quorumctl get any -w json' | jq .header.revision)
backed_up
on other "$(page backup-restore.md#point-in-time-restore "backup status")"
on other "$(page backup-restore.md#point-in-time-restore --time |
	sed "s/--time \"[^\"]*\"/--time \"$(date -u -d @$restore_point '+%F %T')\"/")"
restored_at=$(date +%s)
start_restored
admin "$(page backup-restore.md#start-the-restored-cluster "endpoint health")"
has_three_voters
for n in 1 2 3; do
	expect $'billing/greeting\nhello\nbilling/invoice\npaid' "$(as alice --endpoints https://10.0.0.$n:2379 get billing/ --prefix)"
	enforces_rbac $n
done
test "$(admin 'quorumctl get any -w json' | jq .header.revision)" -gt "$last_revision"

echo "production: backups and monitoring follow the restored cluster"
monitored 3 "$restored_at"
as billing put billing/receipt sent
backed_up
on other 'systemctl start quorumkv-snapshot'
cleanup=$(eventually on other "$backup_status | grep -o 'mkdir -p .*'") # printed for the replaced cluster
on other "$cleanup
	$backup_status
	quorumctl snapshot restore /var/lib/quorumkv-backup --data-dir again
	! systemctl --quiet is-failed 'quorumkv-*'"
eventually metric_is 0 'count(ALERTS{severity="critical"} or ALERTS{alertname="QuorumKVMemberDown"}) or vector(0)'

echo "production: encrypted backups in a bucket"
go build -C test/internal/s3server -o "$work/s3server" .
on other 'install -m 755 /dev/stdin /usr/local/bin/s3server' <"$work/s3server"
rm "$work/s3server"
on other "mkdir -p /srv/s3/backups
	systemd-run --quiet sh -c 'sleep infinity | s3server 127.0.0.1:9000 /srv/s3 eu-central-1 ACCESS_KEY SECRET_KEY'
	echo AWS_ENDPOINT_URL=http://127.0.0.1:9000 >>/etc/quorumkv/backup.env
	$(page backup-s3.md#back-up-and-verify-a-restore age-keygen)"
eventually on other 'curl --silent --output /dev/null http://127.0.0.1:9000'
on other "$(page backup-s3.md#run-the-backups-with-systemd BACKUP_TO | sed 's/BUCKET/backups/; s/age1\.\.\./$(cat recipients.txt)/')"
on other "$(page backup-s3.md#run-the-backups-with-systemd systemctl)
	systemctl start quorumkv-snapshot"
with_key='export $(grep ^AWS /etc/quorumkv/backup.env) QUORUMCTL_IDENTITY=key.txt;'
eventually on other "$with_key quorumctl backup status s3://backups/production/continuous"
on other "$with_key quorumctl snapshot status s3://backups/production/snapshots/\$(ls /srv/s3/backups/production/snapshots | head -n 1)"
expect "" "$(on other 'grep -rl billing /srv/s3 /var/cache/quorumkv-* || true')"
echo "production: the checklist works as it is written"
