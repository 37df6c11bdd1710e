// Package endurance is the staging run. It leaves the recommended setup running for hours, under faults and planned work.
//
// The Ansible playbook deploys its example inventory in the containers of test/deploy/machines: the members kv1 to kv3 with mTLS, the continuous
// backup and Prometheus on the host other, and HAProxy on app1. The clients are drill observe, and a mixed load through HAProxy. Debian's
// Patroni cannot use authentication, so a run has either Patroni with two PostgreSQL nodes, or authentication.
//
// The test removes each fault that it has caused, and repairs nothing else. A run passes if:
//
//   - No acknowledged write or committed row is lost, and few calls fail while there is a quorum.
//   - Patroni keeps its primary, except in a switchover or in an outage beyond its timeout.
//   - Every service is healthy again after each event, and no member exits without the test's doing.
//   - A restore to a drawn time has the data of that time, or names the gap.
//   - Each fault that outlasts an alert's delay fires that alert. Planned work and quiet periods fire no critical alert.
//   - The heap, the goroutines, the file descriptors and the disk use of kv1 level off. No event restarts that member. This check needs a
//     drawn plan of at least 20 minutes.
//
// The tests do not cover slower leaks, passwords, backups in a bucket or the loss of unsynced data.
//
// # Options of the suite endurance
//
//	DURATION=2h      the length of a drawn plan; one fault lasts 15 minutes, or a third of a shorter run
//	SEED=17          draws the plan and the times to restore; by default a new one
//	MODE=patroni     or auth; by default patroni for an even seed
//	EVENTS='...'     these events in place of a drawn plan
//	COMMIT=f55bf04e  that commit's programs and units, with the current playbook, HAProxy configuration and alert rules
//	LOGS=DIRECTORY   keeps the logs there; by default only a failed run keeps them, in a temporary directory
//
// The volumes are in memory, and take up to 7 GB in two hours.
//
// # Events
//
// An event has the form KIND [HOST] [DURATION], and event.go lists the kinds. Commas separate events. In "A + B + C", B and then C happen
// during A. Each of these runs fails with COMMIT=f55bf04e:
//
//	make suite NAME=endurance EVENTS='crash kv2'                        # systemd does not restart the member
//	make suite NAME=endurance EVENTS='full-backup 1m + kill other'      # the backup stops permanently
//	make suite NAME=endurance MODE=patroni EVENTS='reboot kv3 + switchover + outage kv3'  # Patroni reads an old leader key
package endurance
