# A workstation and bare hosts with sshd. The user deployer logs in with a key, and has sudo on the hosts only.

declare -A address=([app1]=10.0.0.8 [other]=10.0.0.9 [workstation]=10.0.0.10)
for n in {1..7}; do address[kv$n]=10.0.0.$n; done
home=$work/workstation/root/home/deployer
nspawn_options=(--resolv-conf off --capability CAP_NET_ADMIN) # for nft in the machine's own network
ssh-keygen -q -t ed25519 -N '' -f "$work/user-key"
ssh-keygen -q -t ed25519 -N '' -f "$work/host-key"

# start_machine NAME. As after Debian's installation, its own name resolves to a loopback address.
start_machine() {
	local name
	boot "$1" "${address[$1]}" "${nspawn_options[@]}"
	for name in "${!address[@]}"; do echo "${address[$name]} $name"; done |
		sed "s/.* $1\$/127.0.1.1 $1 $net-$1/; 1 i 127.0.0.1 localhost" >"$work/$1/root/etc/hosts"
	on "$1" "echo $1 >/etc/hostname; hostname $1
		rm -rf /usr/local/bin/quorum{kv,ctl} /var/lib/etcd /run/nologin
		useradd --create-home --skel /dev/null --shell /bin/bash --password '*' deployer
		install -d -m 700 -o deployer ~deployer/.ssh"
}

start_workstation() {
	start_machine workstation
	if [ -n "${ANSIBLE_DEB:-}" ]; then
		rm -r "$work"/workstation/root/usr/lib/python3/dist-packages/ansible{,_core-*}
		dpkg-deb --extract "$ANSIBLE_DEB" "$work/workstation/root"
	fi
	cp -r dist "$home/"
	cp "$work/user-key" "$home/.ssh/id_ed25519"
	echo "* $(cat "$work/host-key.pub")" >"$home/.ssh/known_hosts"
	echo 'export LC_ALL=C.UTF-8 PATH=/usr/bin:/bin' >"$home/.profile"
	on workstation 'chown -R deployer: ~deployer'
}

# bare_hosts NAME... starts new hosts, in place of any that have these names.
bare_hosts() {
	local name
	for name; do
		[ -z "${leader[$name]:-}" ] || destroy "$name"
		start_machine "$name"
		cp "$work/user-key.pub" "$work/$name/root/home/deployer/.ssh/authorized_keys"
		cp "$work/host-key" "$work/$name/root/etc/ssh/"
		on "$name" 'echo "deployer ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/deployer
			echo "HostKey /etc/ssh/host-key" >/etc/ssh/sshd_config.d/test.conf
			cd /etc/systemd/system
			echo Wants=multi-user.target >>machine.target # so that enabled units start after a reboot
			rm -f ssh.service ssh.socket
			systemctl --quiet add-wants multi-user.target ssh.service
			systemctl start ssh'
	done
	user 'rm -rf .ansible/cp' # shared ssh connections to the former hosts
}

# crash_workstation ends all its processes at once, so that none can clean up, and starts it again.
crash_workstation() {
	kill -KILL "${leader[workstation]}"
	eventually fails_with '' kill -0 "${container[workstation]}"
	power_on workstation "${nspawn_options[@]}"
}

# allow_root NAME... lets the workstation log in as root, as the manual's own commands do.
allow_root() {
	local name
	for name; do on "$name" 'install -D -m 600 ~deployer/.ssh/authorized_keys .ssh/authorized_keys'; done
}

# user COMMANDS runs them on the workstation.
user() {
	on workstation "exec setpriv --reuid deployer --regid deployer --init-groups --reset-env bash -ec $(printf %q "cd; . .profile; $1")"
}

# allow_reboots_while COMMAND... powers hosts on again, because a reboot ends systemd-nspawn.
allow_reboots_while() {
	local name
	while "$@" 2>/dev/null; do
		for name in "${!leader[@]}"; do
			kill -0 "${container[$name]}" 2>/dev/null || power_on "$name" "${nspawn_options[@]}"
		done
		sleep 0.5
	done
}

# cpu_seconds prints the CPU time of the script and its descendants, which include the machines.
cpu_seconds() {
	{ cat /proc/[0-9]*/stat 2>/dev/null || true; } | sed 's/(.*)/name/' | awk -v script=$$ -v tick="$(getconf CLK_TCK)" '
		{ parent[$1] = $4; used[$1] = $14 + $15 + $16 + $17 }
		END { for (pid in used) for (p = pid; p in parent; p = parent[p]) if (p == script) sum += used[pid]; print int(sum / tick) }'
}
