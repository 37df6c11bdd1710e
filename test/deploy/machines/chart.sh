# The Helm chart on the cluster of kubeadm.sh, with the commands of docs/containers.md.

# typed COMMANDS runs them on cp1, with a time limit for kubectl.
typed() { admin "kubectl() { timeout 10m kubectl \"\$@\"; }; $1"; }

# manual ANCHOR TEXT runs a code block of docs/containers.md.
manual() { quietly typed "$(page "containers.md#$1" "$2")"; }

# create_volumes stands in for a provisioner: it creates a default storage class, and local volumes on each node.
create_volumes() {
	local n i
	for n in "${nodes[@]}"; do on "cp$n" 'mkdir /mnt/{1..12}'; done
	{
		echo '{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner,
			metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}},
			volumeBindingMode: WaitForFirstConsumer}'
		for n in "${nodes[@]}"; do
			for i in {1..12}; do
				echo "---"
				echo "{apiVersion: v1, kind: PersistentVolume, metadata: {name: cp$n-$i}, spec: {storageClassName: local,
					capacity: {storage: 30Gi}, accessModes: [ReadWriteOnce], local: {path: /mnt/$i}, nodeAffinity: {required: {
					nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [cp$n]}]}]}}}}"
			done
		done
	} | tr -d '\t' | sed '1i ---' | admin 'kubectl create -f - >/dev/null'
}

# label_zones puts each node cpN in the zone zone-N.
label_zones() {
	local n
	for n in "${nodes[@]}"; do quietly admin "kubectl label node cp$n topology.kubernetes.io/zone=zone-$n"; done
}

# client ARGUMENTS runs quorumctl in the first member's pod.
client() { admin "kubectl exec quorumkv-0 -- quorumctl $*"; }

# has_voters N checks that the cluster consists of N started voters.
has_voters() {
	local members
	members=$(client member list) || return
	expect "$1 $1" "$(wc -l <<<"$members") $(grep -c ', started.*false$' <<<"$members")"
}

# await_members N waits until N pods are available and their members are voters. `rollout status` does not wait for minReadySeconds.
await_members() {
	quietly admin "kubectl rollout status --timeout 10m statefulset quorumkv
		kubectl wait --timeout 10m --for jsonpath={.status.availableReplicas}=$1 statefulset/quorumkv"
	eventually has_voters "$1"
}

# has_fruit N VALUE checks the local copy of each of N members.
has_fruit() {
	local n
	for n in $(seq 0 $(($1 - 1))); do
		expect "$2" "$(admin "kubectl exec quorumkv-$n -- quorumctl get fruit --consistency s --print-value-only")" || return
	done
}

# has_zones ZONE=PRIORITY... checks the last two columns of `quorumctl status`, with one argument for each member, in sorted order.
has_zones() {
	local status
	status=$(client status) || return
	expect "$*" "$(awk '/^quorumkv-[0-9]+  / { print $(NF - 1) "=" $NF }' <<<"$status" | sort | paste -s -d ' ')"
}

# pods FIELD prints a field of the members' pods.
pods() { admin "kubectl get pods -l app.kubernetes.io/component=member --no-headers -o 'custom-columns=:$1'"; }

test_chart() {
	create_volumes
	label_zones
	install_chart
	upgrade_chart
	replace_member
	scale_chart
	restore_snapshot
	uninstall_chart
	install_with_tls
}

install_chart() {
	step "helm install"
	manual install-with-helm-or-kubectl "helm install"
	manual install-with-helm-or-kubectl "rollout status"
	await_members 3
	expect $'cp1\ncp2\ncp3' "$(pods .spec.nodeName | sort)"
	quietly admin 'kubectl run client --image registry.example.com/quorumkv:1 --restart OnFailure \
			--command -- quorumctl --endpoints http://quorumkv.default.svc:2379 put fruit apple
		kubectl wait --timeout 3m --for jsonpath={.status.phase}=Succeeded pod/client; kubectl delete pod client'
	eventually has_fruit 3 apple
	expect $'0\n0\n0' "$(pods '.status.containerStatuses[0].restartCount')"
}

# A client on cp1 writes through the Service during the upgrade, and records each write that was acknowledged.
upgrade_chart() {
	local writer
	step "helm upgrade while a client writes"
	admin 'service=$(kubectl get service quorumkv -o jsonpath={.spec.clusterIP})
		for n in $(seq 1000 4000); do
			[ ! -e upgraded ] || break
			if bin/quorumctl --endpoints $service:2379 put load/$n $n >/dev/null 2>&1; then echo $n; else echo $n >>failed; fi
			sleep 0.2
		done >acknowledged' &
	writer=$!
	quietly admin 'trap "touch upgraded" EXIT
		helm upgrade quorumkv deploy/chart --set image=registry.example.com/quorumkv:2 --wait --timeout 10m \
			--set leaderPriority.zone-2=2,leaderPriority.zone-3=0,requireZones=true'
	wait $writer
	await_members 3
	eventually has_zones zone-1=1 zone-2=2 zone-3=0
	expect registry.example.com/quorumkv:2 "$(pods '.spec.containers[0].image' | sort -u)"
	eventually has_fruit 3 apple
	admin 'test -s acknowledged; touch failed; echo "kubeadm: $(wc -l <acknowledged) writes were acknowledged, and $(wc -l <failed) failed"'
	expect "" "$(client get --prefix load/ --print-value-only | admin 'comm -13 - acknowledged')"
}

member_id() { client member list | grep ", $1," | cut -d , -f 1; }
is_replaced() { local id && id=$(member_id "$1") && [ "$id" != "$2" ]; }

replace_member() {
	local old
	step "a member loses its volume"
	old=$(member_id quorumkv-1)
	manual replace-a-member-that-lost-its-volume-or-node "delete pvc"
	eventually is_replaced quorumkv-1 "$old"
	await_members 3
	eventually has_fruit 3 apple
}

scale_chart() {
	local down=scale-down-to-three-members
	step "five members, and three again"
	quietly admin 'helm upgrade quorumkv deploy/chart --reuse-values --set replicas=5'
	await_members 5
	eventually has_fruit 5 apple
	manual $down "kubectl scale"
	eventually shrinks "$(page containers.md#$down --dead)"
	manual $down "delete pvc"
	quietly admin 'helm upgrade quorumkv deploy/chart --reuse-values --set replicas=3'
	await_members 3
}

# shrinks COMMAND removes the members that are unreachable so far, and fails until both are gone.
shrinks() { remove_dead "$1" && has_voters 3; }

# back_up runs the hourly backup job now.
back_up() {
	quietly admin 'kubectl create job backup --from cronjob/quorumkv-backup-hourly
		kubectl wait --timeout 3m --for condition=complete job/backup; kubectl delete job backup'
}

restore_snapshot() {
	local steps=restore-a-statefulset-from-a-snapshot volumes
	step "backup and restore"
	# The restore takes the newest snapshot, so no scheduled backup may follow.
	quietly admin "kubectl patch cronjob quorumkv-backup-hourly -p '{\"spec\": {\"suspend\": true}}'"
	back_up
	quietly client put fruit pear
	admin "sed -i 's|image: quorumkv\$|image: registry.example.com/quorumkv:2|' deploy/kubernetes/restore/restore.yaml"
	# As with a provisioner, deleting a claim would delete its volume.
	volumes=$(admin "kubectl get pvc data-quorumkv-{0,1,2} -o jsonpath='{.items[*].spec.volumeName}'")
	quietly admin "kubectl patch pv $volumes -p '{\"spec\": {\"persistentVolumeReclaimPolicy\": \"Delete\"}}'"
	manual $steps "replicas=0"
	manual $steps "kubectl apply"
	manual $steps "replicas=3"
	await_members 3
	eventually has_fruit 3 apple
	expect "Released Released Released" "$(admin "kubectl get pv $volumes -o jsonpath='{.items[*].status.phase}'")"
}

uninstall_chart() {
	local install remedy left='kubectl get all,pvc,pdb,networkpolicy -l app.kubernetes.io/instance=quorumkv -o name'
	step "helm uninstall keeps the volumes, and a new release uses them"
	quietly client put fruit plum
	quietly admin 'helm uninstall quorumkv --wait'
	only_volumes() { expect "$(printf 'persistentvolumeclaim/%s\n' data-quorumkv-{0,1,2} quorumkv-backups)" "$(admin "$left")"; }
	eventually only_volumes
	install=$(page containers.md#install-with-helm-or-kubectl "helm install")
	remedy=$(admin "$install" 2>&1 | grep -o -- "--set 'clientNamespaces=.*'" || true)
	expect "--set 'clientNamespaces={default}'" "$remedy"
	quietly admin "$install $remedy"
	await_members 3
	eventually has_fruit 3 plum
	quietly admin 'helm uninstall quorumkv --wait; kubectl delete pvc --all --timeout 3m'
}

install_with_tls() {
	step "helm install with mTLS"
	manual install-with-mtls "cert init"
	quietly admin "$(page containers.md#install-with-helm-or-kubectl "helm install") --set tlsSecret=quorumkv-tls --wait --timeout 10m"
	await_members 3
	quietly client put fruit cherry
	eventually has_fruit 3 cherry
	expect 3 "$(client member list | grep -c 'https://.*:2380, https://.*:2379')"
	back_up
}
