# The cluster of docs/production.md, for machines.sh and production.sh. The members kv1 to kv3 and the backup and monitoring host, "other",
# have the addresses of the manual. The workstation is a directory on this machine, with an address in their network.

. test/deploy/machines/assert.sh
. test/deploy/machines/member.sh

mkdir "$work/workstation"
cp -r bin deploy "$work/workstation"
ip -netns "$net" address add 10.0.0.10/24 dev bridge

# machine root@ADDRESS prints the name of the machine.
machine() {
	case $1 in
	root@10.0.0.9) echo other ;;
	*) echo "kv${1#root@10.0.0.}" ;;
	esac
}

# ssh root@ADDRESS COMMAND stands in for the real ssh.
ssh() {
	on "$(machine "$1")" "${*:2}"
}

# scp [-r] FILE... root@ADDRESS:PATH stands in for the real scp.
scp() {
	[ "$1" != -r ] || shift
	local to=${*: -1}
	local path=${to#*:}
	cp -r "${@:1:$#-1}" "$work/$(machine "${to%%:*}")/root/${path:-root}"
}

# workstation COMMANDS runs them on the workstation.
workstation() {
	nsenter --net="/run/netns/$net" env -i PATH="$PATH" bash -ec "$(declare -p work leader; declare -f on machine ssh scp)
		cd $work/workstation
		$1"
}

# everywhere COMMANDS runs them on all members concurrently, because starting a member blocks until there is a quorum.
everywhere() {
	local jobs=() n
	for n in 1 2 3; do
		ssh root@10.0.0.$n "$1" &
		jobs+=($!)
	done
	for n in "${jobs[@]}"; do wait "$n"; done
}

variables=$(page $setup "endpoint health" | grep '^export') # for quorumctl on a member

bootstrap() {
	local n
	for n in 1 2 3; do boot kv$n 10.0.0.$n; done
	workstation "$(page $setup "cert init" | grep -vx 'make build')" >/dev/null
	for n in 1 2 3; do install_member $n; done
	everywhere "$(page $setup "systemctl daemon-reload")"
	on kv1 "$(page $setup "endpoint health")"
}

# start_restored starts the members on the directories in "restored" on the backup host, which it copies through the workstation.
start_restored() {
	local steps=backup-restore.md#start-the-restored-cluster
	mv "$work/other/root/root/restored" "$work/workstation/"
	everywhere "$(page $steps "systemctl stop")"
	workstation "$(page $steps "scp -r restored")"
	everywhere "$(page $steps chown)"
	rm -r "$work/workstation/restored"
}
