// Package backup tests the client's side of backups with real processes: quorumctl saves snapshots of a real etcd and follows it,
// while members, networks and disks fail.
package backup
