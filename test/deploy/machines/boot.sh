# Machines with a systemd of their own, for the scripts beside this one. Each is a container with this machine's files below its own, in a
# network that nothing else is in. Needs root and systemd-nspawn.

cannot_run() {
	echo "$(basename "$0" .sh): cannot run: $1" >&2
	exit 1
}
[ "$(id -u)" = 0 ] || cannot_run "only root can start containers"
for program in systemd-nspawn nsenter ip; do
	command -v $program >/dev/null || cannot_run "there is no $program"
done

repository=$PWD work=$(mktemp -d) net=quorumkv-$$
previous_release=$(sed -n 's/^const PreviousRelease = "\(.*\)"$/\1/p' test/internal/cluster/released.go)
declare -A leader    # the first process of each machine
declare -A container # its systemd-nspawn process

# The cgroups of this script in the hierarchies that systemd uses. Each machine gets a child of them: machines in the same cgroup
# would share the cgroups of their services, and the stop of one service could make the start of another fail.
mapfile -t cgroups < <(
	findmnt --noheadings --first-only --types cgroup2 --output TARGET | sed "s|\$|$(sed -n 's/^0:://p' /proc/self/cgroup)|"
	sed -n 's|^[0-9]*:name=systemd:|/sys/fs/cgroup/systemd|p' /proc/self/cgroup
)

# The commands that each machine runs when the script fails.
diagnose='journalctl --no-pager --unit "quorumkv*" --unit prometheus | tail -n 20'

finish() {
	status=$?
	set +e # what is not there any more, or never was, does not keep the rest
	trap '' INT TERM HUP
	if [ $status -ne 0 ]; then
		for m in "${!leader[@]}"; do
			on "$m" "$diagnose" || true
		done
	fi
	for m in "${!leader[@]}"; do
		kill -s RTMIN+4 "${leader[$m]}" || true # has systemd power the machine off
	done
	wait
	for at in "$work"/*/; do
		mountpoint --quiet "$at/root" && umount "$at/root"
		mountpoint --quiet "$at" && umount "$at"
		ip netns delete "$net-$(basename "$at")" 2>/dev/null
	done
	ip netns delete "$net" 2>/dev/null
	for cgroup in "${cgroups[@]}"; do
		find "$cgroup/$net" -depth -type d -delete 2>/dev/null
	done
	rm -r "$work"
	exit $status
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

# boot NAME ADDRESS [OPTION...] starts a machine. The options are passed to systemd-nspawn.
boot() {
	local at=$work/$1 space=$net-$1
	[ -e "/run/netns/$space" ] || ip netns add "$space"
	ip -netns "$net" link add "$1" type veth peer name eth0 netns "$space"
	ip -netns "$net" link set "$1" master bridge up
	ip -netns "$space" address add "$2/24" dev eth0
	ip -netns "$space" link set lo up
	# A new machine at the same address must match the others' ARP caches.
	ip -netns "$space" link set eth0 address "$(printf 02:00:00:00:00:%02x "${2##*.}")" up

	mkdir "$at"
	mount -t tmpfs -o size=2g tmpfs "$at"
	mkdir "$at/own" "$at/work" "$at/root"
	mount -t overlay -o "lowerdir=/,upperdir=$at/own,workdir=$at/work" overlay "$at/root"
	: >"$at/root/etc/machine-id"
	units=$at/root/etc/systemd/system
	for unit in "$units"/*.wants/*; do # nothing of what this machine runs
		[ -e "$unit" ] || [ -L "$unit" ] && ln -sfn /dev/null "$units/${unit##*/}"
	done
	printf '[Unit]\nRequires=basic.target dbus.service\nAfter=basic.target dbus.service\nAllowIsolate=yes\n' >"$units/machine.target"
	ln -sfn machine.target "$units/default.target"
	power_on "$1" "${@:3}"
}

# power_on NAME [OPTION...] starts a machine whose files and network exist.
power_on() {
	local at=$work/$1 space=$net-$1
	(
		for cgroup in "${cgroups[@]}"; do
			mkdir -p "$cgroup/$net/$1"
			echo $BASHPID >"$cgroup/$net/$1/cgroup.procs"
		done
		exec systemd-nspawn --quiet --directory "$at/root" --machine "$net-$1" --network-namespace-path "/run/netns/$space" \
			--register=no --keep-unit --boot "${@:2}"
	) </dev/null >"$at/console" 2>&1 &
	container[$1]=$!
	for _ in $(seq 100); do
		leader[$1]=$(pgrep --parent "${container[$1]}" || true)
		if [ -n "${leader[$1]}" ] && on "$1" 'systemctl is-active --quiet machine.target' 2>/dev/null; then
			return
		fi
		kill -0 "${container[$1]}" 2>/dev/null || cannot_run "no container starts here: $(tail -n 1 "$at/console")"
		sleep 0.2
	done
	cannot_run "systemd does not come up in a container here"
}

# destroy NAME powers a machine off and discards its files.
destroy() {
	kill -s RTMIN+4 "${leader[$1]}"
	wait "${container[$1]}"
	unset "leader[$1]"
	ip -netns "$net" link delete "$1"
	ip netns delete "$net-$1"
	umount "$work/$1/root" "$work/$1"
	rmdir "$work/$1"
}

# on NAME COMMANDS runs them as root on a machine.
on() {
	nsenter --target "${leader[$1]}" --all env -i HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
		bash -ec "cd; $2"
}

# page FILE#ANCHOR TEXT prints the first code block that contains TEXT in a section of docs/FILE or in its subsections, without the
# indentation of a list item. If there is none, it ends the script: callers use it in command substitutions, whose status is ignored.
page() {
	awk -v anchor="${1#*#}" -v text="$2" '
		/^ *```/ {
			if (open && level && index(block, text)) { printf "%s", block; found = 1; exit }
			open = !open; block = ""; indent = index($0, "`"); next
		}
		open { block = block substr($0, indent) "\n"; next }
		/^#+ / {
			if (length($1) <= level) exit
			name = tolower(substr($0, length($1) + 2)); gsub(/[^a-z0-9 _-]/, "", name); gsub(/ /, "-", name)
			if (!level && name == anchor) level = length($1)
		}
		END { exit !found }' "$repository/docs/${1%#*}" && return
	echo "docs/$1: no code block contains: $2" >&2
	kill $$
	return 1
}

ip netns add "$net"
ip -netns "$net" link add bridge type bridge
ip -netns "$net" link set bridge up
