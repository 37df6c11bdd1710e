// Package lifecycle tests the life of a cluster: a random sequence of the procedures in the manual, carried out with the real
// programs, under load, by an operator who makes mistakes.
//
// # Why
//
// The simulator covers consensus and storage, and the end-to-end tests cover each feature on a fresh cluster. Release c4c9b72 passed
// both, and still had these faults:
//
//   - The first member of a grown cluster lost its disk, restarted, and served an empty store as a second cluster.
//   - One watch on a restored cluster made every member quarantine its state.
//   - A restored continuous backup brought deleted users back, or had authentication disabled.
//   - A follower with a revoked certificate kept receiving every write.
//
// Each fault needs two features that work well alone. There are too many such combinations to write a test for each, so this package
// draws them from a seed. The four faults remain among the planted bugs (test/faults/zoo/bugs), which show that the checks can fail.
//
// # How a seed runs
//
// [NewPlan] turns a seed into a [Plan] without starting a process. The first step sets up a cluster of this build, of the previous
// release, or of etcd. Each later step is drawn from the procedures that are possible in the state of the model:
//
//	steps_membership.go   grow, shrink, replace-member
//	steps_disks.go        wipe-disk, wrong-directory
//	steps_users.go        enable-auth, disable-auth, change-users
//	steps_tls.go          enable-tls, renew-certificates, rotate-ca, revoke-client, revoke-member
//	steps_backup.go       save-snapshot, start-backup
//	steps_restore.go      restore-snapshot, restore-backup
//	steps_recovery.go     recover, force-new-cluster
//	steps_sites.go        site-failover
//	steps_migration.go    migrate
//	steps_takeover.go     take-over
//	steps_upgrade.go      upgrade, enable-compression
//
// About half of the steps include a mistake: a command or a start is repeated, a process is killed halfway, or a wrong directory is
// used. The mistake must be refused or harmless, and the operator then completes the procedure.
//
// [Run] executes the plan. Procedures use only quorumkv, quorumctl, etcd, etcdutl, signals and file copies. The operator repeats a
// command after a timeout or an election, and any other error fails the run. Members keep the flags of their first start, as they do
// under a service manager.
//
// # What is checked
//
// The model (model.go) has the members, a few keys, the users and roles, every password and client certificate ever issued, and the
// contents of the snapshot file. A restore is one assignment in it. After every step, each member is compared with the model;
// [Check] lists the properties. A wrong response fails at once, and only a missing response is awaited.
//
// Meanwhile the drills' workload (internal/drill/load) reads, writes, watches and renews leases on every machine. Its history spans
// membership changes, upgrades, the introduction of TLS and authentication, a recovery from lost quorum, and a takeover from etcd.
// Only a restore, a site failover or a migration by snapshot starts a new history. The drills' online checker sees every response, and the full checkers
// (internal/drill/check) verify each history when it ends.
//
// # Limits
//
// The seed determines the steps and the workload's choices, but not the timing, so a failure that depends on a race may need several
// runs. All members run on one host. Network partitions, power loss and disk corruption are left to the simulator and the drills.
// While a member runs the previous release, plans have no recovery, site failover or takeover.
//
// # Running
//
//	make build && cd test
//	go test -count=1 ./e2e/lifecycle                                     # the seeds of CI
//	QUORUMKV_SEED=17 go test -count=1 -v -run Lifecycle ./e2e/lifecycle  # one seed
//	go test -count=1 -v -timeout 0 -parallel 3 ./e2e/lifecycle -new-seeds=30
//	go test ... -new-seeds=30 -step=site-failover                        # only seeds that have this step
//	go run ./faults/zoo -detector lifecycle                              # the planted bugs
//
// A failed run keeps its violation, its commands and the log of every process in $TMPDIR/quorumkv-lifecycle-SEED-*.
//
// To add a procedure, define a kind in the file of its family and list it in plan.go. That changes the plan of every seed, and
// TestCISeedsCoverEverything proposes new seeds for CI.
package lifecycle
