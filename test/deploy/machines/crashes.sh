# Part of machines.sh: systemd restarts a member after every kind of crash. It uses the machine of unit.sh.

# awaits_restart waits until systemd has restarted the member since the file "restarts" was written, and the member has its data.
awaits_restart="timeout 60 sh -c 'until [ \$(systemctl show --value --property NRestarts quorumkv) -gt \$(cat restarts) ] &&
	systemctl is-active --quiet quorumkv; do sleep 0.2; done'
	$has_data"
counts_restarts='systemctl show --value --property NRestarts quorumkv >restarts'

on single "systemctl start quorumkv"
# After SIGABRT, the Go runtime exits as it does after a panic.
for signal in ABRT HUP KILL; do
	echo "machines: a member is back after SIG$signal"
	on single "$counts_restarts; systemctl kill --signal $signal quorumkv; $awaits_restart"
done
on single 'test -z "$(find /var/lib/quorumkv /var/lib/systemd/coredump -name "core*" -type f)"'

# The systemd of a container cannot set memory limits with cgroup v1, so the limit is set from outside.
memory=/sys/fs/cgroup/memory$(sed -n 's/^[0-9]*:memory://p' /proc/self/cgroup)
if [ -f "$memory/memory.limit_in_bytes" ]; then
	echo "machines: a member is back after an out-of-memory kill"
	cgroups+=("$memory") # for the cleanup
	mkdir "$memory/$net"
	echo 1M >"$memory/$net/memory.limit_in_bytes"
	echo 0 >"$memory/$net/memory.swappiness"
	on single "$counts_restarts"
	cat "$(find "${cgroups[0]}/$net/single" -path '*/quorumkv.service/cgroup.procs')" >"$memory/$net/cgroup.procs"
	was_oom_killed() { grep -q '^oom_kill [1-9]' "$memory/$net/memory.oom_control"; }
	# A failed put does not show that the member is dead, because a put also times out while the kernel reclaims memory.
	for _ in $(seq 50); do
		was_oom_killed && break
		on single 'head -c 1000000 /dev/urandom | quorumctl --command-timeout 2s put large >/dev/null 2>&1 || true'
	done
	on single "$awaits_restart"
	was_oom_killed
	unset 'cgroups[-1]'
	rmdir "$memory/$net"
else
	echo "machines: the out-of-memory kill is skipped: it needs cgroup v1"
fi
on single "systemctl stop quorumkv"
