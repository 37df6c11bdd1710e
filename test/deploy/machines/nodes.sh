# The Kubernetes nodes of kubeadm.sh: cp1 to cp3, at the addresses of docs/kubernetes.md, each with containerd and a kubelet. Their
# default route ends at the workstation, whose network namespace has no other interface.

machine() { echo "cp${1#root@10.0.0.}"; }

diagnose='hostname; journalctl --no-pager --unit kubelet | tail -n 10
	tail -n 15 /var/log/pods/{kube-system_etcd,*_quorumkv,default_*etcd}-*/*/*.log
	[ ! -e .kube/config ] || kubectl --request-timeout 10s get pods,pvc --all-namespaces -o wide'

# A kubelet uses every cgroup controller. With cgroup v1, the nodes therefore need a subtree in each hierarchy.
while IFS=: read -r _ controllers path; do
	case $controllers in '' | name=*) continue ;; esac
	cgroups+=("/sys/fs/cgroup/$controllers$path")
	mkdir "${cgroups[-1]}/$net"
	if [ "$controllers" = cpuset ]; then # a new cpuset has no processors and no memory
		for file in cpuset.cpus cpuset.mems; do cat "${cgroups[-1]}/$file" >"${cgroups[-1]}/$net/$file"; done
		echo 1 >"${cgroups[-1]}/$net/cgroup.clone_children"
	fi
done </proc/self/cgroup

# The kubelet sets these kernel parameters unless they already have these values. They apply to the whole machine, and /proc/sys is
# read-only on a node, so each node has ordinary files in their place.
kernel_parameters=(vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1
	kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000)

allow_cgroup_v1='--ignore-preflight-errors SystemVerification'

# host_settings prints what the nodes must not change on this machine.
host_settings() {
	(cd /proc/sys && grep . "${kernel_parameters[@]%=*}" net/ipv4/ip_forward net/netfilter/nf_conntrack_max 2>&1) || true
	nft list tables | grep kube || true
}

# boot_node N starts cpN, up to the point at which kubeadm can run.
boot_node() {
	local node=cp$1 root=$work/cp$1/root n
	# containerd cannot put its overlays on the machine's root, which is an overlay itself. runc needs the capability and the system calls.
	boot "$node" "10.0.0.$1" --bind-ro "$shared:/opt/shared" --resolv-conf off \
		--capability CAP_NET_ADMIN --system-call-filter '@keyring bpf' \
		--tmpfs /var/lib/containerd --tmpfs /var/lib/kubelet --tmpfs /var/lib/etcd:mode=700 --tmpfs /mnt
	rm -rf "$root"/etc/{kubernetes,cni,resolv.conf,systemd/system/containerd.service} "$root/root/.kube"
	mkdir -p "$root"/etc/{containerd,cni/net.d}
	echo "nameserver 10.0.0.$1" >"$root/etc/resolv.conf" # nothing listens there, so names outside the cluster fail at once
	echo "127.0.0.1 localhost
10.0.0.$1 $node" >"$root/etc/hosts"

	# Lowering an OOM score needs CAP_SYS_RESOURCE, which root does not have on every machine.
	cat >"$root/etc/containerd/config.toml" <<-EOF
		version = 2
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "$pause"
		restrict_oom_score_adj = true
		disable_apparmor = true
		cni.bin_dir = "/opt/shared/debian/usr/lib/cni"
	EOF
	cat >"$root/etc/cni/net.d/pods.conflist" <<-EOF
		{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
		"ipam": {"type": "host-local", "subnet": "10.244.$1.0/24"}}]}
	EOF
	cat >"$root/etc/systemd/system/kubelet.service" <<-'EOF'
		[Service]
		EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
		ExecStart=/usr/local/bin/kubelet --config /var/lib/kubelet/config.yaml --kubeconfig /etc/kubernetes/kubelet.conf \
			--bootstrap-kubeconfig /etc/kubernetes/bootstrap-kubelet.conf $KUBELET_KUBEADM_ARGS
		Restart=always
		RestartSec=2
		[Install]
		WantedBy=machine.target
	EOF

	for n in 1 2 3; do
		[ $n = "$1" ] || on "$node" "ip route add 10.244.$n.0/24 via 10.0.0.$n"
	done
	on "$node" "hostname $node
		ip route add default via 10.0.0.10
		mount --bind /proc/sys/net /proc/sys/net; mount -o remount,bind,rw /proc/sys/net # the node's own network namespace
		echo 1 >/proc/sys/net/ipv4/ip_forward
		for parameter in ${kernel_parameters[*]}; do
			file=\$(mktemp -p /run); echo \${parameter#*=} >\$file; mount --bind \$file /proc/sys/\${parameter%=*}
		done
		for hierarchy in \$(findmnt --noheadings --list --types cgroup --output TARGET); do mount -o remount,bind,rw \$hierarchy; done
		ln -s null /dev/kmsg
		ln -sf /opt/shared/bin/* /usr/local/bin/
		systemctl daemon-reload; systemctl --quiet enable kubelet; systemctl start containerd
		for archive in /opt/shared/images/*; do ctr -n k8s.io images import \$archive >/dev/null; done
		for image in \$(ctr -n k8s.io images list --quiet | grep ^docker.io/); do ctr -n k8s.io images tag \$image \${image#*/*/} >/dev/null; done"
}

# admin COMMANDS runs them on cp1, where kubectl and Helm have the administrator's credentials.
admin() { on cp1 "$1"; }

# create_cluster CONFIGURATION [COUNT] boots three nodes or COUNT, and creates a cluster on them from the beginning of a ClusterConfiguration.
create_cluster() {
	local n
	mapfile -t nodes < <(seq "${2:-3}")
	for n in "${nodes[@]}"; do boot_node "$n"; done
	cp -r bin deploy "$work/cp1/root/root/"
	# The other settings adapt Kubernetes to a container and to cgroup v1. None of them concerns etcd.
	cat >"$work/cp1/root/root/kubeadm.yaml" <<-EOF
		$1
		kubernetesVersion: $release
		controlPlaneEndpoint: 10.0.0.1:6443
		---
		apiVersion: kubeadm.k8s.io/v1beta4
		kind: InitConfiguration
		nodeRegistration: {ignorePreflightErrors: [SystemVerification]}
		---
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		cgroupDriver: cgroupfs
		failCgroupV1: false
		failSwapOn: false
		oomScoreAdj: 0
		resolvConf: /etc/resolv.conf
		---
		apiVersion: kubeproxy.config.k8s.io/v1alpha1
		kind: KubeProxyConfiguration
		mode: nftables
		conntrack: {maxPerCore: 0}
	EOF
	quietly admin "$(page kubernetes.md#new-kubeadm-cluster "kubeadm init")"
	admin 'mkdir .kube; cp /etc/kubernetes/admin.conf .kube/config'
	allow_pods cp1
	for n in "${nodes[@]:1}"; do join_node "$n"; done
	await_nodes
}

join_node() {
	local key join
	key=$(admin 'kubeadm init phase upload-certs --upload-certs --config kubeadm.yaml | tail -n 1')
	join=$(admin "kubeadm token create --print-join-command --certificate-key $key")
	quietly on "cp$1" "$join $allow_cgroup_v1"
	allow_pods "cp$1"
}

allow_pods() { quietly admin "kubectl taint node $1 node-role.kubernetes.io/control-plane-"; }

await_nodes() {
	quietly admin 'kubectl wait --timeout 5m --for condition=Ready nodes --all
		kubectl -n kube-system rollout status --timeout 5m daemonset/kube-proxy deployment/coredns'
}

destroy_cluster() {
	local n
	for n in "${nodes[@]}"; do destroy "cp$n"; done
}

# quietly COMMAND... shows the command's output only if it fails.
quietly() {
	local output
	output=$("$@" 2>&1) || { printf 'line %s: failed: %s\n%s\n' "$(caller)" "$*" "$output" >&2; return 1; }
}
