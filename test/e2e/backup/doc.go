// Package backup tests the client's side of backups with real processes: quorumctl saves snapshots of a real etcd and follows it,
// while members, networks and disks fail.
//
// The tests do not cover Amazon S3. Web identities and instance roles are mocked.
package backup
