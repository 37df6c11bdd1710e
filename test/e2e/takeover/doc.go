// Package takeover tests that QuorumKV starts on the data directories of a real etcd, with etcd's command line.
//
//	-kills=20          the number of kills for each cluster shape in TestKilledUnderLoad, from QUORUMKV_SEED on; the default is 1
//	-pause-divisor=1   TestPause measures the pause for large stores, and needs 15 GB of disk space
//
// The environment variables ETCD_BIN and ETCDUTL_BIN name another etcd, and the program that restores its snapshots (etcdctl for etcd 3.4).
//
// The tests do not cover installers, or etcd 3.4 unless ETCD_BIN names it.
package takeover
