// Package patroni runs Debian's Patroni with two PostgreSQL nodes on a cluster whose members restart. Patroni builds its view of the
// cluster from a serializable read and a watch, so it stops a healthy primary if a member shows it an old leader key.
//
//	make suite NAME=patroni                  # needs root, and the packages patroni, python3-etcd and postgresql
//	make suite NAME=patroni COMMIT=f55bf04e  # fails: 0.3.0 serves old data after a restart
//
// The tests do not cover authentication, or faults of PostgreSQL's hosts.
package patroni
