#!/usr/bin/env bash
# Runs the commands of docs/kubernetes.md, docs/containers.md and docs/migrate-from-bitnami.md on Kubernetes clusters. The arguments select
# the cases: "new" creates a cluster on QuorumKV and tests the Helm chart there, "takeover" migrates a cluster from etcd, and "workloads"
# migrates etcd clusters that run in pods.
#
# The test needs Docker, nftables, openssl, jq and Debian's containerd. It uses no image registry: it compiles Kubernetes, CoreDNS, Helm and
# etcd from their Go modules, downloads Debian's CNI plugins and BusyBox, and builds the images from these programs.
#
# Each node is a container with its own systemd, containerd and cgroup subtree, in a network without a route to the host, and keeps its files
# in memory. nodes.sh has the settings that differ from kubeadm's defaults. The test has been run only with cgroup v1 and containerd 1.6.
set -euo pipefail
cd "$(dirname "$0")/../../.."

. test/deploy/machines/boot.sh
for program in containerd ctr runc nft openssl jq apt-get; do
	command -v $program >/dev/null || cannot_run "there is no $program"
done
docker version >/dev/null 2>&1 || cannot_run "no Docker engine responds"
. test/deploy/machines/cluster.sh
. test/deploy/machines/images.sh
. test/deploy/machines/nodes.sh
. test/deploy/machines/chart.sh
. test/deploy/machines/workloads.sh

step() { echo "kubeadm: $1 (${SECONDS}s)"; }

new=kubernetes.md#new-kubeadm-cluster
health=$(page $new "endpoint health")
etcdctl=${health% endpoint health*} # in the static pod on cp1

# store_is PROGRAM checks that the static pod of each node runs this program, and that the cluster has three healthy voters.
store_is() {
	local n
	for n in 1 2 3; do on cp$n 'cat /proc/$(pgrep -x etcd)/exe' | cmp - "$1" || return; done
	expect 3 "$(admin "$health" 2>&1 | grep -c 'is healthy')" &&
		expect 3 "$(admin "$etcdctl member list" | grep -c 'started.*false$')"
}

# deploy NAME creates a Deployment and waits for its pods, which needs the controller manager, the scheduler and the kubelets.
deploy() {
	eventually admin "kubectl create deployment $1 --image $pause --replicas 3 --dry-run=client -o yaml | kubectl apply -f -" >/dev/null
	quietly admin "kubectl rollout status --timeout 5m deployment $1"
}

# remove_dead COMMAND runs a `member remove --dead` command, and confirms it with the token that it prints.
remove_dead() {
	local output token
	output=$(admin "$1" 2>&1) || true
	token=$(grep -o -- '--confirm .*' <<<"$output") || { echo "$output"; return 1; }
	quietly admin "$1 $token"
}

# serial prints the serial number of the certificate with which the member on cp1 serves clients.
serial() {
	admin 'cd /etc/kubernetes/pki/etcd
		openssl s_client -connect 127.0.0.1:2379 -cert server.crt -key server.key </dev/null 2>/dev/null | openssl x509 -noout -serial'
}
serves_new_certificate() { expect "$(admin 'openssl x509 -noout -serial -in /etc/kubernetes/pki/etcd/server.crt')" "$(serial)"; }

operate() {
	local before
	step "kubeadm upgrade and certificate renewal do not restart the members"
	before=$(everywhere 'pgrep -x etcd' | sort)
	quietly admin "kubeadm upgrade apply $release --etcd-upgrade=false --yes $allow_cgroup_v1"
	quietly on cp2 "kubeadm upgrade node --etcd-upgrade=false $allow_cgroup_v1"
	quietly on cp3 "kubeadm upgrade node --etcd-upgrade=false $allow_cgroup_v1"
	quietly everywhere "$(page kubernetes.md#certificate-renewal "certs renew")"
	eventually serves_new_certificate
	eventually store_is bin/quorumkv
	expect "$before" "$(everywhere 'pgrep -x etcd' | sort)"

	step "a control plane node is replaced"
	destroy cp3
	eventually remove_dead "$etcdctl member remove --dead"
	eventually admin 'kubectl delete node cp3' >/dev/null
	boot_node 3
	join_node 3
	await_nodes
	eventually store_is bin/quorumkv
}

case_new() {
	step "kubeadm init and join with QuorumKV's image"
	create_cluster "$(page $new imageRepository)"
	eventually store_is bin/quorumkv
	deploy first
	expect /registry/deployments/default/first "$(admin "$etcdctl get --prefix --keys-only /registry/deployments/default/")"
	test_chart
	operate
}

case_takeover() {
	local steps=kubernetes.md#migrate-a-kubeadm-cluster-from-etcd before after n
	# The kubelets update their pods at any time, so pods are compared by their containers instead of their revisions.
	local objects='kubectl get configmaps -o custom-columns=:.metadata.name,:.metadata.uid,:.metadata.resourceVersion,:.data.n
		kubectl get pods -o "custom-columns=:.metadata.uid,:.status.containerStatuses[0].containerID"'
	local members="$etcdctl member list"

	step "kubeadm init and join with etcd"
	create_cluster "$(page $new imageRepository | sed '/^etcd:/,$d')"
	eventually store_is "$cache/etcd"
	deploy before
	admin 'for n in $(seq 20); do kubectl create configmap object-$n --from-literal n=$n; done' >/dev/null
	before=$(admin "$objects; $members")

	step "dry run and takeover"
	for n in 1 2 3; do cp bin/quorumkv "$work/cp$n/root/root/"; done
	quietly everywhere "$(page $steps --dry-run)"
	quietly admin "$etcdctl snapshot save /var/lib/etcd/before-takeover.db"
	cat >"$work/cp1/root/root/editor" <<-'EOF'
		sed -i -E 's|^( *)dataDir: /var/lib/etcd|&\n\1imageRepository: registry.example.com/quorumkv\n\1imageTag: 0.5.0|' "$1"
	EOF
	quietly admin "export KUBE_EDITOR='sh editor'; $(page $steps "edit configmap")"
	everywhere "$(page $steps etcd.yaml.old | grep -v '^crictl pull')" # the nodes already have the image
	workstation "$(page $steps "ssh root")"
	eventually store_is bin/quorumkv
	# On a slow machine, the outage is long enough for the kubelets to restart the API servers.
	eventually everywhere 'kubectl --kubeconfig /etc/kubernetes/admin.conf --server https://$(hostname):6443 get --raw /readyz' >/dev/null
	everywhere 'test -f /var/lib/etcd/member/etcd/snap/db'
	after=$(eventually admin "$objects; $members")
	expect "$before" "$after"
	deploy after
}

# One node is enough here, because the members are pods.
case_workloads() {
	step "kubeadm init"
	create_cluster "$(page $new imageRepository)" 1
	create_volumes
	cp -r test/deploy/machines/testdata/. "$work/cp1/root/root/"
	take_over_statefulset
	migrate_from_bitnami
	roll_back_to_bitnami
}

settings=$(host_settings)
step "building the programs, which takes long on the first run"
compile_programs
step "building the images"
unpack_packages
build_images
[ $# -gt 0 ] || set -- new takeover workloads
for name; do
	"case_$name"
	destroy_cluster
done
expect "$settings" "$(host_settings)"
step "everything works as it is written"
