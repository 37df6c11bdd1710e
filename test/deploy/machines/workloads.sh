# Takeovers of etcd clusters that run in pods, with the commands of docs/containers.md and docs/migrate-from-bitnami.md.

password=sesame timeouts='--dial-timeout 30s --command-timeout 30s'

# guide ANCHOR TEXT runs a code block of docs/migrate-from-bitnami.md.
guide() { quietly typed "$(page "migrate-from-bitnami.md#$1" "$2")"; }

# through SERVICE ARGUMENTS runs quorumctl on the node, as a client of a Service.
through() {
	admin "bin/quorumctl $timeouts --endpoints \$(kubectl get service $1 -o jsonpath={.spec.clusterIP}):2379 ${*:2}"
}

# as_root ARGUMENTS runs quorumctl as root, through the client Service that both charts have.
as_root() { through my-etcd --user root:$password "$@"; }

# contents CLIENT... prints the members' IDs, names and peer URLs, and all keys with their revisions.
contents() {
	"$@" member list | cut -d , -f 1-4 | sort &&
		"$@" get --prefix / -w json | jq -c '.kvs[] | [.key, .value, .create_revision, .mod_revision]'
}

# has_contents WANT CLIENT...
has_contents() { expect "$1" "$(contents "${@:2}")"; }

# fill CLIENT... writes some keys, once the cluster has a quorum.
fill() {
	local key
	for key in a b c; do eventually "$@" put /$key before >/dev/null; done
}

# taken_over STATEFULSET DIRECTORY checks that the data directory on each of the three volumes has both etcd's and QuorumKV's files.
taken_over() {
	local volume n
	for n in 0 1 2; do
		volume=$(admin "kubectl get pvc data-$1-$n -o jsonpath={.spec.volumeName}")
		admin "test -f /mnt/${volume#cp1-}/$2/member/etcd/snap/db -a -f /mnt/${volume#cp1-}/$2/member/quorumkv/identity" || return
	done
}

take_over_statefulset() {
	local steps=take-over-an-etcd-statefulset before
	local exits="kubectl get pods -l app=etcd -o jsonpath='{.items[*].status.ephemeralContainerStatuses[*].state.terminated.exitCode}'"
	in_pod() { admin "kubectl exec etcd-0 -- etcdctl $timeouts $*"; }
	dry_runs_passed() { expect "0 0 0" "$(admin "$exits")"; }

	step "etcd in a StatefulSet"
	quietly typed "sed 's|IMAGE|$etcd_image|' etcd-statefulset.yaml | kubectl apply -f -; kubectl rollout status statefulset etcd"
	fill in_pod
	eventually in_pod endpoint health --cluster >/dev/null
	before=$(contents in_pod)

	step "dry run and takeover of the StatefulSet"
	manual $steps --dry-run
	eventually dry_runs_passed
	manual $steps podManagementPolicy
	manual $steps "kubectl create"
	eventually has_contents "$before" in_pod
	taken_over etcd .
	eventually in_pod put /a after >/dev/null
	quietly typed 'kubectl delete statefulset etcd --cascade=foreground'
}

install_bitnami() {
	quietly typed "helm install my ./bitnami $1; kubectl rollout status statefulset my-etcd"
}

migrate_from_bitnami() {
	local steps=replace-the-release
	step "etcd with the names of Bitnami's chart"
	install_bitnami "--set auth.rbac.rootPassword=$password"
	fill through my-etcd
	quietly through my-etcd user add root:$password
	quietly through my-etcd user grant-role root root
	quietly through my-etcd auth enable
	etcd_contents=$(contents as_root)

	step "dry run, and migration to the chart"
	guide check-the-old-release "helm get values"
	page migrate-from-bitnami.md#choose-the-values "image:" >"$work/cp1/root/root/my-values.yaml"
	admin 'echo "resources: {requests: {cpu: 10m}}" >>my-values.yaml' # the three members share a node
	guide authentication "create secret"
	guide $steps --dry-run
	quietly typed "$(page migrate-from-bitnami.md#$steps "snapshot save" | sed "s/-- etcdctl/& $timeouts --user root:$password/")"
	quietly admin 'bin/quorumctl snapshot status before-takeover.db'
	guide $steps replicas=0
	guide $steps "helm uninstall"
	guide $steps "helm install"
	eventually has_contents "$etcd_contents" as_root
	taken_over my-etcd data
	expect "user name is empty" "$(through my-etcd get /a 2>&1 | grep -o -m 1 'user name is empty')"

	refuse_early_upgrade
	step "helm upgrade and a backup"
	admin 'echo "initialClusterState: auto" >>my-values.yaml'
	guide $steps "helm upgrade"
	expect 3 "$(admin 'kubectl get pods -l app.kubernetes.io/component=member -o yaml' | grep -c -- --initial-cluster-state=auto)"
	guide $steps "create job"
	eventually has_contents "$etcd_contents" as_root
}

# A longer minReadySeconds keeps the pods in the state in which they are for ten seconds after they become ready.
refuse_early_upgrade() {
	local upgrade patch="kubectl patch statefulset my-etcd --field-manager helm -p"
	step "helm upgrade is refused while the pods have only just become ready"
	upgrade=$(page migrate-from-bitnami.md#replace-the-release "helm upgrade" | grep ^helm)
	quietly admin "$patch '{\"spec\": {\"minReadySeconds\": 3600}}'
		kubectl wait --timeout 5m --for jsonpath={.status.availableReplicas}=0 statefulset/my-etcd
		kubectl wait --timeout 5m --for jsonpath={.status.readyReplicas}=3 statefulset/my-etcd"
	expect "3 of 3 members have only just" "$(admin "$upgrade" 2>&1 | grep -o '. of 3 members have only just')"
	quietly admin "$patch '{\"spec\": {\"minReadySeconds\": 10}}'"
}

roll_back_to_bitnami() {
	step "rollback to etcd"
	quietly as_root put /a after
	guide roll-back "helm uninstall"
	guide roll-back "kubectl create"
	install_bitnami "-f bitnami-values.yaml"
	eventually has_contents "$etcd_contents" as_root
	quietly as_root put /a "rolled-back"
}
