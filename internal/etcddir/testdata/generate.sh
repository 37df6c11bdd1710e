#!/bin/bash
# Writes a fixture with a real etcd: generate.sh OUTPUT.tar.gz ETCD ETCDCTL RESTORE-PROGRAM
#
#   etcd-3.4.tar.gz: etcd and etcdctl 3.4.23 of Debian 12, which also restores
#   etcd-3.7.tar.gz: etcd and etcdutl 3.7.4
#
# The archive contains
#
#   killed/       the directory "member" of a killed etcd, with the database of an earlier moment, so that every kind of request is replayed
#   restored/     the directory "member" of one of three members that were restored from a snapshot of it
#   hashkv.json, members.json, leases.json    what etcd responded before it was killed
set -euo pipefail
output=$(realpath "$1") etcd=$2 etcdctl=$3 restore=$4
client=http://127.0.0.1:21379 peer=http://127.0.0.1:21380
work=$(mktemp -d) pid=
trap '[ -z "$pid" ] || kill -9 $pid; rm -rf "$work"' EXIT
cd "$work"
mkdir fixture

ctl() { ETCDCTL_API=3 "$etcdctl" --endpoints=$client --command-timeout=30s "$@"; }
root() { ctl --user=root:secret "$@"; }
app() { ctl --user=app:secret "$@"; }
rejected() { if "$@"; then echo "not rejected: $*" >&2 && exit 1; fi; }
start() {
	: >log
	"$etcd" --name=one --data-dir=data --listen-client-urls=$client --advertise-client-urls=$client --listen-peer-urls=$peer \
		--initial-advertise-peer-urls=$peer --initial-cluster=one=$peer --strict-reconfig-check=false --bcrypt-cost=4 "$@" 2>log &
	pid=$!
	until grep -q 'ready to serve client requests' log; do kill -0 $pid && sleep 0.1; done
}
stop() { kill "$1" $pid && { wait $pid || true; } && pid=; }
grant() { "$1" lease grant "$2" | cut -d' ' -f2; }

start --snapshot-count=10
for i in $(seq 12); do ctl put /app/key$i value$i; done
old=$(grant ctl 3600)
ctl put /app/old-lease x --lease="$old"
ctl user add root:secret
ctl user grant-role root root
ctl user add app:secret
ctl role add app
ctl role grant-permission app --prefix readwrite /app/
ctl user grant-role app app
ctl auth enable
root put /root first
stop -TERM

start
rejected root member add twin --peer-urls=$peer
learner=$(root member add learner --learner --peer-urls=http://127.0.0.1:21381 | awk '/^Member/ {print $2}')
root member remove "$learner"
root put /root second
stop -TERM
cp data/member/snap/db earlier.db

start
app put /app/key1 changed
app del /app/key2
app del /app/absent
rejected app put /app/missing-lease x --lease=1234
rejected app put /app/absent --ignore-value
app put /app/key3 --ignore-value
printf 'value("/app/key4") = "value4"\n\nput /app/then 1\ndel /app/key4\n\nput /app/else 1\n\n' | app txn
printf 'value("/app/key5") = "other"\n\nput /app/then 2\n\nput /app/else 2\n\n' | app txn
printf '\nput /app/half 1\nput /app/other-half 1 --lease=1234\n\n\n' | rejected app txn
printf '\nput /app/future 1\nget /app/key1 --rev=1000\n\n\n' | rejected app txn
kept=$(grant app 3600)
app put /app/new-lease x --lease="$kept"
app lease revoke "$old"
app lease revoke "$(grant app 3600)"
rejected app lease revoke 1234
app put /app/expires x --lease="$(grant app 1)"
until [ -z "$(app get /app/expires)" ]; do sleep 0.5; done
root compact 10 --physical
rejected root compact 5
rejected root compact 1000
root user list
root alarm list
root del /app/key1 --prefix
root put /root last
root endpoint hashkv -w json >fixture/hashkv.json
root member list -w json >fixture/members.json
root lease list -w json >fixture/leases.json
root snapshot save snapshot.db
stop -KILL
mv data/member fixture/killed
cp earlier.db fixture/killed/snap/db

ETCDCTL_API=3 "$restore" snapshot restore snapshot.db --data-dir=restored --name=b --initial-advertise-peer-urls=http://b:2380 \
	--initial-cluster=a=http://a:2380,b=http://b:2380,c=http://c:2380
mv restored/member fixture/restored

rm -f fixture/*/wal/*.tmp
truncate --size=32K fixture/*/wal/*.wal # the rest of the 64 MB is preallocated space
tar -C fixture --owner=0 --group=0 --sort=name -c . | gzip -9 >"$output"
