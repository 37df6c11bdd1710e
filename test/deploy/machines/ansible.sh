#!/usr/bin/env bash
# Usage: ansible.sh [--time-limits] [SCENARIO...]
#        ansible.sh hosts COUNT
#        ansible.sh staging DIRECTORY patroni|auth [COMMIT]
#
# Installs the Ansible collection of "make dist" on a workstation, and runs its playbooks over ssh as a user with sudo. The scenarios are
# in the directory ansible, and each can run alone. SEED repeats their random choices, and LOGS names a directory
# for the playbooks' output. ANSIBLE_DEB names a package of ansible-core that the workstation uses instead of this machine's.
#
# "hosts" only starts the workstation and up to seven bare hosts, and keeps them until the script is ended. Each instance of the script has
# its own network, so several can run together.
#
# "staging" is for test/faults/endurance; see ansible/staging.sh.
set -euo pipefail
cd "$(dirname "$0")/../../.."

time_limits=
if [ "${1:-}" = --time-limits ]; then
	time_limits=yes
	shift
fi
all=(bootstrap setting refusals halt quota certificates copies rotation rotate lock down reinstall addresses drills faults reboot grow replace restore
	lost rewind bucket etcd recover adopt five groups upgrade successor interrupt custom uninstall)
if [ "${1:-}" = hosts ]; then
	[[ ${2:-} == [1-7] ]] || { echo "ansible: hosts needs a count from 1 to 7" >&2; exit 2; }
elif [ "${1:-}" != staging ]; then
	for name in "$@"; do
		[[ " ${all[*]} " == *" $name "* ]] || { echo "ansible: unknown scenario '$name'; the scenarios are: ${all[*]}" >&2; exit 2; }
	done
fi
compgen -G 'dist/quorumkv-cluster-*.tar.gz' >/dev/null || { echo "ansible: run make dist first" >&2; exit 1; }

. test/deploy/machines/boot.sh
for program in ansible-playbook sshd ssh sudo shutdown jq openssl nft haproxy prometheus promtool rpm age-keygen dnsmasq; do
	command -v $program >/dev/null || cannot_run "there is no $program"
done
. test/deploy/machines/assert.sh
. test/deploy/machines/member.sh
. test/deploy/machines/ansible/hosts.sh
. test/deploy/machines/ansible/playbook.sh
. test/deploy/machines/ansible/scenarios.sh
. test/deploy/machines/ansible/history.sh
. test/deploy/machines/ansible/changes.sh
. test/deploy/machines/ansible/disasters.sh

start_workstation
if [ "${1:-}" = hosts ]; then
	bare_hosts $(seq -f kv%g "$2")
	echo "The hosts kv1 to kv$2 are at 10.0.0.1 to 10.0.0.$2. To discard them: kill $$"
	echo "Log in to the workstation, which has ~/dist: nsenter --target ${leader[workstation]} --all runuser --login deployer"
	allow_reboots_while true
fi

seed=${SEED:-$(cksum <<<"${QUORUMKV_SEED_BASE:-}" | cut -d ' ' -f 1)}
user "$(page $guide ansible-galaxy | grep -v '^make dist')" >/dev/null
if [ "${1:-}" = staging ]; then
	. test/deploy/machines/ansible/staging.sh "${@:2}"
	exit
fi
[ $# -gt 0 ] || set -- "${all[@]}"
for scenario in "$@"; do
	echo "ansible: $scenario; to repeat it: SEED=$seed make suite NAME=ansible SCENARIOS=$scenario"
	RANDOM=$seed began=$SECONDS cpu_before=$(cpu_seconds)
	"scenario_$scenario"
	echo "ansible: $scenario passed in $((SECONDS - began)) s, with $(($(cpu_seconds) - cpu_before)) s of CPU at load $(cut -d ' ' -f 1 /proc/loadavg)"
done
